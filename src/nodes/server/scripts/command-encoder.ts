/**
 * CommandEncoder: writes the arguments of `redis.call` as a command, in the form in which the parser leaves one. So
 * handlers and the journal need no second way to read arguments.
 */
import { buffers, INT64_TEXT_MAX, integerLength, widen, writeInteger, writeString } from '../../../base';
import { endLine } from '../../../commands';
import { charge, MemoryError, numberText, type LuaValue } from '../../../lua';
import { BatchedCommand, doubleText, HEAD_BYTES_MAX, replyTypes, writeHead } from '../../../resp';

const { ARRAY, BULK } = replyTypes;

/** A longer command gets a buffer of its own. */
const KEPT_BYTES = 64 * 1024;
/** A script can pass one long string many times, at no cost to its own memory. */
const COMMAND_BYTES_MAX = 512 * 1024 * 1024;

export class CommandEncoder {
  command = new BatchedCommand(64);
  private readonly kept = widen(Buffer.allocUnsafeSlow(KEPT_BYTES));

  /** Returns an error reply, or null if `command` is ready. Replaces fractions in `args` by their texts. */
  encode(args: LuaValue[]): string | null {
    if (args.length === 0) return 'ERR Please specify at least one argument for this redis lib call';
    let bytes = (args.length + 1) * (HEAD_BYTES_MAX + INT64_TEXT_MAX + 2);
    for (let i = 0; i < args.length; i++) {
      let word = args[i];
      if (typeof word === 'number' && !isPlainInteger(word)) word = args[i] = argumentText(word);
      if (typeof word === 'string') bytes += word.length;
      else if (typeof word !== 'number') return 'ERR Lua redis lib command arguments must be strings or integers';
    }
    if (bytes > COMMAND_BYTES_MAX) throw new MemoryError();
    if (args.length > this.command.starts.length) this.command = new BatchedCommand(2 * args.length);
    this.write(args as (string | number)[], bytes <= KEPT_BYTES ? this.kept : buffers.take(bytes));
    return null;
  }

  /** Must be called when the command is no longer needed. */
  release(): void {
    if (this.command.buffer === this.kept) return;
    buffers.release(this.command.buffer);
    this.command.buffer = this.kept;
  }

  private write(words: readonly (string | number)[], buffer: Uint8Array): void {
    const { command } = this;
    if (command.buffer !== buffer) {
      this.release();
      command.buffer = buffer;
    }
    let at = writeHead(buffer, 0, ARRAY, words.length);
    for (let i = 0; i < words.length; i++) {
      const word = words[i];
      const length = typeof word === 'string' ? word.length : integerLength(word);
      if (buffer !== this.kept) charge(length);
      command.starts[i] = at = writeHead(buffer, at, BULK, length);
      command.ends[i] = at + length;
      at = endLine(buffer, typeof word === 'string' ? writeString(word, buffer, at) : writeInteger(buffer, at, word));
    }
    command.argc = words.length;
    command.commandEnd = at;
    charge(at);
  }
}

function isPlainInteger(value: number): boolean {
  return Number.isSafeInteger(value) && !Object.is(value, -0);
}

function argumentText(value: number): string {
  if (value === 0) return '0';
  return Number.isNaN(value) ? numberText(value) : doubleText(value);
}
