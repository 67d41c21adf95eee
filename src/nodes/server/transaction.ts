/**
 * Transaction: the commands that one client queued since MULTI.
 *
 * EXEC passes each command to the same `Dispatch.perform` that runs all commands. The checks of Dispatch
 * (command, arity, permission, authentication, memory) are made when a command is queued. If one is refused, the
 * transaction has *failed*, and EXEC refuses all of it. Within EXEC only a handler can fail, and the remaining
 * commands still run: there is no rollback, as in Redis.
 *
 * The bytes of the queue count as input of the client: together with the query buffer they must stay within
 * client-query-buffer-limit (see Session.queue).
 */
import { copyBytes, EMPTY_BUFFER, widen, wordsOf } from '../../base';
import { commands, FLAG_DENYOOM, type CommandSpec } from '../../commands';
import { BatchedCommand, type ReceivedCommand } from '../../resp';

/** What a queued command counts in addition to its bytes, so that the limit also bounds the work of EXEC. */
const COMMAND_OVERHEAD_BYTES = 256;

/** By id: commands that run at once and are not queued. */
const RUNS_AT_ONCE = among('DISCARD', 'EXEC', 'MULTI', 'QUIT', 'RESET', 'WATCH');

/** By id: commands that are accepted when memory is short, because they end a transaction. */
const ENDS_TRANSACTION = among('DISCARD', 'EXEC', 'QUIT', 'RESET');

export class Transaction {
  readonly queue = new CommandQueue();
  /** Memory of the queue. */
  memoryBytes = 0;
  /** What the queued writes are thought to add to the data. Only a node with quotas counts it. */
  growthBytes = 0;
  /** The flags (FLAG_…) of all queued commands together. */
  flags = 0;
  /** The flags that each of them has. */
  commonFlags = -1;
  /** A command was refused, so EXEC will run none. */
  isFailed = false;
  /** Where the reply to EXEC begins in the output of the session. */
  replyStart = 0;

  get count(): number {
    return this.queue.count;
  }

  /** Whether this command is queued until EXEC. */
  queues(spec: CommandSpec): boolean {
    return !RUNS_AT_ONCE[spec.id];
  }

  /** Whether this command must be refused when memory is short. */
  needsMemory(spec: CommandSpec): boolean {
    return !ENDS_TRANSACTION[spec.id] || (spec.name === 'EXEC' && (this.flags & FLAG_DENYOOM) !== 0);
  }

  /** Appends a copy of a command. */
  add(spec: CommandSpec, args: ReceivedCommand, flags = spec.flags): void {
    this.queue.push(spec, args);
    this.flags |= flags;
    this.commonFlags &= flags;
    this.memoryBytes += args.commandEnd - args.commandStart + args.argc * BYTES_PER_ARGUMENT + COMMAND_OVERHEAD_BYTES;
  }
}

function among(...names: string[]): readonly boolean[] {
  return commands.all.map(({ name }) => names.includes(name));
}

/** Each chunk has twice the size of the one before it, within these limits. A longer command gets its own. */
const CHUNK_BYTES_MIN = 512;
const CHUNK_BYTES_MAX = 1024 * 1024;
const HEADER_BYTES = 12;
const BYTES_PER_ARGUMENT = 8;

/** Used for all commands that fit. No two of them run at the same time. */
const sharedCommand = new BatchedCommand(64);

/** The first chunk of the queue that has ended last, so that short transactions need no new one. */
let spareChunk: Uint8Array | null = null;

/**
 * Copies of commands, outside the V8 heap. On a replica, one transaction holds all writes of a script,
 * and these can be millions.
 *
 * A command is stored as 32-bit numbers (its id, the number of its arguments, its end, and the start and end of each
 * argument), followed by its message. So reading it needs neither the parser nor a search for its name.
 */
class CommandQueue {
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
