/**
 * CommandQueue: copies of commands, outside the V8 heap. On a replica, one transaction holds all writes of a script,
 * and these can be millions.
 *
 * A command is stored as 32-bit numbers (its id, the number of its arguments, its end, and the start and end of each
 * argument), followed by its message. So reading it needs neither the parser nor a search for its name.
 */
import { copyBytes, EMPTY_BUFFER, widen, wordsOf } from '../base';
import { commands, type CommandSpec } from '../commands';
import { BatchedCommand, type ReceivedCommand } from '../resp';

/** Each chunk has twice the size of the one before it, within these limits. A longer command gets its own. */
const CHUNK_BYTES_MIN = 512;
const CHUNK_BYTES_MAX = 1024 * 1024;
const HEADER_BYTES = 12;
export const BYTES_PER_ARGUMENT = 8;

/** Used for all commands that fit. No two of them run at the same time. */
const sharedCommand = new BatchedCommand(64);

/** The first chunk of the queue that has ended last, so that short transactions need no new one. */
let spareChunk: Uint8Array | null = null;

export class CommandQueue {
  /** The number of commands that were added. */
  count = 0;
  /** The arguments of the command that `shift` has returned last. */
  args = sharedCommand;
  private firstChunk: Uint8Array | null = null;
  private readonly chunks: { readonly bytes: Uint8Array; start: number; end: number }[] = [];

  push(spec: CommandSpec, { buffer, argc, starts, ends, commandStart, commandEnd }: ReceivedCommand): void {
    const size = HEADER_BYTES + argc * BYTES_PER_ARGUMENT + commandEnd - commandStart;
    let chunk = this.chunks.at(-1);
    if (chunk === undefined || chunk.end + size > chunk.bytes.length) {
      this.chunks.push((chunk = { bytes: this.allocate(size), start: 0, end: 0 }));
    }
    const words = wordsOf(chunk.bytes)!;
    const shift = chunk.end + size - commandEnd;
    words.setInt32(chunk.end, spec.id);
    words.setInt32(chunk.end + 4, argc);
    words.setInt32(chunk.end + 8, commandEnd + shift);
    for (let i = 0, at = chunk.end + HEADER_BYTES; i < argc; i++, at += BYTES_PER_ARGUMENT) {
      words.setInt32(at, starts[i] + shift);
      words.setInt32(at + 4, ends[i] + shift);
    }
    chunk.end = copyBytes(buffer, commandStart, commandEnd, chunk.bytes, commandStart + shift);
    this.count++;
  }

  private allocate(size: number): Uint8Array {
    if (this.count > 0 || size > CHUNK_BYTES_MIN) {
      const usualSize = Math.min(CHUNK_BYTES_MAX, CHUNK_BYTES_MIN * 2 ** this.chunks.length);
      return widen(Buffer.allocUnsafe(Math.max(size, usualSize)));
    }
    this.firstChunk = spareChunk ?? widen(Buffer.allocUnsafe(CHUNK_BYTES_MIN));
    spareChunk = null;
    return this.firstChunk;
  }

  /** Removes the first command and returns it; null if there is none. Then the bytes of all earlier ones are invalid. */
  shift(): CommandSpec | null {
    if (this.chunks.length === 0) {
      sharedCommand.buffer = EMPTY_BUFFER;
      spareChunk = this.firstChunk ?? spareChunk;
      this.firstChunk = null;
      return null;
    }
    const chunk = this.chunks[0];
    const spec = this.read(chunk.bytes, chunk.start);
    chunk.start = this.args.commandEnd;
    if (chunk.start === chunk.end) this.chunks.shift();
    return spec;
  }

  /** Whether any command passes the test. Not while a command from `shift` runs. */
  some(test: (spec: CommandSpec, args: ReceivedCommand) => boolean): boolean {
    for (const { bytes, end, start } of this.chunks)
      for (let at = start; at < end; at = this.args.commandEnd) if (test(this.read(bytes, at), this.args)) return true;
    return false;
  }

  /** Points `args` at the command that is stored there. */
  private read(bytes: Uint8Array, start: number): CommandSpec {
    const words = wordsOf(bytes)!;
    const argc = words.getInt32(start + 4);
    const args = (this.args = argc <= sharedCommand.starts.length ? sharedCommand : new BatchedCommand(argc));
    let at = start + HEADER_BYTES;
    for (let i = 0; i < argc; i++, at += BYTES_PER_ARGUMENT) {
      args.starts[i] = words.getInt32(at);
      args.ends[i] = words.getInt32(at + 4);
    }
    args.buffer = bytes;
    args.argc = argc;
    args.commandStart = at;
    args.commandEnd = words.getInt32(start + 8);
    return commands.all[words.getInt32(start)];
  }
}
