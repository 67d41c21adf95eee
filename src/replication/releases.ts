/**
 * Releases of Redis and Valkey, as far as their replicas must be served differently: which commands they know, and which
 * RDB versions they read.
 *
 * Valkey replicas send their version, and Redis replicas do not. But every server says whether it knows a command, even
 * to clients that have not authenticated: it checks the name first, then the number of arguments, and then the password.
 * So the master connects to the port of the replica and sends one command of each release, without arguments. None of
 * them runs.
 */
import { asBuffer, VERSION, type Timers } from '../base';
import { connect, type Address, type Connection, type ConnectionHandler, type TlsContext } from '../net';
import { VALUE_TYPES } from '../values';

export interface Release {
  readonly name: string;
  /** It knows what our stream contains of this version of Redis; in the form of `since` in the command table. */
  readonly since: string;
  /** The newest RDB version of Redis that it reads. */
  readonly rdbVersion: number;
  /** The RDB version in which it reads hashes whose fields have expiries; null if it has no such hashes. */
  readonly fieldExpiriesVersion: number | null;
}

const REDIS_5: Release = { name: 'Redis 5', since: '5.0.0', rdbVersion: 9, fieldExpiriesVersion: null };
const REDIS_6_2: Release = { name: 'Redis 6.2', since: '6.2.0', rdbVersion: 9, fieldExpiriesVersion: null };
const REDIS_7_0: Release = { name: 'Redis 7.0', since: '7.0.0', rdbVersion: 10, fieldExpiriesVersion: null };
const REDIS_7_2: Release = { name: 'Redis 7.2', since: '7.2.0', rdbVersion: 11, fieldExpiriesVersion: null };
const VALKEY_9: Release = { name: 'Valkey 9', since: '7.4.0', rdbVersion: 11, fieldExpiriesVersion: 80 };
const REDIS_7_4: Release = { name: 'Redis 7.4', since: '7.4.0', rdbVersion: 12, fieldExpiriesVersion: 12 };

/** It reads everything that our master writes. Only our own version is known to have our types that are modules. */
export const NEWEST_RELEASE: Release = VALUE_TYPES.some(({ rdb }) => rdb.module !== null)
  ? { ...REDIS_7_4, name: 'slotcache', since: '8.0.0' }
  : REDIS_7_4;
export const OLDEST_RELEASE = REDIS_5;
/** Each one can apply a stream that was written for an earlier one. */
export const RELEASES: readonly Release[] = [
  ...new Set([REDIS_5, REDIS_6_2, REDIS_7_0, REDIS_7_2, VALKEY_9, REDIS_7_4, NEWEST_RELEASE]),
];

/** A command that each release added; the newest first. */
const PROBES: readonly (readonly [string, Release])[] = [
  ['HPEXPIREAT', REDIS_7_4],
  ['WAITAOF', REDIS_7_2],
  ['LMPOP', REDIS_7_0],
  ['LMOVE', REDIS_6_2],
];

/** A capability that our replicas send. A master of the same version serves them without restrictions. */
export const SAME_VERSION = `slotcache-${VERSION}`;
/** What our replicas send as REPLCONF VERSION. Valkey 9 sends no fields with expiries to an older version. */
export const ANNOUNCED_VERSION = '9.0.0';

const ANSWER_MS_MAX = 1000;
/** The answers are a few short errors. */
const ANSWER_BYTES_MAX = 4096;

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
      if (lines().length >= PROBES.length || answers.length > ANSWER_BYTES_MAX) finish();
    },
    closed: finish,
  };
  const ask = (opened: Connection): void => {
    connection = opened;
    if (isOver) opened.destroy();
    else opened.write(Buffer.from(PROBES.map(([command]) => `${command}\r\n`).join('')));
  };
  connect(address, handler, ask, tls);
}

function releaseOfAnswers(lines: readonly string[]): Release | null {
  if (lines.length !== PROBES.length) return null;
  const first = lines.findIndex((line) => !line.startsWith('-ERR unknown command'));
  if (first < 0) return OLDEST_RELEASE;
  return lines[first].startsWith('-ERR wrong number of arguments') ? PROBES[first][1] : null;
}
