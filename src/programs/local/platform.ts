/**
 * `slotcache --platform`: cache-admin, six simulated hosts in three zones, and a first cluster on them. Ctrl-C stops
 * everything and removes the data.
 */
import { runProgram } from '../ctl/program';
import { trimForGood } from '../daemon/idle-memory';
import type { Options } from './options';
import { PROGRAMS } from './processes';
import { SimulatedPlatform } from './simulated-platform';

const ADMIN_PORT = 6399;

export async function runPlatform({ configs, groups, replicas, shift }: Options): Promise<void> {
  const platform = new SimulatedPlatform({
    programs: PROGRAMS,
    network: '127.0.1',
    hostsPerZone: Math.max(2, Math.ceil(replicas / 3) + 1),
    port: ADMIN_PORT + shift,
    adminArgs: ['--scrape-interval-ms', '2000'],
    hostMemory: `${Math.max(4, Math.ceil((groups * (replicas + 1)) / 4))}gb`,
  });
  let isStopping = false;
  const stop = (exitCode: number): void => {
    isStopping = true;
    void platform.stop().then(() => process.exit(exitCode));
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => stop(0));
  process.stdout.on('error', () => stop(0));
  const print = (text: string): void => void (isStopping || process.stdout.write(text.replace(/^(?=.)/gm, '  ')));
  const cachectl = async (...words: string[]): Promise<void> => {
    print('\n');
    const exitCode = await runProgram(['--admin', platform.url, '--token', platform.token, ...words], {
      out: print,
      err: print,
    });
    if (exitCode !== 0) throw new Error('The platform did not start.');
  };
  try {
    await platform.start();
    await cachectl('hosts');
    const plan = await platform.call('POST /plans/create', { name: 'demo', drills: true, groups, replicas, configs });
    await cachectl('tasks', 'run', plan.id);
    await cachectl('clusters', 'show', 'demo');
    const [url] = await platform.call('GET /clusters/{cluster}/urls', { cluster: 'demo' });
    print(`
redis-cli --no-auth-warning -u ${url} SET greeting hello

The console: ${platform.url} (name: admin, password: ${platform.password})

In another terminal:
export CACHECTL_ADMIN=${platform.url} CACHECTL_TOKEN=${platform.token}
npx slotcache clusters set demo --groups ${groups + 1}
npx slotcache drills run demo server-kill
npx slotcache clusters move demo demo-server-1

Logs: ${platform.directory}. Ctrl-C stops everything.
`);
    trimForGood();
  } catch (error) {
    if (isStopping) return;
    console.error((error as Error).message);
    stop(1);
  }
}
