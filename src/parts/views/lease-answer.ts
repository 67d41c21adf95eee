/**
 * The answer to a lease renewal (LEASE RENEW): written by the leader of the config servers, read by proxies and data nodes.
 *
 * It is an array, and a value means what its position says:
 *
 *     to a proxy       lease-ms  view-version  [refusal  [cluster  busy-members]]
 *     to a data node   lease-ms  view-version  duty  group  epoch  master-host  master-port  fork-stream  fork-offset  [cluster  [is-behind  [time
 *                      [confirmers-number  candidates]]]]
 *
 * Values that a duty does not need are '', 0 or −1. Writer and reader stand side by side here, because config servers, proxies and
 * data nodes of different versions must understand each other. A reader accepts an answer as a whole or not at all: a data node must
 * not change its role because of half an answer.
 */
import type { Reply } from '../../resp';

/**
 * What a data node must do. `serve`: be the master, and acknowledge writes while the lease lasts. `follow`: be a replica of the named
 * master. `wait`: stay as it is, because a change of master is under way. `unassigned`: nothing, because it is in no group.
 */
export type Duty = 'serve' | 'follow' | 'wait' | 'unassigned';

export interface ServerLeaseAnswer {
  /** Milliseconds from the sending of the renewal; 0 for no lease. */
  readonly leaseMs: number;
  /** The view on which the answer is based. */
  readonly viewVersion: number;
  readonly duty: Duty;
  /** −1 for none. */
  readonly group: number;
  readonly epoch: number;
  /** The master to follow. */
  readonly host: string;
  readonly port: number;
  /** Where the new master's data forked from the stream of the former master; '' and −1 if unknown. */
  readonly forkStream: string;
  readonly forkOffset: number;
  /** The id of the cluster, if its view has one. */
  readonly cluster?: string;
  /** The replica is recorded as out of sync. It cannot tell that by itself while its stream arrives. */
  readonly isBehind?: boolean;
  /** The time of day that most machines have, in Unix milliseconds. */
  readonly clusterMs?: number | undefined;
  /** The replicas that may confirm writes. A master gets them only if all daemons of its group know `write-quorum auto`. */
  readonly candidates?: readonly ConfirmerCandidate[] | undefined;
  /** The number of the master's request by which its confirmers were recorded; 0 if none are. */
  readonly confirmersNumber?: number | undefined;
}

/** A replica that a failover could promote. */
export interface ConfirmerCandidate {
  readonly runId: string;
  /** Of replicas with equal data, that with the lowest rank is promoted. */
  readonly rank: number;
  /** Whether the config servers count it as in sync. */
  readonly isInSync: boolean;
  /** Whether both it and the master have a zone, and these differ. A leader of 0.6.0 never says so. */
  readonly isInOtherZone: boolean;
}

export interface ProxyLeaseAnswer {
  /** Milliseconds from the sending of the renewal; 0 for no lease. */
  readonly leaseMs: number;
  /** Why there is no lease; '' if there is one. */
  readonly refusal: string;
  /** The id of the cluster, if its view has one. */
  readonly cluster?: string;
  /** The members, as `host:port`, that are alive but do not answer because a command takes long. */
  readonly busy?: readonly string[];
}

/** The duties as they are written in the answer and in INFO. Released versions know these words. */
const WORDS: Readonly<Record<Duty, string>> = {
  serve: 'serve',
  follow: 'follow',
  wait: 'wait',
  unassigned: 'stranger',
};
const DUTIES = new Map(Object.entries(WORDS).map(([duty, word]) => [word, duty as Duty]));
const PORT_MAX = 65535;

export function dutyWord(duty: Duty): string {
  return WORDS[duty];
}

/** The `confirmersNumber` of a master that its failover has recorded as alone. Its own requests have higher numbers. */
export const PROMOTED_ALONE = 1;

