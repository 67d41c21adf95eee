/**
 * SocketBuffers: the memory that Linux keeps for the sockets of this thread. It is not resident, but a container pays for it.
 *
 * The addon asks each socket. Without it, the tables in /proc/net are read, which takes milliseconds. Both are spared while
 * the whole control group or machine has few such bytes, and never take more than a tenth of the time.
 *
 * One socket may take megabytes, so writers ask here first (paced-connection.ts). The memory account gives a *budget*. Half
 * of it is free for whoever comes first. Beyond that, each socket may hold a *quota*, which shrinks with the number of busy ones.
 */
import { fstatSync } from 'node:fs';
import { Cgroup, KIB, MIB, realClock, systemFile } from '../base';
import type { MemoryAddon } from './native/memory-addon';

export const QUOTA_BYTES_MIN = 8 * KIB;
/** The n-th busy socket gets an n-th of this share of the budget, so a thousand that begin in turn stay within it. */
const QUOTA_SHARE = 1 / 8;
/** Linux lets the receive buffer of a fast sender grow to about this size. */
const GROWN_RECEIVE_BYTES = 2 * MIB;
const RECEIVE_BYTES_MIN = 256 * KIB;
const BUSY_MS = 200;
const NEGLIGIBLE_BYTES = 2 * MIB;
const PAGE_BYTES = 4 * KIB;
/** A measurement follows the last one after these multiples of its duration. */
const URGENT_PAUSE_FACTOR = 10;
const USUAL_PAUSE_FACTOR = 200;
/** It captures the send queue, the receive queue and the inode of a socket that is not empty. */
const TABLE_ROW = / (?!0{8}:0{8})(\w{8}):(\w{8}) \w\w:\w+ \w+ +\d+ +\d+ (\d+)/g;

export class KernelSocket {
  /** The last measurement. */
  sendBytes = 0;
  receiveBytes = 0;
  /** What was written since then. */
  addedBytes = 0;
  busyPeriod = -1;
  isReceivingLimited = false;
  inode: number | null = null;

  /** @param reset makes the following close drop the unsent bytes, which Linux would else keep for minutes */
  constructor(
    public descriptor: number,
    readonly isTcp: boolean,
    readonly reset = (): unknown => SOCKET_BUFFERS.addon?.dropOnClose(this.descriptor),
  ) {
    if (descriptor >= 0) SOCKET_BUFFERS.sockets.add(this);
  }

  close(): void {
    SOCKET_BUFFERS.sockets.delete(this);
    SOCKET_BUFFERS.totalBytes = Math.max(0, SOCKET_BUFFERS.totalBytes - this.sendBytes - this.receiveBytes);
    this.sendBytes = this.receiveBytes = 0;
    this.descriptor = -1;
  }
}

class SocketBuffers {
  readonly sockets = new Set<KernelSocket>();
  addon: MemoryAddon | null = null;
  totalBytes = 0;
  private budgetBytes = Infinity;
  private freeBytes = Infinity;
  private countsGroup = false;
  private measuredMs = -Infinity;
  private durationMs = 1;
  private period = 0;
  private busy = 0;
  private busyBefore = 0;
  private readonly cgroup = new Cgroup();
  private readonly sizes = new Int32Array(2);

  /** See `ProcessMemory.socketBytes`. */
  limit(budgetBytes: number, countsGroup: boolean): number {
    this.budgetBytes = budgetBytes;
    this.countsGroup = countsGroup;
    this.freeBytes = Math.min(this.freeBytes, budgetBytes / 2);
    this.measureAfter(this.freeBytes < budgetBytes / 4 ? URGENT_PAUSE_FACTOR : USUAL_PAUSE_FACTOR);
    return this.totalBytes;
  }

