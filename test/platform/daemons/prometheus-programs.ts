/**
 * Runs programs of Prometheus for one test.
 */
import { expect, onTestFinished } from 'vitest';
import { Child } from '../../harness/child';
import { freePort } from '../../harness/ports';

/** Resolves with its URL once it answers at `readyPath`. */
export async function serve(
  program: string,
  readyPath: string,
  args: readonly string[],
  port?: number,
): Promise<string> {
  const address = `127.0.0.1:${port ?? freePort()}`;
  const child = new Child([program, `--web.listen-address=${address}`, ...args]);
  onTestFinished(() => child.end());
  const url = `http://${address}`;
  await expect.poll(async () => (await fetch(url + readyPath)).status, { timeout: 60_000 }).toBe(200);
  return url;
}
