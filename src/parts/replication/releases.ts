/**
 * Releases of Redis and Valkey, as far as their replicas must be served differently: which commands they know, which
 * RDB versions they read, and which modules they have loaded.
 *
 * Valkey replicas send their version, and Redis replicas do not. But every server says whether it knows a command, even
 * to clients that have not authenticated: it checks the name first, then the number of arguments, and then the password.
 * So the master connects to the port of the replica and sends one command of each release and module, without arguments.
 * None of them runs.
 */
import { asBuffer, type Timers } from '../../base';
import { connect, type Address, type Connection, type ConnectionHandler, type TlsContext } from '../../net';

/** Whether a server can be sent the commands of a type, only its whole values, or nothing of it (module-types.ts). */
export type ModuleSupport = 'commands' | 'values' | 'none';

export interface Release {
  readonly name: string;
  /** It knows what our stream contains of this version of Redis; in the form of `since` in the command table. */
  readonly since: string;
  /** The newest RDB version of Redis that it reads. */
  readonly rdbVersion: number;
  /** The RDB version in which it reads hashes whose fields have expiries; null if it has no such hashes. */
  readonly fieldExpiriesVersion: number | null;
  /** Its modules, by the names of their types. */
  readonly modules?: Readonly<Record<string, ModuleSupport>>;
}

const REDIS_5: Release = { name: 'Redis 5', since: '5.0.0', rdbVersion: 9, fieldExpiriesVersion: null };
const REDIS_6_2: Release = { name: 'Redis 6.2', since: '6.2.0', rdbVersion: 9, fieldExpiriesVersion: null };
const REDIS_7_0: Release = { name: 'Redis 7.0', since: '7.0.0', rdbVersion: 10, fieldExpiriesVersion: null };
const REDIS_7_2: Release = { name: 'Redis 7.2', since: '7.2.0', rdbVersion: 11, fieldExpiriesVersion: null };
const VALKEY_9: Release = { name: 'Valkey 9', since: '7.4.0', rdbVersion: 11, fieldExpiriesVersion: 80 };
export const REDIS_7_4: Release = { name: 'Redis 7.4', since: '7.4.0', rdbVersion: 12, fieldExpiriesVersion: 12 };
const REDIS_8_0: Release = { name: 'Redis 8.0', since: '8.0.0', rdbVersion: 12, fieldExpiriesVersion: 12 };
const REDIS_8_2: Release = { name: 'Redis 8.2', since: '8.2.0', rdbVersion: 12, fieldExpiriesVersion: 12 };
const REDIS_8_4: Release = { name: 'Redis 8.4', since: '8.4.0', rdbVersion: 12, fieldExpiriesVersion: 12 };
const REDIS_8_6: Release = { name: 'Redis 8.6', since: '8.6.0', rdbVersion: 13, fieldExpiriesVersion: 12 };
const REDIS_8_8: Release = { name: 'Redis 8.8', since: '8.8.0', rdbVersion: 14, fieldExpiriesVersion: 12 };

/** It reads everything that our master writes. */
export const NEWEST_RELEASE: Release = { ...REDIS_8_8, name: 'slotcache', since: '8.10.0' };
/** The guess for a replica that gives no answer. It is the oldest one, because Redis silently skips commands that it lacks. */
export const GUESSED_RELEASE: Release = { ...REDIS_5, name: 'Redis 5 or later' };
export const OLDEST_RELEASE = REDIS_5;
/** Each one can apply a stream that was written for an earlier one. */
export const RELEASES: readonly Release[] = [
  REDIS_5,
  GUESSED_RELEASE,
  REDIS_6_2,
  REDIS_7_0,
  REDIS_7_2,
  VALKEY_9,
  REDIS_7_4,
  REDIS_8_0,
  REDIS_8_2,
  REDIS_8_4,
  REDIS_8_6,
  REDIS_8_8,
  NEWEST_RELEASE,
];

/** A command that each release added; the oldest first. */
const PROBES: readonly (readonly [string, Release])[] = [
  ['LMOVE', REDIS_6_2],
  ['LMPOP', REDIS_7_0],
  ['WAITAOF', REDIS_7_2],
  ['HPEXPIREAT', REDIS_7_4],
  ['HGETDEL', REDIS_8_0],
  ['XDELEX', REDIS_8_2],
  ['DELEX', REDIS_8_4],
  ['XCFGSET', REDIS_8_6],
  ['XNACK', REDIS_8_8],
];
/** valkey-bloom lacks BF.LOADCHUNK, and valkey-json lacks JSON.NUMPOWBY. */
const QUESTIONS = [...PROBES.map(([command]) => command), 'BF.LOADCHUNK', 'JSON.SET', 'JSON.NUMPOWBY'];

