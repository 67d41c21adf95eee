/**
 * Runs programs of Prometheus for one test.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';
import { freePort } from '../../harness/ports';

/** Resolves with its URL once it answers at `readyPath`. */
export async function serve(
  program: string,
  readyPath: string,
  args: readonly string[],
  port?: number,
): Promise<string> {
  const address = `127.0.0.1:${port ?? freePort()}`;
  const child = spawn(program, [`--web.listen-address=${address}`, ...args], { stdio: 'ignore' });
  const ended = once(child, 'exit');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await ended;
  });
  const url = `http://${address}`;
  await expect.poll(async () => (await fetch(url + readyPath)).status, { timeout: 60_000 }).toBe(200);
  return url;
}
