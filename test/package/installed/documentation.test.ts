/**
 * The commands and programs of README.md and docs/ run as they are printed, with the installed package.
 *
 * A page with `sh` blocks needs a row in TOURS. Add it to a tour whose daemons it can use, because a new cluster takes
 * many seconds.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import manifest from '../../../package.json';
import { ROOT } from '../../harness/daemon';
import { hasMachines, Machine } from './machine';
import { blocksOf, inlineCode, PAGES, textOf } from './pages';
import { emptyProject, install, pack, run } from './project';

interface Step {
  readonly page: string;
  /** Commands that provide what the page expects its reader to have. */
  readonly before?: string;
  /** The last line that the commands of the page must print. */
  readonly lastLine: RegExp;
  /** Commands that must succeed afterwards, each on its own. */
  readonly after?: readonly string[];
}

const INSTALL = `npm install --global ./slotcache-${manifest.version}.tgz\ncd "$(mktemp -d)"`;
const CONFIG_SERVERS = '--config-servers 127.0.0.1:639{1,2,3,4}';
/** One group of separate daemons, in which a config server is then replaced. */
const SEPARATE_DAEMONS = `${INSTALL}
mkdir 1 2 3 4 proxy
printf 'daemonize yes\\nlogfile log\\npidfile pid\\n' >daemon.conf
for id in 1 2 3; do
  cache-config daemon.conf --id $id --port 639$id --dir $id --groups 1 --replicas 1 --peers 1@127.0.0.1:16391 2@127.0.0.1:16392 3@127.0.0.1:16393
done
${startGroup(1, '7001 7002')}
cache-proxy daemon.conf --dir proxy ${CONFIG_SERVERS}
until redis-cli -p 6380 SET greeting hello | grep -q OK; do sleep 1; done
export CACHECTL_SERVERS=127.0.0.1:6391,127.0.0.1:6392,127.0.0.1:6393
cache-config daemon.conf --id 4 --port 6394 --dir 4 --join yes
slotcache configs add 4 127.0.0.1:16394 127.0.0.1:6394
slotcache configs remove 3
ls {1,7001,proxy}/{log,pid}`;
const INLINE_VERBS = inlineCode(/^(cachectl|slotcache) (?!node|run|stop|upload|--)/);
/** These have placeholders, or need a cluster in a special state. So they are only compared with the help. */
const NOT_RUNNABLE =
  / [A-Z]{4}| \/var\/| (create|set|restore|recover|trace|--flush)$|^\w+ (url|backups(?! create)|machines \w|clusters [bs]|(common|settings) unset|databases \w|dualwrite (?!show))/;

/** The pages of a tour run one after the other, in one shell on a new machine. */
const TOURS: Readonly<Record<string, readonly Step[]>> = {
  'the first steps': [
    { page: 'README.md', lastLine: /^OK$/ },
    {
      page: 'docs/start.md',
      // On an overloaded machine, the failover may take longer than the proxy holds the read.
      lastLine: /^hello$|^CLUSTERDOWN/,
      after: [
        'until redis-cli -p 6380 GET greeting | grep hello; do sleep 1; done',
        'test $(redis-cli -p 7006 DBSIZE) = 3331',
      ],
    },
  ],
  'one server': [
    { page: 'docs/guides/one-server.md', before: INSTALL, lastLine: /^hello$/ },
    { page: 'docs/guides/one-url.md', lastLine: /^stopped: redis$/ },
    { page: 'docs/guides/memory.md', lastLine: /^compressed +\d+ B/ },
    { page: 'docs/guides/monitoring.md', lastLine: /^200$/ },
    { page: 'docs/guides/security.md', lastLine: /^PONG$/ },
  ],
  'a cluster': [
    {
      page: 'docs/guides/moving-in.md',
      before: `${SEPARATE_DAEMONS}\nredis-cli -p 6380 FLUSHALL\ncache-server --daemonize yes --save ""\nredis-cli SET moved yes`,
      lastLine: /^The way back/,
    },
    { page: 'docs/guides/applications.md', lastLine: /^job$/ },
    {
      page: 'docs/guides/scaling.md',
      before: startGroup(2, '7003 7004'),
      lastLine: /^done: groups 1/,
      after: [
        'for port in 7003 7004; do redis-cli -p $port SHUTDOWN; done',
        'slotcache strays list',
        'slotcache strays move',
        'test $(redis-cli -p 6380 GET moved) = yes',
      ],
    },
    { page: 'docs/reference/cachectl.md', lastLine: /--help/, after: INLINE_VERBS.map(unattended) },
  ],
  'the platform': [
    { page: 'docs/guides/platform/README.md', before: INSTALL, lastLine: /^OK$/ },
    { page: 'docs/guides/platform/clusters.md', lastLine: /^3 +slotcache/ },
    { page: 'docs/guides/platform/hosts.md', lastLine: /^c2 / },
    { page: 'docs/guides/platform/addresses.md', lastLine: /orders-balancer-2/ },
    { page: 'docs/guides/platform/access.md', lastLine: /reports +read/ },
    { page: 'docs/guides/platform/keys.md', lastLine: /\d+ %$/ },
    { page: 'docs/guides/platform/health.md', lastLine: /^Report \w+ is stored/ },
    { page: 'docs/guides/platform/alerts.md', lastLine: /^done$/ },
    { page: 'docs/guides/platform/backups.md', lastLine: /^saved .* in orders.backup$/ },
    { page: 'docs/guides/platform/recovery.md', lastLine: /this admin$/ },
    { page: 'docs/guides/platform/drills.md', lastLine: /^target/ },
    { page: 'docs/guides/platform/tls.md', lastLine: /^OK$/ },
    { page: 'docs/reference/http-api.md', lastLine: /"name":"orders"/ },
  ],
};

