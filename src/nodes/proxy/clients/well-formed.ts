/**
 * Checks whether a command may be passed on as the bytes that arrived.
 *
 * Our parser, like Redis', counts bytes and does not check the CR LF behind an argument. A stricter server would
 * close the connection, which all clients share. So the proxy checks first, which takes about 5 ns for a SET, and
 * encodes sloppy commands again.
 */
import { copyBytes, CR, DOLLAR, LF } from '../../../base';
import { endLine, type CommandArguments } from '../../../commands';
import { BatchedCommand, headLength, replyTypes, writeHead } from '../../../resp';

export function isWellFormed(args: CommandArguments): boolean {
  const { buffer, starts, ends, argc } = args;
  for (let i = 0; i < argc; i++) {
    const end = ends[i];
    if (buffer[starts[i] - 1] !== LF || buffer[end] !== CR || buffer[end + 1] !== LF) return false;
  }
  // The line before the length of the first argument has the number of arguments.
  let at = starts[0];
  while (buffer[at] !== DOLLAR) at--;
  return buffer[at - 1] === LF;
}

/** Returns the command in correct encoding. @param replacementAt gives other words for some positions */
export function reencode(args: CommandArguments, replacementAt?: (at: number) => Uint8Array | null): Uint8Array {
  const { argc, buffer, ends, starts } = args;
  let bytes = headLength(argc);
  for (let i = 0; i < argc; i++) {
    const length = replacementAt?.(i)?.length ?? ends[i] - starts[i];
    bytes += headLength(length) + length + 2;
  }
  const message = Buffer.allocUnsafe(bytes);
  let at = writeHead(message, 0, replyTypes.ARRAY, argc);
  for (let i = 0; i < argc; i++) {
    const word = replacementAt?.(i);
    const start = word ? 0 : starts[i];
    const end = word ? word.length : ends[i];
    at = writeHead(message, at, DOLLAR, end - start);
    at = endLine(message, copyBytes(word ?? buffer, start, end, message, at));
  }
  return message;
}

/** Returns a command, in its own memory, that consists of the words at these positions. */
export function commandOf(args: CommandArguments, positions: Int32Array): BatchedCommand {
  const command = new BatchedCommand(positions.length);
  const { ends, starts } = command;
  command.argc = positions.length;
  command.buffer = args.buffer;
  for (let i = 0; i < positions.length; i++) {
    starts[i] = args.starts[positions[i]];
    ends[i] = args.ends[positions[i]];
  }
  command.buffer = reencode(command);
  command.commandEnd = headLength(positions.length);
  for (let i = 0; i < positions.length; i++) {
    const length = ends[i] - starts[i];
    starts[i] = command.commandEnd + headLength(length);
    ends[i] = starts[i] + length;
    command.commandEnd = ends[i] + 2;
  }
  return command;
}
