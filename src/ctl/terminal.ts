import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';

/** Where text goes: `out` takes the replies, `err` everything else. */
export interface Terminal {
  readonly out: (text: string) => void;
  readonly err: (text: string) => void;
  /** Asks for a line; missing if the input is not a terminal. */
  readonly question?: (text: string) => Promise<string>;
  /** Reads a line without showing it. */
  readonly password?: (prompt: string) => Promise<string>;
}

export function processTerminal(): Terminal {
  return {
    out: (text) => void process.stdout.write(text),
    err: (text) => void process.stderr.write(text),
    password,
    ...(process.stdin.isTTY && { question }),
  };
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
  const isTTY = Boolean(process.stdin.isTTY);
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: process.stdin, output, terminal: isTTY });
  if (isTTY) process.stderr.write(prompt);
  const { value = '' } = (await lines[Symbol.asyncIterator]().next()) as { value?: string };
  lines.close();
  if (isTTY) process.stderr.write('\n');
  return value;
}
