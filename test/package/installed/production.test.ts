/**
 * `slotcache node`, as the installed package runs it. The first test follows the guide to production on four machines,
 * with the commands as they are printed.
 */
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFailed, onTestFinished, test } from 'vitest';
import { CacheError, realTimers } from '../../../src/base';
import { Client } from '../../../src/net';
import { Zones } from '../../harness/zones';
import { hasMachines, Machine } from './machine';
import { blocksOf, textOf } from './pages';
import { emptyProject, install, pack } from './project';

const GUIDE = ['production', 'settings', 'machines', 'recovery']
  .map((name) => textOf(`docs/guides/${name}.md`))
  .join('\n');
const NAMES = ['a', 'b', 'c', 'd'];
const UNTIL_HEALTHY = 'until slotcache check; do sleep 1; done';
const KEY_COUNT = 2000;
const GUIDE_MS_MAX = 1_200_000;

const project = emptyProject();
let hasFailed = false;
beforeAll(async () => install(project, await pack(project)));
afterAll(() => (hasFailed ? console.log(`The logs are in ${project}`) : rmSync(project, { recursive: true })));

function section(title: string): string[] {
  return blocksOf(
    GUIDE.split('\n## ').find((text) => text.startsWith(title))!,
    'sh',
  );
}

/** The members of each group, as the names of their machines. */
async function placesOf(machine: Machine): Promise<string[]> {
  const { groups } = JSON.parse(await machine.run('slotcache view')) as { groups: { members: { host: string }[] }[] };
  return groups.map(({ members }) => String(members.map(({ host }) => host).sort()));
}

