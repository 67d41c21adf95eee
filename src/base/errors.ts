/**
 * The error that users of the library receive.
 *
 * `code` is stable, for programs to check. `message` is for people and, if possible, says what to do. Mistakes
 * of a *client* of a server never raise an exception: the client receives an error reply from a table.
 */
import { constants } from 'node:os';

export class CacheError extends Error {
  override readonly name = 'CacheError';

  constructor(
    readonly code: CacheErrorCode,
    message: string,
    options?: { cause?: unknown },
  ) {
    super(message, options);
  }
}

export type CacheErrorCode =
  | 'APPLIED_BEFORE' // a repeated command of `startRaft` has succeeded earlier, and its result is not kept
  | 'BAD_AOF' // an append-only file or its manifest is damaged or incomplete
  | 'BAD_LOG' // the Raft log is damaged or incomplete
  | 'BAD_MESSAGE' // a peer sent bytes that are not a valid message or state
  | 'BAD_RDB' // an RDB file is damaged or has an unknown version
  | 'BAD_SETTING' // a setting has an invalid value or does not exist
  | 'BAD_VALUE' // a shared cache cannot store this key or value
  | 'BAD_VIEW' // a cluster view is inconsistent
  | 'CLOSED' // the connection or object was closed before the result arrived
  | 'CONNECT_FAILED' // no server answers at that address
  | 'FILE_FAILED' // a file cannot be read, written, named or locked; `cause` is the system's error
  | 'LISTEN_FAILED' // the address cannot be listened on
  | 'LUA_FAILED' // a script cannot be compiled, or has raised an error
  | 'NOT_LEADER' // only the leader can do this, and this node is not the leader
  | 'OUT_OF_MEMORY' // the keyspace has used all of its address space or the machine's memory; a script has exceeded its limit
  | 'PROTOCOL' // the peer sent invalid RESP
  | 'DIVERGED' // the members of `startRaft` have not all applied the same commands
  | 'REPLY' // the peer answered with an error reply; `message` is that reply
  | 'TIMEOUT' // no reply in time; a script has exceeded its limit
  | 'UNKNOWN_OUTCOME'; // the operation may or may not have been executed, or may still be

/** The `capabilities` of a cache. Keyv 6 first reads `expires`, and would otherwise take the cache for a Map. */
export const NO_STORE_OF_KEYV_6 = {
  get expires(): never {
    throw new CacheError('BAD_SETTING', "Keyv 6 needs keyvStore(cache), from 'slotcache/cache', as its store");
  },
};

/** Checks an invariant. It stays enabled in production, because a wrong result is worse than none. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new Error(`assertion failed: ${message}`);
}

/** The text of `strerror` for an error of Node. */
export function systemReason(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const code = systemCode(error);
  const known = code === undefined ? undefined : REASONS[code];
  if (known !== undefined) return known;
  return error.message;
}

/** Whether a failure of the system, or an error that has one as its cause, says that a disk or a quota is full. */
export function isDiskFull(error: unknown): boolean {
  return [error, (error as Error).cause].some((each) => /^(?:ENOSPC|EDQUOT)$/.test(systemCode(each) ?? ''));
}

/** Node has no name for the error of a quota. */
function systemCode(error: unknown): string | undefined {
  const { code, errno } = (error ?? {}) as NodeJS.ErrnoException;
  return errno === -constants.errno.EDQUOT ? 'EDQUOT' : code;
}

const REASONS: Readonly<Record<string, string>> = {
  EACCES: 'Permission denied',
  EDQUOT: 'Disk quota exceeded',
  EIO: 'Input/output error',
  EISDIR: 'Is a directory',
  ENOENT: 'No such file or directory',
  ENOSPC: 'No space left on device',
  ENOTDIR: 'Not a directory',
  EPERM: 'Operation not permitted',
  EROFS: 'Read-only file system',
};

/** Ends a command that has reached a limit of its node. The dispatch replies the message instead of what was written. */
export class LimitReached extends Error {}

/** The machine has the memory, but `memory-limit` does not allow it. */
export class MemoryLimitReached extends CacheError {
  constructor(bytes: number) {
    super('OUT_OF_MEMORY', `'memory-limit' leaves no room for ${bytes} more bytes`);
  }
}

/** The arena of a keyspace has all the segments that its addresses can reach. */
export class AddressesExhausted extends CacheError {
  constructor() {
    super(
      'OUT_OF_MEMORY',
      "one node holds 32 GiB at most, and less with values of 1 to 4 MiB: add a group, or set a 'maxmemory-policy' that evicts",
    );
  }
}