export function writeServerAnswer(answer: ServerLeaseAnswer): readonly (string | number)[] {
  const { leaseMs, viewVersion, duty, group, epoch, host, port, forkStream, forkOffset, cluster } = answer;
  const { candidates, clusterMs = 0, confirmersNumber = 0, isBehind = false } = answer;
  const listed = candidates
    ?.map(
      ({ isInOtherZone, isInSync, rank, runId }) => `${runId}:${rank}:${Number(isInSync)}${isInOtherZone ? '+' : ''}`,
    )
    .join(' ');
  const extras = [Number(isBehind), clusterMs, confirmersNumber, ...(listed === undefined ? [] : [listed])];
  while (extras.at(-1) === 0) extras.pop();
  return [
    leaseMs,
    viewVersion,
    WORDS[duty],
    group,
    epoch,
    host,
    port,
    forkStream,
    forkOffset,
    ...(cluster ? [cluster, ...extras] : []),
  ];
}

/** Returns null if the values are not such an answer. */
export function readServerAnswer(values: readonly Reply[]): ServerLeaseAnswer | null {
  const duty = DUTIES.get(textOf(values[2]));
  if (duty === undefined) return null;
  const answer: ServerLeaseAnswer = {
    leaseMs: wholeOf(values[0]),
    viewVersion: wholeOf(values[1]),
    duty,
    group: duty === 'unassigned' ? -1 : wholeOf(values[3]),
    epoch: wholeOf(values[4]),
    host: textOf(values[5]),
    port: wholeOf(values[6]),
    forkStream: textOf(values[7]),
    forkOffset: wholeOf(values[8]),
    ...(values.length > 9 && { cluster: textOf(values[9]) }),
    ...(values.length > 10 && { isBehind: wholeOf(values[10]) === 1 }),
    ...(wholeOf(values[11]) > 0 && { clusterMs: wholeOf(values[11]) }),
    ...(wholeOf(values[12]) > 0 && { confirmersNumber: wholeOf(values[12]) }),
    ...(values.length > 13 && { candidates: candidatesIn(textOf(values[13])) }),
  };
  if (answer.leaseMs < 0 || answer.viewVersion < 0) return null;
  if (duty === 'follow' && (answer.host === '' || answer.port < 1 || answer.port > PORT_MAX)) return null;
  return answer;
}

function candidatesIn(text: string): ConfirmerCandidate[] {
  return Array.from(text.matchAll(/(\w+):(\d+):([01])(\+?)/g), ([, runId, rank, isInSync, isInOtherZone]) => ({
    runId,
    rank: Number(rank),
    isInSync: isInSync === '1',
    isInOtherZone: isInOtherZone === '+',
  }));
}

export function writeProxyAnswer(
  viewVersion: number,
  { leaseMs, refusal, cluster, busy = [] }: ProxyLeaseAnswer,
): readonly (string | number)[] {
  if (cluster) return [leaseMs, viewVersion, refusal, cluster, busy.join(' ')];
  return refusal === '' ? [leaseMs, viewVersion] : [leaseMs, viewVersion, refusal];
}

export function readProxyAnswer(values: readonly Reply[]): ProxyLeaseAnswer {
  const leaseMs = Number(values[0]);
  return {
    ...(leaseMs > 0 ? { leaseMs, refusal: '' } : { leaseMs: 0, refusal: String(values[2]) }),
    ...(values.length > 3 && { cluster: textOf(values[3]), busy: textOf(values[4]).split(' ').filter(Boolean) }),
  };
}

/** The id of the cluster in an answer to this kind of node; null if it has none. A mirror's is where a proxy's is. */
export function clusterIn(values: readonly Reply[], kind: 'PROXY' | 'SERVER' | 'MIRROR'): string | null {
  const at = kind === 'SERVER' ? 9 : 3;
  return values.length > at ? textOf(values[at]) : null;
}

/** An integer, also if it was sent as text; −1 for anything else. */
function wholeOf(value: Reply | undefined): number {
  const whole = typeof value === 'string' && /^-?\d+$/.test(value) ? Number(value) : value;
  return typeof whole === 'number' && Number.isSafeInteger(whole) ? whole : -1;
}

function textOf(value: Reply | undefined): string {
  return typeof value === 'string' ? value : '';
}