test.skipIf(!hasMachines)('the guide to production', { timeout: GUIDE_MS_MAX }, async () => {
  const zones = Zones.make(NAMES.length);
  const hosts = NAMES.map((name, i) => `${zones.all[i].host} ${name}`).join('\n');
  const machines = new Map<string, Machine>();
  const boot = async (name: string): Promise<Machine> => {
    await machines.get(name)?.stop();
    const machine = new Machine(name, project, zones.all[NAMES.indexOf(name)].enter);
    machines.set(name, machine);
    // As on Debian, a machine's own name is a loopback address.
    await machine.run(`echo '${hosts}' | sed 's/.* ${name}$/127.0.1.1 ${name}/' >/etc/hosts`);
    return machine;
  };
  onTestFailed(() => void (hasFailed = true));
  onTestFinished(async () => {
    await Promise.all([...machines.values()].map((machine) => machine.stop()));
    zones.dispose();
  });
  const untried = new Set(blocksOf(GUIDE, 'sh'));
  const follow = async (blocks: readonly string[], everywhere = [...machines.keys()]): Promise<void> => {
    for (const block of blocks) {
      const place = /^# on (.*)/.exec(block)![1];
      for (const name of place === 'each machine' ? everywhere : [place])
        await machines.get(name)!.run(`receive_files\n${block}`);
      untried.delete(block);
    }
  };
  const a = await boot('a');
  for (const name of ['b', 'c']) await boot(name);
  const redis = (words: string): Promise<string> => a.run(`redis-cli --no-auth-warning -u "$URL" ${words}`);
  const setUpAgain = async (name: string): Promise<void> => {
    await boot(name);
    await a.run(`scp /etc/slotcache.secret ${name}:/etc/slotcache.secret`);
    await follow([section('Set up')[1]], [name]);
  };

  await follow(section('Set up'));
  expect(await placesOf(a)).toEqual(['a,b,c']);
  await redis('SET greeting hello');
  expect(await redis("CONFIG GET '*pass*' '*auth*'")).not.toMatch(/[0-9a-f]{32}/);
  expect(await redis('CONFIG SET server-password wrong')).toMatch(/^NOPERM/);
  expect(await a.run('redis-cli -h b -p 7001 PING 2>&1 || true')).not.toMatch(/PONG|NOAUTH/);
  await a.run(`seq ${KEY_COUNT} | sed 's/.*/SET key:& &/' | redis-cli --no-auth-warning -u "$URL" >/dev/null`);
  const expectAllKeys = async (): Promise<void> => {
    expect(await a.run(`redis-cli --no-auth-warning -u "$URL" --scan --pattern 'key:*' | sort -u | wc -l`)).toBe(
      String(KEY_COUNT),
    );
    expect(await redis('GET greeting')).toBe('hello');
  };

  // The machine of a master is lost, with its disk.
  await a.run(
    'slotcache groups | grep -q "c:7001 master" || until slotcache groups switch 1 --to c:7001; do sleep 1; done',
  );
  // Until a replica follows the new master, the group would wait for that one.
  await a.run(
    `until printf 'SET probe 0\\nWAIT 2 1000\\n' | redis-cli --no-auth-warning -u "$URL" | grep -qx 2; do sleep 0.2; done\n${UNTIL_HEALTHY}`,
  );
  await machines.get('c')!.stop();
  machines.delete('c');
  await a.run('until redis-cli --no-auth-warning -u "$URL" SET probe 1 | grep -q OK; do sleep 1; done');
  await setUpAgain('c');
  await a.run(UNTIL_HEALTHY);
  await expectAllKeys();

  const writer = new Writer(
    zones.all.slice(0, 3).map(({ host }) => host),
    new URL(await a.run('echo $URL')).password,
  );
  onTestFinished(() => writer.stop());
  await follow([...section('Change a setting'), ...section('Flags')]);
  expect(await redis('CONFIG GET maxmemory-policy')).toContain('allkeys-s3fifo');
  await a.run(UNTIL_HEALTHY);
  await follow(section('Back up'));
  await a.run(`until test -d /mnt/backups/cache/dumps; do sleep 1; done\n${UNTIL_HEALTHY}`);
  await follow(section('Add groups'));
  expect(await placesOf(a)).toEqual(['a,b,c', 'a,b,c']);
  await boot('d');
  await follow(section('Add a machine'));
  // Its name leads to a loopback address there, so it is known by its address.
  const hasMoved = (places: string): boolean => places.split(',').length === 3 && places.includes(zones.all[3].host);
  await expect
    .poll(async () => (await placesOf(a)).filter(hasMoved), { timeout: 90_000, interval: 1000 })
    .toHaveLength(1);
  await a.run(UNTIL_HEALTHY);

  const [replace, endFormer] = section('Change the secret');
  const former = await a.run('cat /var/lib/slotcache/password');
  // A file arrives when its machine takes it.
  const receiving = Promise.all(
    ['b', 'c', 'd'].map((name) =>
      machines
        .get(name)!
        .run('until test -d /project/sent/$(hostname)/etc; do sleep 0.2; done; sleep 0.5; receive_files'),
    ),
  );
  await Promise.all([follow([replace]), receiving]);
  const configServer = 'redis-cli -h b -p 6390 --tls --cacert /var/lib/slotcache/authorities.pem';
  await a.run(`until REDISCLI_AUTH=${former} ${configServer} PING 2>&1 | grep -q WRONGPASS; do sleep 1; done`);
  await a.run(UNTIL_HEALTHY);
  await follow(section('Upgrade'));
  await writer.stop();
  expect(writer.faults).toEqual([]);
  expect(writer.count).toBeGreaterThan(100);

  await follow([endFormer]);
  expect(await redis('PING 2>&1')).toContain('WRONGPASS');
  await follow(section('Stop and start'));
  await a.run(`URL=$(slotcache url)\n${UNTIL_HEALTHY}`);
  await expectAllKeys();
  expect(await redis('GET counter')).toBe(String(writer.count));

  await a.run('slotcache backups create /tmp/dump\nslotcache backups restore --flush /tmp/dump');
  await expectAllKeys();

  const [takeOut, takeBack] = section('Take a machine out');
  await follow([takeOut]);
  await a.run(`${UNTIL_HEALTHY}\ntest $(slotcache configs | grep -cw c) = 0`);
  expect(await placesOf(a)).toEqual([1, 2].map(() => `${zones.all[3].host},a,b`));
  await Promise.all(['b', 'd'].map(boot));
  await a.run("until slotcache status 2>&1 | grep 'machines recover'; do sleep 1; done");
  await follow(section('If most machines'));
  await expectAllKeys();
  await setUpAgain('b');
  // The recovered cluster knows the idle machine only after that one has found it.
  await a.run("until slotcache machines | grep -q '^c '; do sleep 1; done");
  await follow([takeBack]);
  await a.run(`${UNTIL_HEALTHY}\nslotcache backups restore --flush /root/rescue.dump`);
  await expectAllKeys();
  expect([...untried]).toEqual([]);
});