  /** Returns how many of these bytes a socket may get now. @param isStalled whether it must first send what it has */
  roomIn(socket: KernelSocket, bytes: number, isStalled: boolean): number {
    if (bytes > this.freeBytes) this.measureAfter(URGENT_PAUSE_FACTOR);
    if (bytes <= this.freeBytes) return bytes;
    if (this.addon !== null) this.ask(this.addon, socket);
    const heldBytes = socket.sendBytes + socket.addedBytes;
    if (isStalled && heldBytes >= QUOTA_BYTES_MIN) return 0;
    const roomBytes = Math.floor((this.budgetBytes * QUOTA_SHARE) / this.countBusy(socket)) - heldBytes;
    return Math.min(bytes, roomBytes > QUOTA_BYTES_MIN ? roomBytes : heldBytes < QUOTA_BYTES_MIN ? QUOTA_BYTES_MIN : 0);
  }

  add(socket: KernelSocket, bytes: number): void {
    socket.addedBytes += bytes;
    this.freeBytes -= bytes;
  }

  /** The receive buffers of many fast senders would all fill at once when the node stops reading, so they must not grow. */
  noteLongRead(socket: KernelSocket, bytes: number): void {
    this.freeBytes -= bytes;
    const shareBytes = this.budgetBytes / this.countBusy(socket);
    if (shareBytes >= GROWN_RECEIVE_BYTES || socket.isReceivingLimited) return;
    socket.isReceivingLimited = true;
    this.addon?.limitReceiving(socket.descriptor, Math.max(RECEIVE_BYTES_MIN, shareBytes / 2));
  }

  private countBusy(socket: KernelSocket): number {
    const period = Math.floor(realClock.monotonicMs() / BUSY_MS);
    if (period !== this.period) {
      this.busyBefore = period === this.period + 1 ? this.busy : 0;
      this.busy = 0;
    }
    if (socket.busyPeriod !== period) this.busy++;
    this.period = socket.busyPeriod = period;
    return Math.max(this.busy, this.busyBefore);
  }

  private measureAfter(pauseFactor: number): void {
    const startMs = realClock.monotonicMs();
    if (startMs < this.measuredMs + pauseFactor * this.durationMs) return;
    const { addon, sockets } = this;
    const groupBytes = this.cgroup.socketBytes();
    const areFew = (groupBytes ?? machineBytes()) <= NEGLIGIBLE_BYTES;
    const table = addon === null && !areFew ? readTable() : null;
    let bytes = 0;
    for (const socket of sockets) {
      const row = table?.get((socket.inode ??= inodeOf(socket)));
      socket.sendBytes = row === undefined ? 0 : parseInt(row[1], 16);
      socket.receiveBytes = row === undefined ? 0 : parseInt(row[2], 16);
      socket.addedBytes = 0;
      if (addon !== null && !(areFew && socket.isTcp)) this.ask(addon, socket);
      bytes += socket.sendBytes + socket.receiveBytes;
    }
    this.totalBytes = Math.max(bytes, this.countsGroup ? (groupBytes ?? 0) : 0);
    this.freeBytes = this.budgetBytes / 2 - this.totalBytes;
    this.measuredMs = realClock.monotonicMs();
    // One measurement in which the process has lost its core must not delay the next by much.
    this.durationMs = Math.min(this.measuredMs - startMs, 2 * this.durationMs);
  }

  private ask(addon: MemoryAddon, socket: KernelSocket): void {
    if (addon.socketBytes(socket.descriptor, this.sizes) < 0) this.sizes.fill(0);
    socket.sendBytes = this.sizes[0];
    socket.receiveBytes = this.sizes[1];
    socket.addedBytes = 0;
  }
}

export const SOCKET_BUFFERS = new SocketBuffers();

function machineBytes(): number {
  return Number(/^TCP:.* mem (\d+)/m.exec(systemFile('/proc/net/sockstat'))?.[1] ?? Infinity) * PAGE_BYTES;
}

function readTable(): Map<number, string[]> {
  const text = systemFile('/proc/net/tcp') + systemFile('/proc/net/tcp6');
  return new Map(Array.from(text.matchAll(TABLE_ROW), (row) => [Number(row[3]), row]));
}

function inodeOf({ descriptor }: KernelSocket): number {
  try {
    return fstatSync(descriptor).ino;
  } catch {
    // node:net reports a close only later.
    return -1;
  }
}
