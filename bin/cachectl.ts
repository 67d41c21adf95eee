#!/usr/bin/env node
/**
 * cachectl: the command line of the control plane. It sends each command to the first config server of a list
 * that can answer. A change is applied once, even if it has to be sent several times.
 */
import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { runProgram } from '../src/ctl/program';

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

const exitCode = await runProgram(process.argv.slice(2), {
  out: (text) => void process.stdout.write(text),
  err: (text) => void process.stderr.write(text),
  password,
  ...(process.stdin.isTTY && { question }),
});
// Abandoned connection attempts would keep the process alive until the operating system gives them up too.
process.stdout.write('', () => process.exit(exitCode));
