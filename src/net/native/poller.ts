/**
 * Poller: runs one turn of the native transport. It reads all ready sockets, calls their handlers, runs what they have
 * left for the end of the turn, and sends their short writes.
 *
 * Events are level-triggered, so bytes that are not read in this turn are reported again in the next.
 *
 * An error of a handler is uncaught at once, as with node:net: after a failed assertion, no further command may run. If the
 * process survives the error, the rest of the turn runs later.
 */
import Denque from 'denque';
import type * as net from 'node:net';
import { realTimers, widen } from '../../base';
import { loadAddon, READ_BYTES_MAX, ROW_WORDS, type Addon } from './addon';
import { Outbox } from './outbox';

const EVENTS_MAX = 1024;
/** Sockets that find no room here are read one by one. */
const INBOX_BYTES = READ_BYTES_MAX + 128 * 1024;
/** The errno for a socket without a descriptor. */
const BAD_DESCRIPTOR = -9;

export interface Polled {
  /** The turn in which it was added. Only Poller changes this. */
  addedInTurn: number;
  /** Called for all sockets that were read, before any of them is `ready`; not if there is only one. */
  announce?(buffer: Uint8Array, start: number, end: number): void;
  /** Unless `start` is −1, the socket was read already: `result` is that of `receive`, and the bytes are in `buffer`. */
  ready(events: number, buffer: Uint8Array, start: number, result: number): void;
}

export class Poller {
  readonly addon: Addon;
  readonly outbox: Outbox;
  /** Sockets that are read one by one share this buffer. */
  readonly readBuffer = widen(Buffer.allocUnsafeSlow(READ_BYTES_MAX));
  /** Whether handlers are running, and the outbox will be flushed after them. */
  isInTurn = false;
  /** By descriptor. */
  private readonly sockets: (Polled | null)[] = [];
  private readonly events = new Int32Array(EVENTS_MAX * ROW_WORDS);
  private readonly inbox = widen(Buffer.allocUnsafeSlow(INBOX_BYTES));
  private turn = 0;
  /** The rows of `events` that are not handled yet, as positions of words. */
  private nextRow = 0;
  private endRow = 0;
  private takesTasks = false;
  private readonly tasks = new Denque<() => void>();
  private readonly run = (): void => this.runTurn();

  /** @throws Error if the addon does not run here */
  constructor(folder?: string) {
    this.addon = loadAddon(this.run, folder);
    this.outbox = new Outbox(this.addon);
  }

  /** Copies the descriptor of a socket or a server, which the caller must close next. Returns the copy, or an errno. */
  adopt(from: net.Socket | net.Server): number {
    const fd = (from as { _handle?: { fd?: unknown } | null })._handle?.fd;
    return typeof fd === 'number' ? this.addon.adopt(fd) : BAD_DESCRIPTOR;
  }

  add(fd: number, socket: Polled): void {
    while (this.sockets.length <= fd) this.sockets.push(null);
    this.sockets[fd] = socket;
    socket.addedInTurn = this.turn;
  }

  close(fd: number): void {
    this.sockets[fd] = null;
    this.addon.close(fd);
  }

  /** Runs a task after the last handler of this turn. Returns false if no handler is running. */
  deferToEnd(task: () => void): boolean {
    if (this.takesTasks) this.tasks.push(task);
    return this.takesTasks;
  }

  /** Runs the end of a turn that no socket has begun, and sends its writes together too. */
  runAsTurn(task: () => void): void {
    this.isInTurn = true;
    try {
      task();
    } finally {
      this.isInTurn = false;
      this.outbox.flush();
    }
  }

  private runTurn(): void {
    if (this.nextRow === this.endRow) {
      this.turn++;
      this.nextRow = 0;
      this.endRow = Math.max(0, this.addon.collect(this.events, this.inbox)) * ROW_WORDS;
      if (this.endRow > ROW_WORDS) this.announce();
    }
    this.isInTurn = this.takesTasks = true;
    try {
      this.callHandlers();
      this.takesTasks = false;
      for (let task = this.tasks.shift(); task !== undefined; task = this.tasks.shift()) task();
    } catch (error) {
      realTimers.endOfTurn(this.run);
      throw error;
    } finally {
      this.isInTurn = this.takesTasks = false;
    }
    this.outbox.flush();
  }

  private announce(): void {
    const { events, inbox, sockets, endRow } = this;
    for (let row = 0; row < endRow; row += ROW_WORDS) {
      const start = events[row + 2];
      if (start >= 0 && events[row + 3] > 0) sockets[events[row]]?.announce?.(inbox, start, start + events[row + 3]);
    }
  }

  private callHandlers(): void {
    const { events, inbox, sockets, turn, endRow } = this;
    for (let row = this.nextRow; row < endRow; row = this.nextRow) {
      this.nextRow = row + ROW_WORDS;
      const socket = sockets[events[row]];
      // A socket of this turn has the descriptor of one that was just closed. The event is not for it.
      if (socket !== null && socket.addedInTurn !== turn)
        socket.ready(events[row + 1], inbox, events[row + 2], events[row + 3]);
    }
  }
}
