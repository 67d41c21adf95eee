/** The setup of the guide to production with gigabytes of data: a machine reboots, one crashes, and a group is added. */
import { mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { HOUR_MS, MINUTE_MS, realTimers, sum } from '../../src/base';
import type { Client } from '../../src/net';
import { logIn } from '../../src/operations';
import { Child } from '../../test/harness/child';
import { insist, sleep } from '../../test/harness/until';
import { BenchError, failureOf, scratchDirectory } from '../processes';
import { CACHE_SERVER } from '../programs';
import { circumstances, figure, row, type Options, type Report } from '../table';
import { below, fill, noise, writeDuring, type Command } from './writer';

const HOSTS = ['127.0.72.1', '127.0.72.2', '127.0.72.3'];
const VALUE_BYTES = 1000;
const VALUE = noise(VALUE_BYTES);

export async function benchMachines(options: Options): Promise<Report> {
  const keys = options.quick ? 400_000 : 4_000_000;
  const awayMs = (options.quick ? 0.5 : 5) * MINUTE_MS;
  const directory = mkdtempSync(join(scratchDirectory(), 'machines-'));
  writeFileSync(join(directory, 'secret'), noise(64), { mode: 0o600 });
  const machines = HOSTS.map((host) => new Machine(directory, host));
  const crashAll = (): void => machines.forEach((machine) => machine.crash());
  process.prependOnceListener('exit', crashAll);
  try {
    for (const machine of machines) machine.start();
    await machines[0].untilHealthy();
    const client = await machines[0].connect();
    await fill(client, keys, (i) => [setOf(i)]);
    await client.close();
    const steps = {
      reboot: () => loseMaster(machines, keys, `after ${awayMs / MINUTE_MS} minutes`, (lost) => lost.stop(awayMs)),
      crash: () => loseMaster(machines, keys, 'after kill -9', (lost) => lost.crash()),
      dump: () => dump(machines[0], keys),
      move: () => addGroup(machines[0], keys),
    };
    const rows: string[][] = [];
    for (const [name, step] of Object.entries(steps)) {
      if (options.only?.includes(name) === false) continue;
      const results = await step();
      console.error(results.map(([title, result]) => `${title}: ${result}`).join('\n'));
      rows.push(...results);
    }
    return {
      name: 'machines',
      title: 'Three machines of `slotcache node`',
      method: [
        `${figure(keys)} values of ${figure(VALUE_BYTES)} bytes, with TLS and the append-only file. All three machines share these cores and one disk. A client writes 2 MB/s while the master's machine is lost, and 1 MB/s otherwise. No write may fail.`,
        'A return lasts from the start of the machine until `cachectl check` passes.',
        ...(await circumstances([CACHE_SERVER], options)),
      ],
      columns: ['case', 'result', 'must', 'aim', ''],
      rows,
    };
  } finally {
    crashAll();
  }
}

function setOf(i: number): Command {
  return ['SET', `key:${i}`, VALUE];
}

async function underWrites(machine: Machine, keys: number, rate: number, work: () => Promise<unknown>) {
  const client = await machine.connect();
  const written = await writeDuring(client, rate, () => setOf(below(keys)), work);
  if ((await client.command('DBSIZE')) !== keys) throw new BenchError('the number of keys has changed');
  await client.close();
  return written;
}

async function loseMaster(machines: Machine[], keys: number, title: string, lose: (lost: Machine) => unknown) {
  await machines[0].untilHealthy();
  const nodes = JSON.parse(await machines[0].cachectl('nodes', 'list', '--json')) as { id: string; role: string }[];
  const lost = machines.find(({ host }) => nodes.some(({ id, role }) => role === 'master' && id.startsWith(host)))!;
  const other = machines.find((machine) => machine !== lost)!;
  const syncsBefore = sum(machines, (machine) => machine.fullSyncs);
  let startMs = 0;
  const { longestWaitMs } = await underWrites(other, keys, 2000, async () => {
    await sleep(1000);
    await lose(lost);
    await sleep(3000);
    startMs = performance.now();
    lost.start();
    await other.untilHealthy();
  });
  return [
    row(`return ${title}, s`, (performance.now() - startMs) / 1000, null),
    row('… full synchronisations', sum(machines, (machine) => machine.fullSyncs) - syncsBefore, { must: 0, aim: 0 }),
    row('… longest wait of a write, ms', longestWaitMs, null),
  ];
}

async function dump(machine: Machine, keys: number): Promise<string[][]> {
  const file = join(scratchDirectory(), 'dump');
  const { seconds } = await underWrites(machine, keys, 1000, () => machine.cachectl('dump', file));
  rmSync(file);
  return [row('cachectl dump, s', seconds, null)];
}

async function addGroup(machine: Machine, keys: number): Promise<string[][]> {
  const move = await underWrites(machine, keys, 1000, () => machine.cachectl('shape', '--groups', '2'));
  return [
    row('cachectl shape --groups 2, MB/s', (keys * VALUE_BYTES) / 2e6 / move.seconds, { must: 15, aim: 50 }),
    row('… writes a second', move.perSecond, null),
    row('… longest wait of a write, ms', move.longestWaitMs, null),
  ];
}

class Machine {
  private readonly dir: string;
  private child!: Child;

  constructor(
    private readonly parent: string,
    readonly host: string,
  ) {
    this.dir = join(parent, host);
  }

  start(): void {
    const flags = ['--peers', HOSTS.join(), '--host', this.host, '--dir', this.dir, '--memory-limit', '13gb'];
    const secret = ['--secret-file', join(this.parent, 'secret')];
    this.child = new Child([process.execPath, resolve('dist/bin/slotcache.js'), 'node', ...flags, ...secret]);
  }

  async stop(forMs: number): Promise<void> {
    await this.child.end('SIGTERM');
    await sleep(forMs);
  }

  /** The daemons outlive their supervisor, so they are found by their working directories. */
  crash(): void {
    void this.child.kill();
    for (const pid of readdirSync('/proc').map(Number).filter(Boolean)) {
      try {
        if (readlinkSync(`/proc/${pid}/cwd`).startsWith(this.dir)) process.kill(pid, 'SIGKILL');
      } catch {
        // The process has ended, or belongs to another user.
      }
    }
  }

  get fullSyncs(): number {
    const folder = join(this.dir, 'nodes', 'group-1');
    const logs = readdirSync(folder).filter((name) => name.endsWith('.log'));
    if (logs.length === 0) throw new BenchError(`${folder} has no log`);
    return sum(logs, (name) => readFileSync(join(folder, name), 'utf8').split('Full resync from master').length - 1);
  }

  async cachectl(...words: string[]): Promise<string> {
    const run = new Child([process.execPath, resolve('dist/bin/cachectl.js'), '--node-dir', this.dir, ...words]);
    if ((await run.ended).code !== 0) throw failureOf('cachectl', run);
    return run.stdout;
  }

  async untilHealthy(): Promise<void> {
    await insist('the cluster is healthy', () => sleep(1000).then(() => this.cachectl('check')), HOUR_MS / 4);
  }

  async connect(): Promise<Client> {
    const { hostname, password, port, username } = new URL((await this.cachectl('url')).trim());
    return logIn(realTimers, { host: hostname, port: Number(port), username, password: decodeURIComponent(password) });
  }
}
