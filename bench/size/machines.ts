/** The setup of the guide to production with gigabytes of data: a machine reboots, one crashes, a group is added, and all restart. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { MINUTE_MS, sum } from '../../src/base';
import { withMachines, type Machine } from '../../test/harness/machines';
import { sleep } from '../../test/harness/until';
import { BenchError, scratchDirectory } from '../processes';
import { CACHE_SERVER } from '../programs';
import { circumstances, figure, row, type Options, type Report } from '../table';
import { below, fill, noise, writeDuring, type Command } from './writer';

const VALUE_BYTES = 1000;
const VALUE = noise(VALUE_BYTES);

export async function benchMachines(options: Options): Promise<Report> {
  const keys = options.quick ? 400_000 : 4_000_000;
  const awayMs = (options.quick ? 0.5 : 5) * MINUTE_MS;
  return withMachines(
    scratchDirectory(),
    async (machines) => {
      const client = await machines[0].connect();
      await fill(client, keys, (i) => [setOf(i)]);
      await client.close();
      const steps = {
        reboot: () => loseMaster(machines, keys, `after ${awayMs / MINUTE_MS} minutes`, (lost) => lost.stop(awayMs)),
        crash: () => loseMaster(machines, keys, 'after kill -9', (lost) => lost.crash()),
        dump: () => dump(machines[0], keys),
        move: () => addGroup(machines[0], keys),
        restart: () => restartAll(machines, keys),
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
          'A return lasts from the start of the machine until `slotcache check` passes.',
          ...(await circumstances([CACHE_SERVER], options)),
        ],
        columns: ['case', 'result', 'must', 'aim', ''],
        rows,
      };
    },
    ['--memory-limit', '13gb'],
  );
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

async function restartAll(machines: Machine[], keys: number): Promise<string[][]> {
  const syncsBefore = sum(machines, (machine) => machine.fullSyncs);
  await Promise.all(machines.map((machine) => machine.stop(0)));
  const startMs = Date.now();
  for (const machine of machines) machine.start();
  await machines[0].untilHealthy();
  const healthyMs = Date.now();
  await underWrites(machines[0], keys, 1000, () => sleep(1000));
  const loads = machines.flatMap(({ dataLogs }) =>
    dataLogs.map((log) => /.*DB loaded from append only file: (\S+)/s.exec(log)),
  );
  const loadSeconds = Math.max(...loads.map((match) => Number(match?.[1] ?? 0)));
  return [
    row('all stop and start: the longest load, s', loadSeconds, null),
    row('… until healthy, without that, s', (healthyMs - startMs) / 1000 - loadSeconds, { must: 15, aim: 5 }),
    row('… full synchronisations', sum(machines, (machine) => machine.fullSyncs) - syncsBefore, { must: 0, aim: 0 }),
  ];
}

async function dump(machine: Machine, keys: number): Promise<string[][]> {
  const file = join(scratchDirectory(), 'dump');
  const { seconds } = await underWrites(machine, keys, 1000, () => machine.cachectl('backups', 'create', file));
  rmSync(file);
  return [row('slotcache backups create, s', seconds, null)];
}

async function addGroup(machine: Machine, keys: number): Promise<string[][]> {
  const move = await underWrites(machine, keys, 1000, () => machine.cachectl('shape', '--groups', '2'));
  return [
    row('slotcache shape --groups 2, MB/s', (keys * VALUE_BYTES) / 2e6 / move.seconds, { must: 15, aim: 50 }),
    row('… writes a second', move.perSecond, null),
    row('… longest wait of a write, ms', move.longestWaitMs, null),
  ];
}