const RUN_ELSEWHERE = [
  // production.test.ts and separate-daemons.test.ts follow these on several machines.
  'docs/guides/production.md',
  'docs/guides/settings.md',
  'docs/guides/machines.md',
  'docs/guides/recovery.md',
  'docs/guides/separate-daemons.md',
  'docs/guides/backups.md',
  'docs/reference/backups.md',
  'docs/guides/upgrades.md',
  // .ci/release installs Kubernetes and starts its drill, which plays the operations of the guide.
  'CONTRIBUTING.md',
  'docs/guides/kubernetes.md',
];

const project = emptyProject();

beforeAll(async () =>
  install(
    project,
    await pack(project),
    `redis@${manifest.devDependencies.redis}`,
    `ioredis@${manifest.devDependencies.ioredis}`,
  ),
);
afterAll(() => rmSync(project, { recursive: true }));

test('no block of commands is left out', () => {
  const withCommands = PAGES.filter((page) => blocksOf(textOf(page), 'sh').length > 0);
  const toured = Object.values(TOURS).flatMap((steps) => steps.map(({ page }) => page));
  expect(withCommands.sort()).toEqual([...toured, ...RUN_ELSEWHERE].sort());
  expect(INLINE_VERBS.length).toBeGreaterThan(10);
  const unmarked = PAGES.flatMap((page) => blocksOf(textOf(page), ''));
  expect(unmarked.filter((block) => /^(npx|cache|redis-)/m.test(block))).toEqual([]);
});

test.each(PAGES.flatMap((page) => blocksOf(textOf(page), 'ts').map((code) => [page, code])))(
  'a program of %s',
  async (_, code) => {
    writeFileSync(join(project, 'program.mjs'), code);
    await expect(run(project, 'node', 'program.mjs')).resolves.toBe('');
  },
);

// These programs run for minutes or hours.
test.each(inlineCode(/^npm (run \w+|start) -- /))('%s has only arguments that its usage names', async (line) => {
  const [command, args] = line.split(' -- ');
  const usage = await run(ROOT, 'node', 'scripts/run.mjs', command.split(' ').at(-1)!, '--help');
  for (const word of args.match(/[a-z-]+/g)!) expect(usage).toContain(word);
});

test.skipIf(!hasMachines).each(Object.entries(TOURS))('the commands for %s', async (_, steps) => {
  const machine = new Machine('local', project);
  onTestFinished(() => machine.stop());
  for (const { page, before, lastLine, after = [] } of steps) {
    if (before !== undefined) await machine.run(before);
    const output = await machine.run(blocksOf(textOf(page), 'sh').map(inOneTerminal).join(''));
    // redis-cli ends with code 0 after an error reply.
    expect(output).not.toMatch(/^(ERR|CROSSSLOT|NOAUTH|NOPERM|WRONGTYPE) /m);
    expect(output.split('\n').at(-1), `${page}\n${output}`).toMatch(lastLine);
    for (const command of after) await machine.run(command);
  }
});

/** Starts the data nodes of a group, as a reader with separate daemons does. */
function startGroup(group: number, ports: string): string {
  return `for port in ${ports}; do
  mkdir $port
  cache-server daemon.conf --port $port --dir $port --appendonly yes --group ${group} ${CONFIG_SERVERS}
done`;
}

/** A reader leaves `slotcache` running and opens a second terminal. Here it runs in the background. */
function inOneTerminal(block: string): string {
  if (block !== 'slotcache\n') return block;
  return 'slotcache >cluster.log &\nuntil grep -qs Ctrl-C cluster.log; do kill -0 $!; sleep 0.1; done\n';
}

/** Repeats or interrupts a command where a reader would. */
function unattended(line: string): string {
  if (NOT_RUNNABLE.test(line)) {
    const [subcommand] = /^\w+( [a-z][a-z-]*){1,2}/.exec(line)!;
    const words = [`Usage: ${subcommand}`, ...(line.match(/--[a-z-]+/g) ?? [])];
    // The verbs for backups of the platform exist only if an admin is named.
    const help = `{ ${subcommand} --help; CACHECTL_CLUSTER=orders ${subcommand} --help; }`;
    return words.map((word) => `${help} | grep -e '${word}'`).join('\n');
  }
  // A change of master is refused until the replica is in sync. Exit code 2 would be a wrong usage.
  if (/groups (switch|failover)/.test(line)) return `until ${line}; do test $? = 1; sleep 1; done`;
  // The nodes that the page before has stopped are listed as waiting for some more seconds.
  if (line.endsWith(' check')) return `until ${line}; do test $? -ge 5; sleep 1; done`;
  return /--follow|console/.test(line) ? `timeout 2 ${line} || test $? = 124` : line;
}
