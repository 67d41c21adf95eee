/**
 * Checks whether a command may be passed on as the bytes that arrived.
 *
 * Our parser, like Redis', counts bytes and does not check the CR LF behind an argument. A stricter server would
 * close the connection, which all clients share. So the proxy checks first, which takes about 5 ns for a SET, and
 * encodes sloppy commands again.
 */
import type { CommandArguments } from '../../commands';
import { encodeCommand } from '../../resp';

const CR = 13;
const LF = 10;
const DOLLAR = 36;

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

/** Returns the command in correct encoding. */
export function reencode(args: CommandArguments): Uint8Array {
  return encodeCommand(argumentsOf(args));
}

/** Returns views of the arguments, not copies. */
export function argumentsOf({ buffer, starts, ends, argc }: CommandArguments): Uint8Array[] {
  return Array.from({ length: argc }, (_, i) => buffer.subarray(starts[i], ends[i]));
}
