import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { decodeText } from '../../base';
import { EXIT, Failure } from './failure';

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
  return {
    out: (text) => void process.stdout.write(text),
    err: (text) => void process.stderr.write(text),
    password: process.stdin.isTTY ? password : passwordReader(pipedInput),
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

/** The input stays open for a further password, but does not keep the process alive. A file has no `unref`. */
async function* pipedInput(): AsyncIterable<Uint8Array> {
  process.stdin.ref?.();
  try {
    if (process.stdin.readable) yield* process.stdin.iterator({ destroyOnReturn: false });
  } finally {
    process.stdin.unref?.();
  }
}

export function passwordFrom(input: AsyncIterable<Uint8Array>): Promise<string> {
  return passwordReader(() => input)();
}

/** Each call reads the next line of a file or a pipe, in UTF-8 or UTF-16. It does not wait for the end of a pipe. */
export function passwordReader(rest: () => AsyncIterable<Uint8Array>): () => Promise<string> {
  let bytes = Buffer.alloc(0);
  let count = 0;
  const lines = (): string[] => decodeText(bytes).split('\n');
  return async () => {
    count++;
    for await (const chunk of lines().length > count ? [] : rest()) {
      bytes = Buffer.concat([bytes, chunk]);
      if (lines().length > count) break;
      if (bytes.length > PASSWORD_BYTES_MAX) throw new Failure(EXIT.usage, 'the password is too long');
    }
    const [line] = (lines()[count - 1] ?? '').split('\r', 1);
    if (line.includes('\0') || line.includes('\uFFFD'))
      throw new Failure(EXIT.usage, 'the password is neither UTF-8 nor UTF-16: save its file as UTF-8');
    return line;
  };
}