test.skipIf(!hasMachines)(
  'bad input changes nothing, a crash is attested, and a spare machine takes over',
  async () => {
    const machine = new Machine('trial', project);
    onTestFailed(() => void (hasFailed = true));
    onTestFinished(() => machine.stop());
    await machine.run(`
    npm install --global ./slotcache-*.tgz
    cd "$(mktemp -d)"
    openssl rand -hex 32 >secret
    openssl rand -hex 32 >other
    PEERS='--peers 127.0.0.1,127.0.0.2,127.0.0.3'
    start() { slotcache node $PEERS --secret-file secret --host 127.0.0.$1 --dir $1 --replace-after 3 >>/project/trial-$1.log 2>&1 & echo $! >$1.pid; }
    pids() { for folder; do sed -n 's/.*"pid": //p' $folder/node.json | tr -d ,; done; }
    start 1; start 2; start 3
    URL=$(slotcache --node-dir 1 url)
    redis-cli -u $URL SET greeting hello
    ${UNTIL_HEALTHY}
    for i in 1 2 3; do until grep -q "Ready: .*127.0.0.$i:6380" /project/trial-$i.log; do sleep 0.2; done; done`);

    const refusal = (flags: string): Promise<string> => machine.run(`slotcache node ${flags} && exit 1\ntest ! -e 5`);
    // In a container, slotcache does not take the login of a node outside it.
    expect(await machine.run('! unshare -n slotcache status --timeout 1')).not.toContain('127.0.0.2');
    const fourth = '--host 127.0.0.4 --dir 5';
    expect(await refusal(`$PEERS --secret-file other ${fourth}`)).toContain('127.0.0.1 has another secret');
    expect(await machine.run('cat /project/trial-*.log')).not.toContain(
      new URL(await machine.run('echo $URL')).password,
    );
    expect(await refusal('$PEERS --secret-file secret --host 127.0.0.1 --dir 5')).toMatch(
      /port 6389 is in use by .*slotcache node/,
    );
    expect(await refusal('$PEERS --secret-file secret --host 127.0.0.4 --dir 1')).toContain(
      'belongs to the machine 127.0.0.1',
    );

    // The daemons outlive their supervisor, and are adopted.
    const master = /127\.0\.0\.(\d):7001 master/.exec(await machine.run('slotcache groups'))![1];
    const pidOfMaster = `pids ${master}/nodes/group-1`;
    const pid = await machine.run(pidOfMaster);
    await machine.run(`kill -9 $(cat ${master}.pid); wait $(cat ${master}.pid) || true; start ${master}
    until test $(grep -c Ready /project/trial-${master}.log) = 2; do sleep 0.2; done`);
    expect(await machine.run(pidOfMaster)).toBe(pid);
    await machine.run(
      `${UNTIL_HEALTHY}\nkill -9 ${pid}\nwhile slotcache groups | grep -q ".${master}:7001 master"; do sleep 0.2; done\n${UNTIL_HEALTHY}`,
    );
    expect(JSON.parse(await machine.run('slotcache failover reports 1 --json'))).toMatchObject([
      { attested: 'yes', outcome: 'promoted' },
    ]);

    await machine.run(`mkdir 4; mount -t tmpfs -o size=20m tmpfs 4; start 4; kill -9 $(cat 2.pid) $(pids 2/nodes/*)
    until slotcache configs | grep -q 127.0.0.4; do sleep 1; done
    ${UNTIL_HEALTHY}`);
    expect(await placesOf(machine)).toEqual(['127.0.0.1,127.0.0.3,127.0.0.4']);

    // A damaged replica is reported with its own error, and the remedy works as it is printed.
    const found = await machine.run(`kill -STOP $(pids 4/nodes/group-1)
    for file in 4/nodes/group-1/appendonlydir/*.rdb; do printf damaged! | dd of=$file bs=1 seek=20 conv=notrunc; done
    kill -9 $(pids 4/nodes/group-1)
    until slotcache status | grep -B1 'rm -r' | grep -A1 '[.]rdb'; do sleep 1; done`);
    await machine.run(`${/'(rm -r .*?)'/.exec(found)![1]}\n${UNTIL_HEALTHY}`);

    // Adopted daemons get new flags, here for TLS alone. A new secret must still reach that proxy.
    const overTls = await machine.run(`
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=cache -keyout key.pem -out cert.pem 2>&1
    kill -9 $(cat 4.pid); wait $(cat 4.pid) || true
    until slotcache status | grep unsupervised; do sleep 1; done
    PEERS="$PEERS --proxy port 0 --proxy tls-port 6381 --proxy tls-cert-file $PWD/cert.pem --proxy tls-key-file $PWD/key.pem --proxy workers 2"
    start 4
    until FORMER=$(slotcache --node-dir 4 url | grep ^rediss); do sleep 1; done
    cp other secret
    until grep 'accepts only one secret' /project/trial-4.log; do sleep 1; done
    ${UNTIL_HEALTHY}
    redis-cli -h 127.0.0.4 -p 6380 PING || true
    for url in $FORMER $(slotcache --node-dir 4 url); do redis-cli --no-auth-warning --cacert cert.pem -u $url GET greeting; done`);
    expect(overTls).toMatch(/Connection refused\nhello\nhello$/);

    expect(await machine.run('! slotcache settings set maxmemory 10')).toContain('would not fit');
    await machine.run(`rm secret
    until slotcache machines ok-to-stop 127.0.0.1 2>&1 | grep 'could not start again'; do sleep 1; done
    cp other secret`);

    // A disk is reported before it is full, and its master stops when it is.
    await machine.run(`until slotcache groups switch 1 --to 127.0.0.4:7001; do sleep 1; done
    head -c 19000000 /dev/zero >4/ballast
    until slotcache status | grep disk-low; do sleep 1; done
    head -c 9000000 /dev/zero >>4/ballast || true
    until slotcache groups | grep '4:7001 replica'; do redis-cli -u $URL SET filler $(openssl rand -hex 9000) || true; sleep 1; done
    kill $(cat 4.pid); wait $(cat 4.pid)`);
  },
);

/** Counts through the proxies. A proxy that stops runs no command that it leaves unanswered, so that one is sent again. */
class Writer {
  count = 0;
  readonly faults: string[] = [];
  private isStopping = false;
  private readonly ended: Promise<void>;

  constructor(
    private readonly hosts: readonly string[],
    private readonly password: string,
  ) {
    this.ended = this.write();
  }

  stop(): Promise<void> {
    this.isStopping = true;
    return this.ended;
  }

  private async write(): Promise<void> {
    for (let turn = 0; !this.isStopping; turn++) {
      const client = await Client.connect({ host: this.hosts[turn % this.hosts.length], port: 6380 }, realTimers).catch(
        () => null,
      );
      try {
        await client?.command('AUTH', this.password);
        while (client !== null && !this.isStopping) {
          const reply = await client.command('INCR', 'counter');
          if (reply !== this.count + 1) this.faults.push(`${String(reply)} after ${this.count}`);
          this.count = Number(reply);
          await sleep(10);
        }
      } catch (error) {
        if (error instanceof CacheError && error.code === 'REPLY') this.faults.push(error.message);
      }
      await client?.close();
      await sleep(10);
    }
  }
}
