/**
 * The drill `upgrade` for `slotcache node`: three machines of an older version are upgraded by the guide, under writes.
 *
 * Each machine has its own copy of the package, which is replaced in place as npm does it. So the new command line meets the old
 * daemons, and those run for a while without their files. Half of the clients use the direct name, and the others a proxy.
 */
import { readFileSync } from 'node:fs';
import { cp, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { Redis, type RedisOptions } from 'ioredis';
import { Folder } from '../../harness/folder';
import { withMachines, type Machine } from '../../harness/machines';
import { skipped, type Report } from '../../harness/report';
import { insist } from '../../harness/until';
import { expectUpgraded, prepareUpgrade, USUAL_CHOICES, type Choices, type Installation } from '../upgraded';
import { underWrites } from '../writer';

/** What the operator has set before the upgrade. The second one has chosen the defaults of 0.5.0, and must keep them. */
export const MACHINE_UPGRADES: Readonly<Record<string, Choices>> = {
  machines: USUAL_CHOICES,
  'machines-chosen': { 'write-quorum': '0', 'value-compression': 'no' },
};

/** Other tests, which may run at the same time, have the usual addresses. */
const PLACES = [1, 2, 3].map((i) => ({ host: `127.0.74.${i}`, enter: [] }));

/** `older` and `newer` are built checkouts. */
export async function drillMachinesUpgrade(older: string, newer: string, variant: string): Promise<Report> {
  if (process.platform !== 'linux') return skipped('it reads /proc');
  const choices = MACHINE_UPGRADES[variant];
  const folder = new Folder();
  const packageOf = (host: string): string => folder.at(`package-${host}`);
  const play = async (machines: Machine[]): Promise<Report> => {
    const installation = await installationOf(machines);
    await prepareUpgrade(installation, choices, folder.at('before.dump'));
    const [formerBytes] = await roomsOf(machines[0]);
    return underWrites(installation, async (writer) => {
      for (const [i, machine] of machines.entries()) {
        await writer.step(`machine ${i + 1}`, async () => {
          await install(newer, packageOf(machine.host));
          await restart(machine);
          if (i === 0) await expectFormerRoom(machine, formerBytes);
        });
      }
      await insist('all members have more room', async () => Math.min(...(await roomsOf(machines[0]))) > formerBytes);
      await expectUpgraded(installation, writer, choices);
    });
  };
  for (const { host } of PLACES) await install(older, packageOf(host));
  const report = await withMachines(folder.path, play, [], PLACES, (host) => join(packageOf(host), 'dist/bin')).catch(
    (error: Error): Report => ({ figures: 'not completed', failures: [error.stack ?? error.message] }),
  );
  if (report.failures.length > 0)
    return { ...report, figures: `${report.figures}\n  data and logs are kept in ${folder.path}` };
  folder.dispose();
  return report;
}

/** It does not block, because the pauses of the writer are measured in this process. */
async function install(checkout: string, target: string): Promise<void> {
  await rm(target, { recursive: true, force: true });
  for (const name of ['dist', 'native', 'package.json'])
    await cp(join(checkout, name), join(target, name), { recursive: true });
  await symlink(join(checkout, 'node_modules'), join(target, 'node_modules'));
}

async function restart(machine: Machine): Promise<void> {
  await insist(`${machine.host} may stop`, () => machine.slotcache('machines', 'ok-to-stop').then(() => true));
  await machine.stop(0);
  machine.start();
  await machine.untilHealthy();
}

/** The `maxmemory` of each data node, with that of the master first. */
async function roomsOf(machine: Machine): Promise<number[]> {
  const rows: { role: string; 'max-bytes': number }[] = JSON.parse(await machine.slotcache('nodes', 'list', '--json'));
  return rows.toSorted((a, b) => a.role.localeCompare(b.role)).map((row) => row['max-bytes']);
}

/** An upgraded master must take no more data than the older members can hold. */
async function expectFormerRoom(machine: Machine, formerBytes: number): Promise<void> {
  const rows: { id: string; role: string }[] = JSON.parse(await machine.slotcache('nodes', 'list', '--json'));
  const { id, role } = rows.find((row) => row.id.startsWith(`${machine.host}:`))!;
  if (role !== 'master') await insist(`${id} is master`, () => machine.slotcache('groups', 'switch', '1', '--to', id));
  await machine.untilHealthy();
  await insist('the master has the former room', async () => (await roomsOf(machine))[0] === formerBytes);
}

async function installationOf(machines: readonly Machine[]): Promise<Installation> {
  const slotcache = (...words: string[]): Promise<string> => machines[0].slotcache(...words);
  const ways: Omit<RedisOptions, 'replyMapping'>[] = [];
  for (const flags of [['--direct'], []])
    ways.push(JSON.parse(await slotcache('url', '--sentinel', '--json', ...flags)));
  let clients = 0;
  return {
    slotcache,
    // A lost connection counts only if a command fails by it.
    client: async () => new Redis(ways[clients++ % ways.length]).on('error', () => {}),
    signal(host, signal) {
      const { pids } = machines.find((machine) => machine.host === host)!;
      process.kill(
        pids.find((pid) => readFileSync(`/proc/${pid}/cmdline`, 'latin1').includes('cache-server'))!,
        signal,
      );
    },
  };
}
