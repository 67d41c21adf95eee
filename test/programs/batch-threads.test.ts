/**
 * The background threads of cache-server have the policy SCHED_BATCH, and nothing else is changed.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { openAddon } from '../../src/base';
import { ourTarget, ServerProcess } from '../drill/server-process';

const [OTHER, BATCH, IDLE] = [0, 3, 5];
const SERVER = ourTarget('dist/bin/cache-server.js');

/** Field 41 of a thread's stat. */
function policyOf(pid: number, thread: number): number {
  return Number(readFileSync(`/proc/${pid}/task/${thread}/stat`, 'latin1').split(') ')[1].split(' ')[38]);
}

async function policiesOf(transport: string, prefix: string[] = []): Promise<{ main: number; others: number[] }> {
  const server = await ServerProcess.start(
    { ...SERVER, command: [...prefix, ...SERVER.command] },
    { save: '', transport },
  );
  onTestFinished(() => server.end());
  const { pid } = server;
  const others = readdirSync(`/proc/${pid}/task`)
    .map(Number)
    .filter((thread) => thread !== pid);
  return { main: policyOf(pid, pid), others: [...new Set(others.map((thread) => policyOf(pid, thread)))] };
}

describe.runIf(process.platform === 'linux')('the threads of cache-server', () => {
  test('are batch threads, except the main one', async () => {
    expect(await policiesOf('native', ['env', '-u', 'INVOCATION_ID'])).toEqual({ main: OTHER, others: [BATCH] });
  });

  test('are unchanged without the addons', async () => {
    expect(await policiesOf('node')).toEqual({ main: OTHER, others: [OTHER] });
  });

  test('keep a policy that the operator has chosen', async () => {
    // A whole process with this policy would not start on a busy machine. So only one thread gets it, before the server runs.
    const script = `import { execFileSync } from 'node:child_process';
      import { readdirSync } from 'node:fs';
      const threads = readdirSync('/proc/self/task').map(Number).filter((thread) => thread !== process.pid);
      execFileSync('chrt', ['--idle', '--pid', '0', String(Math.min(...threads))]);`;
    const preload = `NODE_OPTIONS=--import=data:text/javascript;base64,${btoa(script)}`;
    const { main, others } = await policiesOf('native', ['env', '-u', 'INVOCATION_ID', preload]);
    expect([main, new Set(others)]).toEqual([OTHER, new Set([BATCH, IDLE])]);
  });

  test('the addon refuses other processes and other values', async () => {
    const { makeBatch } = openAddon<{ makeBatch: (thread?: unknown) => number }>('threads');
    const other = spawn('sleep', ['60']);
    onTestFinished(() => void other.kill());
    await once(other, 'spawn');
    for (const value of [other.pid, 0, -1, 2 ** 32, NaN, '1', undefined]) expect(makeBatch(value)).toBeLessThan(0);
    expect(policyOf(other.pid!, other.pid!)).toBe(OTHER);
  });
});
