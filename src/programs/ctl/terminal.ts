import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { decodeText, UNKNOWN_CHARACTER } from '../../base';
import { EXIT, Failure } from './failure';
import { readUserFile } from './platform/spec-file';

const PASSWORD_BYTES_MAX = 65_536;

/** Where text goes: `out` takes the replies, `err` everything else. */
export interface Terminal {
  readonly out: (text: string) => void;
  readonly err: (text: string) => void;
  /** Replaces what the screen shows; missing if the output is not a terminal. */
  readonly redraw?: (text: string) => void;
  /** Asks for a line; missing if the input is not a terminal. */
  readonly question?: (text: string) => Promise<string>;
  /** Reads a line without showing it. */
  readonly password?: (prompt: string) => Promise<string>;
  /** Standard input and output for bytes. Each is missing if it is a terminal, which would change them. */
  readonly pipes?: {
    readonly read?: () => AsyncIterable<Uint8Array>;
    readonly write?: (pieces: AsyncIterable<Uint8Array>) => Promise<void>;
  };
}

export function processTerminal(): Terminal {
  let piped: string[] | undefined;
  const nextPiped = async (): Promise<string> => {
    piped ??= readPasswords('-');
    return piped.shift() ?? '';
  };
  return {
    out: (text) => void process.stdout.write(text),
    err: (text) => void process.stderr.write(text),
    password: process.stdin.isTTY ? password : nextPiped,
    ...(process.stdin.isTTY && { question }),
    ...(process.stdout.isTTY && { redraw }),
    pipes: {
      ...(!process.stdin.isTTY && { read: () => process.stdin }),
      ...(!process.stdout.isTTY && { write: (pieces) => pipeline(pieces, process.stdout, { end: false }) }),
    },
  };
}

/** Only as many lines are written as the screen has, because the first ones matter most. */
function redraw(text: string): void {
  const lines = text.split('\n').slice(0, (process.stdout.rows || Infinity) - 1);
  process.stdout.cursorTo(0, 0);
  process.stdout.clearScreenDown();
  process.stdout.write(`${lines.join('\n')}\n`);
}

async function question(text: string): Promise<string> {
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  const ended = new Promise<string>((resolve) => lines.once('close', () => resolve('')));
  const answer = await Promise.race([lines.question(text).catch(() => ''), ended]);
  lines.close();
  return answer;
}

/** On a terminal, readline handles the keys, and its echo is discarded. */
async function password(prompt: string): Promise<string> {
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: process.stdin, output, terminal: true });
  process.stderr.write(prompt);
  const { value = '' } = (await lines[Symbol.asyncIterator]().next()) as { value?: string };
  lines.close();
  process.stderr.write('\n');
  return value;
}

/** Returns the lines of a file, or of standard input for `-`. Blanks are part of a password. */
export function readPasswords(path: string): string[] {
  const text = decodeText(readUserFile(path, PASSWORD_BYTES_MAX));
  if (text.includes(UNKNOWN_CHARACTER))
    throw new Failure(
      EXIT.usage,
      'the password is neither UTF-8 nor UTF-16 with a byte-order mark: save its file as UTF-8',
    );
  return text.split(/\r\n?|\n/);
}
