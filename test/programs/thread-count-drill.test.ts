import { readdirSync, readFileSync } from 'node:fs';
import { afterEach, beforeAll, expect, test, vi } from 'vitest';
import { nodeFlags } from '../../src/programs/daemon/node-flags';
import { build, Daemon, endAll } from '../harness/daemon';
import { freePort } from '../harness/ports';

beforeAll(build);
afterEach(() => vi.unstubAllEnvs() && endAll());

async function threadsOf(nodeOptions: string, program: string): Promise<number> {
  vi.stubEnv('NODE_OPTIONS', nodeOptions);
  const port = freePort();
  const daemon = new Daemon(`dist/bin/${program}.js`, ['--save', '', '-'], undefined, `port ${port}`);
  await daemon.says(new RegExp(`port=${port}, PID: ${daemon.pid},`));
  expect(daemon.stderr).toBe('');
  expect(readFileSync(`/proc/${daemon.pid}/cmdline`, 'utf8')).not.toContain('pool');
  return readdirSync(`/proc/${daemon.pid}/task`).length;
}

const [flag] = nodeFlags();

test.skipIf(process.platform !== 'linux' || flag === undefined)(
  'a daemon that is started directly fits its threads, and keeps its pid, arguments and input',
  async () => {
    const fitting = await threadsOf(flag, 'cache-server');
    expect(await threadsOf('', 'cache-server')).toBe(fitting);
    expect(await threadsOf('--v8-pool-size=4', 'cache-server')).toBeGreaterThan(fitting);
  },
);
