/**
 * CommandSender: counts and sends what ioredis writes to one connection.
 *
 * ioredis makes one system call for each command. While several replies are awaited anyway, the short commands of one turn leave
 * together here, which saves more than the counting costs.
 */
import { KIB, widen } from '../../base';
import { COMMAND, CommandParser, NO_LIMITS } from '../../resp';
import { renewTime } from '../test-time';
import type { Passage } from './passage';
import { Repeatable } from './repeatable';

const AWAITED_MIN = 4;
const JOINED_CHARS_MAX = 8 * KIB;
const SLAB_BYTES = 384 * KIB;
const UTF8_BYTES_MAX = 3;

/** Texts are encoded here. Its first bytes belong to writes that a socket has not finished. */
let slab = Buffer.alloc(0);
let used = 0;
/** A program may end right after a command, without waiting for its reply. */
let holding: Set<CommandSender> | null = null;

export class CommandSender {
  readonly repeatable = new Repeatable();
  private readonly parser = new CommandParser(NO_LIMITS);
  private joined = '';

  constructor(private readonly passage: Passage) {}

  write(chunk: string | Buffer): void {
    const mayWait = typeof chunk === 'string' && this.joined.length + chunk.length <= JOINED_CHARS_MAX;
    if (!mayWait || this.passage.tally.awaited < AWAITED_MIN) {
      this.flush();
      return this.send(chunk);
    }
    if (this.joined === '') this.hold();
    this.joined += chunk;
  }

  readonly flush = (): void => {
    const { joined } = this;
    if (joined === '') return;
    this.joined = '';
    holding!.delete(this);
    // These have not been sent, so the client may repeat them.
    if (!this.passage.isEnded) this.send(joined);
  };

  /** No test runner fakes promises. */
  private hold(): void {
    if (holding === null) process.once('exit', () => holding!.forEach((sender) => sender.flush()));
    (holding ??= new Set()).add(this);
    void Promise.resolve().then(this.flush);
  }

  private send(chunk: string | Buffer): void {
    if (typeof chunk !== 'string') return void this.sendBytes(chunk, 0, chunk.length);
    const bytesMax = UTF8_BYTES_MAX * chunk.length;
    if (bytesMax > SLAB_BYTES) return this.send(Buffer.from(chunk));
    if (used + bytesMax > slab.length) [slab, used] = [widen(Buffer.allocUnsafeSlow(SLAB_BYTES)), 0];
    const end = used + slab.write(chunk, used);
    if (!this.sendBytes(slab, used, end)) used = end;
  }

  /** Returns whether the bytes have left. */
  private sendBytes(buffer: Buffer, start: number, end: number): boolean {
    const { parser, passage } = this;
    parser.feed(buffer, start, end);
    while (parser.next() === COMMAND) {
      passage.tally.add(parser);
      this.repeatable.add(parser);
    }
    passage.writes++;
    const bytes = buffer.subarray(start, end);
    const socket = passage.socket!;
    // The native transport has taken the socket away.
    if (socket.destroyed) {
      renewTime();
      return passage.connection!.write(bytes);
    }
    socket.write(bytes);
    return socket.writableLength === 0;
  }
}
