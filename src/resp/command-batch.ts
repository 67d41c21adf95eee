/**
 * A batch: several commands of a pipeline, parsed in one call.
 *
 * Most pipelined commands are simple: an array of some words of up to 9,999 bytes, complete in the chunk. Parsing
 * many of them in one tight loop costs half as much as calling `next()` for each, because `next()` must handle every
 * other case too. With a batch, the server can also prefetch the data of all its commands before it runs the first one.
 */
import { EMPTY_BUFFER, type Bytes } from '../base';
import { afterShortLine, SHORT_LINE_BYTES_MAX, shortLength } from './line';

/** Most words that a command in a batch can have. */
export const BATCHED_WORDS_MAX = 32;

/** One command. Argument i is `buffer[starts[i], ends[i])`, the whole message is `buffer[commandStart, commandEnd)`. */
export interface ReceivedCommand {
  readonly buffer: Uint8Array;
  readonly argc: number;
  readonly starts: Int32Array;
  readonly ends: Int32Array;
  readonly commandStart: number;
  readonly commandEnd: number;
}

export class BatchedCommand implements ReceivedCommand {
  buffer: Uint8Array = EMPTY_BUFFER;
  argc = 0;
  readonly starts: Int32Array;
  readonly ends: Int32Array;
  commandStart = 0;
  commandEnd = 0;

  constructor(words = BATCHED_WORDS_MAX) {
    this.starts = new Int32Array(words);
    this.ends = new Int32Array(words);
  }

  /**
   * A copy of the command in its own memory, for callers that keep it; the message begins at byte 0. `replaced`
   * maps argument numbers to other words. Those words are appended after the message, whose bytes stay unchanged.
   */
  static copyOf(command: ReceivedCommand, replaced?: ReadonlyMap<number, Uint8Array>): BatchedCommand {
    const { buffer, argc, commandStart, commandEnd } = command;
    const copy = new BatchedCommand(argc);
    const message = buffer.subarray(commandStart, commandEnd);
    copy.buffer = replaced === undefined ? Buffer.from(message) : Buffer.concat([message, ...replaced.values()]);
    copy.argc = argc;
    copy.commandEnd = commandEnd - commandStart;
    for (let i = 0; i < argc; i++) {
      copy.starts[i] = command.starts[i] - commandStart;
      copy.ends[i] = command.ends[i] - commandStart;
    }
    let at = copy.commandEnd;
    for (const [i, word] of replaced ?? []) {
      copy.starts[i] = at;
      at += word.length;
      copy.ends[i] = at;
    }
    return copy;
  }
}

/** An array that `CommandParser.nextBatch` fills. */
export type CommandBatch = readonly BatchedCommand[];

export function makeBatch(size: number): CommandBatch {
  return Array.from({ length: size }, () => new BatchedCommand());
}

/**
 * Guesses the first argument after the name, if a simple command begins at `start`. Only for prefetching: the bytes are
 * not validated, but the result is always within `[start, end)`. Returns false if there is no guess.
 */
export function findFirstArgument(buffer: Uint8Array, start: number, end: number, into: Bytes): boolean {
  let at = start;
  // The lines of the array, the name and the argument.
  for (let line = 0; at + SHORT_LINE_BYTES_MAX <= end; line++) {
    const length = shortLength(buffer, at);
    if (length < 0) return false;
    at = afterShortLine(at, length);
    if (line === 1) at += length + 2;
    if (line === 2) return into.set(buffer, at, Math.min(at + length, end)).length === length;
  }
  return false;
}
