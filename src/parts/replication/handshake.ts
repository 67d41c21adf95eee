/**
 * Handshake: the dialogue in which a replica introduces itself to its master and asks for data. It takes lines and
 * returns commands.
 *
 *   PING | AUTH [user] password | SLOTCACHE EXPECT | REPLCONF listening-port, ip-address, capa, version | PSYNC id offset
 *
 * One command is sent at a time. `command` is the one to send now, and `answer` takes the reply to it. After that
 * there is either another command, or `end` has the result. A master may refuse a REPLCONF that it does not know; any
 * other refusal ends the attempt. (Redis: replication.c of 7.0, syncWithMaster.)
 */
import { isStreamId } from './history';

/** What a replica tells its master about itself. */
export interface Introduction {
  /** Empty for the default user. */
  readonly user: string;
  /** Empty for no authentication. */
  readonly password: string;
  readonly port: number;
  /** The address at which the replica can be reached; empty for the one from which it connects. */
  readonly address: string;
  readonly version: string;
  /** The stream that the replica has, and up to which offset; null for no data. */
  readonly place: { readonly id: string; readonly offset: number } | null;
  /** The replica is the former master, and asks the other node to become master (FAILOVER). */
  readonly handsOver: boolean;
  /** It keeps no data, so our masters do not count it as a replica. */
  readonly isObserver?: boolean;
  /** Further words for REPLCONF CAPA. */
  readonly capabilities?: readonly string[];
  /** Commands that only the right master answers without an error. */
  readonly expectation?: readonly (readonly string[])[];
}

/**
 * How the handshake ended.
 *
 * - `full`: a complete snapshot follows, which is the state at that offset.
 * - `partial`: the stream follows from the replica's offset on. If `id` is not null, the stream has this ID now.
 * - `later`: the master cannot synchronise yet.
 * - `failed`: the master refused or sent something unexpected.
 *
 * `tellsEnd` is present if the master will send CAUGHT_UP.
 */
export type HandshakeEnd =
  | { readonly kind: 'full'; readonly id: string; readonly offset: number; readonly tellsEnd?: true }
  | { readonly kind: 'partial'; readonly id: string | null; readonly tellsEnd?: true }
  | { readonly kind: 'later' | 'failed'; readonly reason: string };

/** The capability that stands for `isObserver`. */
export const OBSERVER = 'slotcache-observer';
/** With this capability, a client that wants only the snapshot gets it from a node without a master or a role too. */
export const TAKES_STALE = 'slotcache-stale';
/**
 * A replica may have gigabytes to catch up after PSYNC, and cannot tell that from the stream. With this capability, it asks
 * its master to send the line CAUGHT_UP between two commands, when it has first been sent everything. That line does not count in
 * the offsets. A master that will do so repeats the capability at the end of its answer to PSYNC.
 */
export const TELL_END = 'slotcache-tell-end';
export const CAUGHT_UP = 'caught-up';

/** With this capability, a member of a group tells its master which node and which process it is. */
export function memberCapability(nodeId: string, runId: string): string {
  return `slotcache-member:${nodeId}:${runId}`;
}

/** Reads that capability. Returns null for any other. */
export function memberIn(capability: string): { readonly nodeId: string; readonly runId: string } | null {
  const [, nodeId, runId] = /^slotcache-member:(\w+):(\w+)$/.exec(capability) ?? [];
  return runId === undefined ? null : { nodeId, runId };
}

/** Errors in reply to PING that only ask for authentication: the master is alive. */
const ALIVE = ['-NOAUTH', '-NOPERM', '-ERR operation not permitted'];
const LATER = ['-NOMASTERLINK', '-LOADING'];
const FULL = new RegExp(`^\\+FULLRESYNC ([0-9a-f]{40}) (\\d{1,15})(?: ${TELL_END})?$`);
const PARTIAL = new RegExp(`^\\+CONTINUE(?: ([0-9a-f]{40}))?(?: ${TELL_END})?\\s*$`);

interface Step {
  readonly command: readonly string[];
  /** Returns why this reply ends the attempt; null if it does not. */
  refusal(line: string): string | null;
}

export class Handshake {
  /** The result; null until the handshake has ended. */
  end: HandshakeEnd | null = null;
  private readonly steps: readonly Step[];
  private at = 0;

  constructor(introduction: Introduction) {
    this.steps = stepsOf(introduction);
  }

  /** The command to send now. */
  get command(): readonly string[] {
    return this.steps[this.at].command;
  }

  /** Takes the reply to `command`. */
  answer(line: string): void {
    const reason = this.steps[this.at].refusal(line);
    if (reason !== null) this.end = { kind: 'failed', reason };
    else if (this.at === this.steps.length - 1) this.end = endOf(line);
    else this.at++;
  }
}

function stepsOf({
  user,
  password,
  port,
  address,
  version,
  place,
  handsOver,
  isObserver = false,
  capabilities = [],
  expectation = [],
}: Introduction): Step[] {
  const steps: Step[] = [{ command: ['PING'], refusal: refusalOfPing }];
  if (password !== '') {
    const command = user === '' ? ['AUTH', password] : ['AUTH', user, password];
    steps.push({
      command,
      refusal: (line) => (isError(line) ? `Unable to AUTH to MASTER: ${line}` : unexpectedLine(line)),
    });
  }
  for (const command of expectation) {
    steps.push({
      command,
      refusal: (line) => (isError(line) ? `This is not the expected master: ${line}` : unexpectedLine(line)),
    });
  }
  const sendConfig = (...words: string[]): void => {
    steps.push({ command: ['REPLCONF', ...words], refusal: unexpectedLine });
  };
  sendConfig('listening-port', String(port));
  if (address !== '') sendConfig('ip-address', address);
  const all = ['eof', 'psync2', ...capabilities, ...(isObserver ? [OBSERVER] : [])];
  sendConfig(...all.flatMap((capability) => ['capa', capability]));
  sendConfig('version', version);
  const from = place === null ? ['?', '-1'] : [place.id, String(place.offset + 1)];
  const psync = ['PSYNC', ...from, ...(handsOver ? ['FAILOVER'] : [])];
  steps.push({ command: psync, refusal: unexpectedLine });
  return steps;
}

function refusalOfPing(line: string): string | null {
  if (!isError(line) || ALIVE.some((error) => line.startsWith(error))) return unexpectedLine(line);
  return `Error reply to PING from master: '${line}'`;
}

/** Returns null if the line can be a reply. */
function unexpectedLine(line: string): string | null {
  return line.startsWith('+') || isError(line) ? null : `Unexpected line from master: '${line}'`;
}

function isError(line: string): boolean {
  return line.startsWith('-');
}

/** Interprets the reply to PSYNC. */
function endOf(line: string): HandshakeEnd {
  const promise = line.endsWith(TELL_END) && ({ tellsEnd: true } as const);
  const full = FULL.exec(line);
  if (full !== null && Number.isSafeInteger(Number(full[2]))) {
    return { kind: 'full', id: full[1], offset: Number(full[2]), ...promise };
  }
  const partial = PARTIAL.exec(line);
  if (partial !== null) {
    const id = partial[1];
    return { kind: 'partial', id: id !== undefined && isStreamId(id) ? id : null, ...promise };
  }
  if (LATER.some((error) => line.startsWith(error))) {
    return { kind: 'later', reason: `Master is currently unable to PSYNC but should be in the future: ${line}` };
  }
  return { kind: 'failed', reason: `Unexpected reply to PSYNC from master: ${line}` };
}
