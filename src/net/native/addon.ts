/**
 * The addon native/sockets.c, and its functions.
 *
 * No function blocks. A negative result is an errno.
 */
import { getSystemErrorName } from 'node:util';
import { openAddon } from '../../base';

/** What a socket is watched for, and what it is ready for. */
export const READ = 1;
export const WRITE = 2;

/** The result of an operation that would have to wait. */
export const WOULD_BLOCK = -11;

/** The most bytes of one read. Most long values fit, and are then parsed where they arrived. */
export const READ_BYTES_MAX = 256 * 1024;

/** The width of the tables of `collect` and `sendAll`. */
export const ROW_WORDS = 4;

export interface Addon {
  /** Returns a copy of a descriptor, which is watched for READ. The caller must close the original. */
  adopt(fd: number): number;
  /** Returns the descriptor of a new connection, which is watched for READ. */
  accept(listenerFd: number): number;
  /**
   * Writes a row for each ready socket, and returns their number: descriptor, events, start, result. While `buffer` has
   * room for 256 KiB, readable connections are read into it at `start`, with the `result` of `receive`. Else `start` is −1.
   */
  collect(table: Int32Array, buffer: Uint8Array): number;
  /** Returns the number of bytes; 0 if the peer sends no more. */
  receive(fd: number, buffer: Uint8Array): number;
  /** Returns how many bytes the kernel has taken. The range must not be empty. */
  send(fd: number, buffer: Uint8Array, start: number, end: number): number;
  /** `send` for each of `count` rows: descriptor, start, end, result. Writes the results. */
  sendAll(count: number, table: Int32Array, buffer: Uint8Array): number;
  watch(fd: number, events: number): number;
  /** Sets TCP_NODELAY and the keep-alive, which is off with 0. Connections inherit both from their listener. */
  tune(fd: number, keepAliveSeconds: number): number;
  /** Undefined for a unix socket, and for the peer of a connection that was reset. */
  address(fd: number, isOfPeer: boolean): [host: string, port: number] | undefined;
  /** Ends the sending direction. */
  shutDown(fd: number): number;
  close(fd: number): number;
}

/**
 * Loads the addon. It calls `onReady` in each iteration of the event loop in which a socket is ready.
 * @param folder instead of that of the prebuilt addons
 * @throws Error if the addon does not run here
 */
export function loadAddon(onReady: () => void, folder?: string): Addon {
  return openAddon<{ start(onReady: () => void): Addon }>('sockets', folder).start(onReady);
}

/** An error in the form of those of node:net. */
export function systemError(syscall: string, errno: number): NodeJS.ErrnoException {
  const code = getSystemErrorName(errno);
  return Object.assign(new Error(`${syscall} ${code}`), { code, errno, syscall });
}

/** The addon native/threads.c, which changes the scheduling policy of threads. */
interface ThreadsAddon {
  /** Returns 0, or a negative errno. */
  makeBatch(threadId: number): number;
}

/**
 * Gives these threads of the process Linux's policy SCHED_BATCH, unless they have another one than the default.
 * @throws Error if the addon does not run here, or the system refuses
 */
export function makeBatchThreads(threadIds: readonly number[]): void {
  const addon = openAddon<ThreadsAddon>('threads');
  const errno = threadIds.map((id) => addon.makeBatch(id)).find((result) => result < 0);
  if (errno !== undefined) throw systemError('sched_setscheduler', errno);
}
