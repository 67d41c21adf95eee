/**
 * Outbox: collects the short writes of one turn, and sends them in one call of the addon.
 *
 * JavaScript that runs between two system calls finds the processor's caches cold, so the calls are made together.
 * A connection has at most one write here. Otherwise the kernel could take the second after refusing a part of the first.
 */
import { copyBytes, widen } from '../../base';
import { ROW_WORDS, type Addon } from './addon';

const WRITES_MAX = 256;
const BUFFER_BYTES = 64 * 1024;

export interface Sender {
  /** Only Outbox changes this. */
  isInOutbox: boolean;
  /** Called if `send` has not taken all of these bytes, with its result. They are valid only during the call. */
  afterSend(buffer: Uint8Array, start: number, end: number, result: number): void;
}

export class Outbox {
  private readonly buffer = widen(Buffer.allocUnsafeSlow(BUFFER_BYTES));
  private readonly table = new Int32Array(WRITES_MAX * ROW_WORDS);
  private readonly senders = Array.from<Sender | null>({ length: WRITES_MAX }).fill(null);
  private count = 0;
  private usedBytes = 0;

  constructor(private readonly addon: Addon) {}

  /** Copies the first `length` bytes. The sender must not be in the outbox. */
  add(sender: Sender, fd: number, bytes: Uint8Array, length: number): void {
    if (this.count === WRITES_MAX || this.usedBytes + length > BUFFER_BYTES) this.flush();
    const { table } = this;
    const row = this.count * ROW_WORDS;
    table[row] = fd;
    table[row + 1] = this.usedBytes;
    table[row + 2] = this.usedBytes = copyBytes(bytes, 0, length, this.buffer, this.usedBytes);
    this.senders[this.count++] = sender;
    sender.isInOutbox = true;
  }

  flush(): void {
    const { buffer, count, senders, table } = this;
    if (count === 0) return;
    this.count = this.usedBytes = 0;
    this.addon.sendAll(count, table, buffer);
    for (let i = 0, row = 0; i < count; i++, row += ROW_WORDS) {
      const sender = senders[i]!;
      senders[i] = null;
      sender.isInOutbox = false;
      if (table[row + 3] !== table[row + 2] - table[row + 1])
        sender.afterSend(buffer, table[row + 1], table[row + 2], table[row + 3]);
    }
  }
}
