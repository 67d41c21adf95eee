/**
 * Helpers for the tests of this module: feeding a parser in pieces, listing the commands it finds, and
 * a real redis-server.
 */
import { spawnSync } from 'node:child_process';
import { connect, type Socket } from 'node:net';
import { COMMAND, CommandParser, defaultProtocolLimits, type ProtocolLimits } from '../../src/resp';

export interface Found {
  /** Arguments of each command, one character per byte. */
  commands: string[][];
  /** The last result of the parser. */
  answer: number;
  errorText: string;
}

/** Feeds `stream`, split at `cuts`, and lists the commands. Each chunk is overwritten as soon as it may be reused. */
export function parseCommands(
  stream: Uint8Array,
  cuts: readonly number[] = [],
  parser: CommandParser = new CommandParser(defaultProtocolLimits()),
): Found {
  const found: Found = { commands: [], answer: 0, errorText: '' };
  for (const chunk of cut(stream, cuts)) {
    parser.feed(chunk, 1, chunk.length - 1);
    for (found.answer = parser.next(); found.answer === COMMAND; found.answer = parser.next()) {
      found.commands.push(argumentsOf(parser));
    }
    chunk.fill(0x2a);
  }
  found.errorText = parser.errorText;
  return found;
}

export function argumentsOf(parser: CommandParser): string[] {
  const buffer = Buffer.from(parser.buffer);
  return Array.from({ length: parser.argc }, (_, i) => buffer.toString('latin1', parser.starts[i], parser.ends[i]));
}

/** The pieces between the cuts, each in its own memory, with one unrelated byte before and after it. */
export function cut(stream: Uint8Array, cuts: readonly number[]): Buffer[] {
  const places = [...new Set([0, ...cuts.map((place) => place % (stream.length + 1)), stream.length])];
  places.sort((a, b) => a - b);
  return places.slice(1).map((end, i) => {
    return Buffer.concat([Buffer.from('*'), stream.subarray(places[i], end), Buffer.from('$')]);
  });
}

export function everyPlace(stream: Uint8Array): number[] {
  return Array.from({ length: stream.length }, (_, i) => i);
}

export function limitsWith(changes: Partial<ProtocolLimits>): ProtocolLimits {
  return { ...defaultProtocolLimits(), ...changes };
}

export const hasRedis = spawnSync('redis-server', ['--version']).status === 0;

/**
 * Sends `bytes` and returns all replies until the server closes the connection, which it does after an
 * error and after QUIT.
 */
export function ask(port: number, bytes: Uint8Array): Promise<string> {
  return new Promise((resolve) => {
    const socket: Socket = connect(port, '127.0.0.1');
    let said = '';
    socket.on('data', (chunk) => (said += chunk.toString('latin1')));
    socket.on('error', () => {});
    socket.on('close', () => resolve(said));
    socket.write(bytes);
  });
}
