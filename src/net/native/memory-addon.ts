/**
 * The addon native/memory.c, which returns the pages of a buffer to the operating system, and measures sockets.
 */
import { openAddon, type DropPages } from '../../base';

export interface MemoryAddon {
  /** Returns 0, or a negative errno. */
  readonly dropPages: (bytes: Uint8Array) => number;
  readonly populateLater: (bytes: Uint8Array, done: () => void) => number;
  readonly trimMalloc: () => number;
  /** Changes V8's count of the memory outside its heap. */
  readonly countExternal: (addedBytes: number, removedBytes: number) => number;
  /** Writes the bytes of the send queue and of the receive queue. */
  readonly socketBytes: (fd: number, sizes: Int32Array) => number;
  readonly limitReceiving: (fd: number, bytes: number) => number;
  readonly dropOnClose: (fd: number) => number;
}

/** @throws Error if the addon does not run here */
export function loadMemoryAddon(): [DropPages, trimMalloc: () => void, MemoryAddon['populateLater']] {
  const addon = openAddon<MemoryAddon>('memory');
  return [(bytes) => addon.dropPages(bytes) === 0, () => void addon.trimMalloc(), addon.populateLater];
}
