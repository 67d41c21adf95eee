/**
 * Follows the guides to separate daemons, backups and upgrades on three machines, with the commands as they are printed.
 * SLOTCACHE_UPGRADE_FROM may name the tarball of an earlier version: then the cluster begins with that one.
 */
import { rmSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { realTimers } from '../../../src/base';
import { Client } from '../../../src/net';
import { Zones } from '../../harness/zones';
import { hasMachines, Machine } from './machine';
import { blocksOf, textOf } from './pages';
import { emptyProject, install, pack } from './project';

const GUIDES = ['guides/separate-daemons', 'guides/backups', 'reference/backups', 'guides/upgrades']
  .map((name) => textOf(`docs/${name}.md`))
  .join('\n');
const NAMES = ['a', 'b', 'c'];
const [, PASSWORD] = /^PASSWORD=(.*)/m.exec(GUIDES)!;
const EARLIER = process.env['SLOTCACHE_UPGRADE_FROM'];
/** A cluster of an earlier version does not form by itself. */
const DROP_NEW_SETTINGS = "sed -i -E '/^(groups?|replicas|announce-host|zone) /d' /etc/slotcache/*.conf";
const FORM_BY_HAND = `slotcache groups create 1
for machine in a b c; do slotcache groups add 1 $machine:7001 --zone $machine; done
slotcache slots spread 1`;
const BACKUP = '/var/backups/slotcache/group-1.rdb';
/** The manual of 0.2.0 restores in this way, so scripts of users may still do so. */
const START_FROM_FILE = [
  `slotcache failover pause 1
for machine in a b c; do scp ${BACKUP} $machine:/var/lib/slotcache/restore.rdb; done`,
  `# on each machine
systemctl stop cache-server@7001
cd /var/lib/slotcache
mv cache-server-7001 former
install -d -m 750 -o slotcache -g slotcache cache-server-7001
install -m 640 -o slotcache -g slotcache restore.rdb cache-server-7001/dump.rdb`,
  `# on each machine
systemctl start cache-server@7001
until redis-cli -p 7001 PING | grep -q PONG; do sleep 1; done`,
  'slotcache groups failover 1 --force\nslotcache failover resume 1',
];

function section(title: string): string[] {
  return blocksOf(
    GUIDES.split('\n## ').find((text) => text.startsWith(title))!,
    'sh',
  );
}

test.skipIf(!hasMachines)(
  'a cluster is set up, backed up, upgraded, restored, and gets the data of a Redis',
  async () => {
    const project = emptyProject();
    const tarball = await pack(project);
    await install(project, EARLIER ?? tarball);
    const zones = Zones.make(NAMES.length);
    const machines = NAMES.map((name, i) => new Machine(name, project, zones.all[i].enter));
    onTestFinished(async ({ task }) => {
      await Promise.all(machines.map((machine) => machine.stop()));
      zones.dispose();
      if (task.result?.state === 'fail') console.log(`The logs are in ${project}`);
      else rmSync(project, { recursive: true });
    });
    const [a, , c] = machines;
    const hosts = [...NAMES.map((name, i) => `${zones.all[i].host} ${name}`), `${zones.all[2].host} old`];
    for (const machine of machines) await machine.run(`echo '${hosts.join('\n')}' >/etc/hosts`);
    const untried = new Set(blocksOf(GUIDES, 'sh'));
    const follow = async (blocks: readonly string[]): Promise<void> => {
      for (const block of blocks) {
        for (const machine of block.startsWith('# on each machine') ? machines : [a])
          await machine.run(`receive_files\n${block}`);
        untried.delete(block);
      }
    };
    const expectEverywhere = async (greeting: string): Promise<void> => {
      for (const machine of machines) {
        await machine.run(
          'until redis-cli -p 7001 INFO | grep -qE "slotcache_duty:serve|master_link_status:up"; do sleep 1; done',
        );
        expect(await machine.run('redis-cli -p 7001 GET greeting')).toBe(greeting);
        expect(await machine.run('redis-cli -p 6380 SET probe 1')).toBe('OK');
      }
    };

    await follow(section('Install'));
    if (EARLIER) for (const machine of machines) await machine.run(DROP_NEW_SETTINGS);
    await follow(section('Start with systemd'));
    if (EARLIER) await a.run(FORM_BY_HAND);
    await follow(section('Connect'));
    await expectEverywhere('hello');
    const asApplication = 'REDISCLI_AUTH=$APPLICATION_PASSWORD redis-cli -p 6380';
    expect(await a.run(`${asApplication} CONFIG GET '*pass*'`)).not.toContain(PASSWORD);
    expect(await a.run(`${asApplication} CONFIG SET server-password wrong`)).toMatch(/^NOPERM/);
    await follow(section('Back up'));

    await install(project, tarball);
    const [configs, servers, proxies] = section('A cluster');
    await writeDuring(zones.all[1].host, () => follow([configs, servers]));
    await follow([proxies]);
    expect(await a.run('slotcache status --wide')).toMatch(/^level-waits-for +-$/m);
    await follow(section('Dump and restore'));

    for (const way of [section('Restore the files'), START_FROM_FILE]) {
      await a.run('redis-cli -p 6380 SET greeting mistake');
      await expectEverywhere('mistake');
      await follow(way);
      await expectEverywhere('hello');
    }

    await c.run(
      'redis-server --requirepass $PASSWORD --daemonize yes\nuntil redis-cli SET greeting moved; do sleep 1; done',
    );
    await a.run(`redis-cli -h old --rdb ${BACKUP}`);
    await follow(section('Restore the files'));
    await expectEverywhere('moved');
    expect([...untried]).toEqual([]);
  },
);

/** Counts through a proxy during an operation. No write may fail, be lost, or run twice. */
async function writeDuring(host: string, operation: () => Promise<void>): Promise<void> {
  const client = await Client.connect({ host, port: 6380 }, realTimers);
  await client.command('AUTH', PASSWORD);
  const replies: Promise<unknown>[] = [];
  const timer = setInterval(() => replies.push(client.command('INCR', 'counter').catch(String)), 5);
  await operation().finally(() => clearInterval(timer));
  expect((await Promise.all(replies)).find((reply, i) => reply !== i + 1)).toBeUndefined();
  expect(replies.length).toBeGreaterThan(100);
  await client.close();
}