/** The capability which says that a replica has JSON, Bloom filters and the commands of Redis 8.10. */
export const STREAM_LEVEL = 'slotcache-stream-2';
/** The capability of a replica whose compressed values are as small as those of this release. */
export const CODEC_LEVEL = 'slotcache-codec-3';
/** A master of 0.6.0 stops compressing unless its replicas name this one too. */
export const FORMER_CODEC_LEVEL = 'slotcache-codec-2';
/** The capability of a replica that finds as much room for data in a memory limit as this release. */
export const BUDGET_LEVEL = 'slotcache-budget-2';
/** What our replicas send as REPLCONF VERSION. Valkey 9 sends no fields with expiries to an older version. */
export const ANNOUNCED_VERSION = '9.0.0';

const ANSWER_MS_MAX = 1000;
/** The answers are a few short errors. */
const ANSWER_BYTES_MAX = 4096;

/** Whether a release has what this version of Redis added. As texts, '8.10.0' would come before '8.2.0'. */
export function knowsVersion({ since }: Release, version: string): boolean {
  return version === '' || rankOf(version) <= rankOf(since);
}

/** Whether the JSON commands of a stock server with this `redis_version` have the same results as ours. */
export function hasOurJson(version: string): boolean {
  return rankOf(version) >= rankOf(REDIS_8_8.since);
}

/** Patch versions add no commands. */
function rankOf(version: string): number {
  return Number.parseInt(version, 10) * 1000 + Number.parseInt(version.slice(version.indexOf('.') + 1), 10);
}

/** The release of a replica that has sent REPLCONF VERSION. Valkey 8 continues Redis 7.2. */
export function releaseOfVersion(version: string): Release {
  return Number.parseInt(version, 10) >= 9 ? VALKEY_9 : REDIS_7_2;
}

/** Asks the server at this address. `done` is called once: with null if there is no clear answer within a second. */
export function probeRelease(
  address: Address,
  timers: Timers,
  tls: TlsContext | null,
  done: (release: Release | null) => void,
): void {
  let connection: Connection | null = null;
  let answers = '';
  let isOver = false;
  const lines = (): string[] => answers.split('\r\n').slice(0, -1);
  const finish = (): void => {
    if (isOver) return;
    isOver = true;
    cancelTimeout();
    connection?.destroy();
    done(releaseOfAnswers(lines()));
  };
  const cancelTimeout = timers.after(ANSWER_MS_MAX, finish);
  const handler: ConnectionHandler = {
    received(buffer, start, end) {
      answers += asBuffer(buffer).toString('latin1', start, end);
      if (lines().length >= QUESTIONS.length || answers.length > ANSWER_BYTES_MAX) finish();
    },
    closed: finish,
  };
  const ask = (opened: Connection): void => {
    connection = opened;
    if (isOver) opened.destroy();
    else opened.write(Buffer.from(QUESTIONS.map((command) => `${command}\r\n`).join('')));
  };
  connect(address, handler, ask, tls);
}

function releaseOfAnswers(lines: readonly string[]): Release | null {
  const isUnknown = (line: string): boolean => line.startsWith('-ERR unknown command');
  // The oldest commands come first, so the rest need not have been answered.
  if (lines.length > 0 && lines.every(isUnknown)) return OLDEST_RELEASE;
  if (lines.length !== QUESTIONS.length) return null;
  const answerTo = (command: string): string => lines[QUESTIONS.indexOf(command)];
  const knows = (command: string): boolean => !isUnknown(answerTo(command));
  const newest = PROBES.findLast(([command]) => knows(command));
  if (newest === undefined) return OLDEST_RELEASE;
  const [command, release] = newest;
  if (!answerTo(command).startsWith('-ERR wrong number of arguments')) return null;
  // A module counts its arguments itself, so any other error shows that the server has the command.
  const modules: Record<string, ModuleSupport> = {};
  if (knows('BF.LOADCHUNK')) modules['MBbloom--'] = 'commands';
  if (knows('JSON.SET'))
    modules['ReJSON-RL'] = hasOurJson(release.since) && knows('JSON.NUMPOWBY') ? 'commands' : 'values';
  return Object.keys(modules).length === 0 ? release : { ...release, modules };
}
