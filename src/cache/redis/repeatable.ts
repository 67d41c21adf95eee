/**
 * Repeatable: counts the last commands of a connection that only read. ioredis may send those again after it has reconnected, so
 * they need no error. The table of all commands is too slow to load for each application, so this knows only the usual reads.
 */
import { ascii } from '../../base';
import type { ReceivedCommand } from '../../resp';

export const READS =
  `dbsize exists get getbit getrange hexists hget hgetall hkeys hlen hmget hvals info keys lindex llen lrange mget ping
  pttl scard sismember smembers strlen ttl type xlen xrange zcard zcount zrange zrank zrevrange zrevrank zscore`.split(
    /\s+/,
  );
/** So many letters fit into a number. */
const LETTERS_MAX = 10;
const CODES = new Set(READS.map((name) => codeOf(ascii(name), 0, name.length)));
const WATCH = codeOf(ascii('watch'), 0, 5);

export class Repeatable {
  count = 0;
  /** A new connection has no WATCH. An error keeps the application from going on without it. */
  private hasWatched = false;

  add({ buffer, ends, starts }: ReceivedCommand): void {
    const code = codeOf(buffer, starts[0], ends[0]);
    this.hasWatched ||= code === WATCH;
    this.count = CODES.has(code) && !this.hasWatched ? this.count + 1 : 0;
  }
}

/** It has five bits for each letter, whatever its case is. */
function codeOf(buffer: Uint8Array, start: number, end: number): number {
  let code = 0;
  if (end - start <= LETTERS_MAX) for (let at = start; at < end; at++) code = 32 * code + (buffer[at] & 31);
  return code;
}
