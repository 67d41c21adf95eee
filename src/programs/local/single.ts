/**
 * `npx slotcache` and `npm start`: a whole cluster on this machine. It runs three config servers, some groups of a
 * master and a replica, one proxy, and a spare server for a group that is added by hand. Each daemon is a process of its own, as in
 * production. The program prints where everything listens, then every event, and stops all processes on Ctrl-C.
 *
 * A daemon that dies is restarted after some seconds, so that a failover can be watched from both sides: kill a master,
 * see its replica take over within a second or two, and see the former master return as a replica. The data are in a
 * temporary directory, which is removed at the end.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MINUTE_MS, realTimers } from '../../base';
import { addressText, Client } from '../../net';
import { Caller, patientClient } from '../../operations/control/caller';
import { ConfigClient, plainOf } from '../../operations/control/client';
import { withSender } from '../../parts/documents';
import type { PushReply } from '../../resp';
import { CONSOLE_PORT } from '../ctl/console/verb';
import type { TcpAddress } from '../ctl/login';
import { runProgram } from '../ctl/program';
import { trimForGood } from '../daemon/idle-memory';
import { CONFIG_PORT, readOptions } from './options';
import { HOST, Processes, type Plan } from './processes';

/** Ctrl-C is promised to take at most two seconds. Processes that still run after this time are killed. */
const STOP_WITHIN_MS = 1500;
const POLL_MS = 25;
const SHAPE_SERVERS_MAX = 32;
const ZONES = ['a', 'b', 'c'];
const PEER_PORT_DISTANCE = 10_000;
/** From here on Linux gives ports to outgoing connections, so a port that was free may be taken a moment later. */
const FIRST_EPHEMERAL_PORT = 32_768;
const SERVER_ARGS = ['--save', '', '--appendonly', 'yes', '--repl-diskless-sync-delay', '0'];

const options = readOptions();
const clientArgs = options['cluster-clients'] ? ['--cluster-clients', 'yes'] : [];

const directory = mkdtempSync(join(tmpdir(), 'slotcache-'));
const processes = new Processes(directory, report);
let isStopping = false;
let shaping = Promise.resolve();

/** A server of a group. */
interface Server extends Plan {
  readonly group: number;
  readonly zone: string;
}

function report(line: string): void {
  console.log(`  ${new Date().toTimeString().slice(0, 8)}  ${line}`);
}

async function planConfigs(): Promise<Plan[]> {
  const howMany = options.configs;
  const ports: number[] = [];
  const peerPorts: number[] = [];
  for (let i = 0; i < howMany; i++) {
    ports.push(await processes.freePort(options['config-port']));
    const above = ports[i] + PEER_PORT_DISTANCE;
    peerPorts.push(await processes.freePort(above < FIRST_EPHEMERAL_PORT ? above : ports[i] - PEER_PORT_DISTANCE));
  }
  const peers = howMany === 1 ? [] : ['--peers', ...peerPorts.map((port, i) => `${i + 1}@${HOST}:${port}`)];
  return ports.map((port, i) => ({
    name: `config ${i + 1}`,
    program: 'cache-config',
    port,
    args: [
      '--id',
      String(i + 1),
      '--peer-port',
      String(peerPorts[i]),
      '--zone',
      ZONES[i % ZONES.length],
      ...peers,
      ...clientArgs,
    ],
  }));
}

async function planServer(group: number, index: number, configServers: readonly string[]): Promise<Server> {
  return {
    name: `server ${group}.${index + 1}`,
    program: 'cache-server',
    port: await processes.freePort(options['server-port']),
    args: [...SERVER_ARGS, ...clientArgs, '--config-servers', ...configServers],
    group,
    zone: ZONES[(group - 1 + index) % ZONES.length],
  };
}

async function run(): Promise<void> {
  const configs = await planConfigs();
  const configServers = configs.map(({ port }) => `${HOST}:${port}`);
  const servers: Server[] = [];
  for (let group = 1; group <= options.groups; group++)
    for (let i = 0; i <= options.replicas; i++) servers.push(await planServer(group, i, configServers));
  const spare = await planServer(options.groups + 1, 0, configServers);
  const proxy: Plan = {
    name: 'proxy',
    program: 'cache-proxy',
    port: await processes.freePort(options['proxy-port']),
    args: ['--zone', ZONES[0], '--config-servers', ...configServers],
  };
  await Promise.all([...configs, ...servers, spare].map((plan) => processes.start(plan)));
  const operator = await connectTo(configs[0].port);
  const control = patientClient(
    (...words) => operator.command(...words).then(plainOf),
    () => processes.patience(),
  );
  for (const { group, port, zone } of servers) {
    const isFirst = servers.find((server) => server.group === group)?.port === port;
    if (isFirst) await control.change('GROUP CREATE', group);
    await control.change('GROUP ADD', group, HOST, port, 'ZONE', zone);
  }
  await control.change('SLOTS SPREAD', ...new Set(servers.map(({ group }) => group)));
  await processes.start(proxy);
  await waitUntilServing(proxy.port, options.groups);
  const view = await control.view();
  const status = await control.read('STATUS');
  await operator.close();
  const link = await openConsole(configServers);
  print([
    ['node', 'listens on', 'process', 'zone', ''],
    row('proxy', proxy, ZONES[0], 'clients connect here'),
    ...configs.map((config, i) => {
      const isLeader = status.leader === i + 1;
      const note = isLeader ? `leader; try redis-cli -p ${config.port} STATUS` : '';
      return row(config.name, config, ZONES[i % ZONES.length], note);
    }),
    ...servers.map((server) => {
      const group = view.group(server.group)!;
      const isMaster = group.master?.port === server.port;
      const slots = view.ranges().flatMap(([from, to, id]) => (id === group.id ? [`${from}–${to}`] : []));
      const role = isMaster ? 'master' : 'replica';
      return row(`group ${group.id} ${role}`, server, server.zone, isMaster ? `slots ${slots.join(', ')}` : '');
    }),
    row('spare', spare, spare.zone, 'in no group'),
  ]);
  const victim = servers.find(({ port }) => view.groups[0].master?.port === port)!;
  console.log(`\n  Console: ${link}`);
  console.log(`\n  redis-cli -p ${proxy.port} SET greeting hello`);
  if (options['cluster-clients'])
    console.log(`  redis-cli -c -p ${victim.port} GET greeting   as a cluster client, without the proxy`);
  if (options.replicas > 0)
    console.log(
      `  ${process.platform === 'win32' ? 'taskkill /f /pid' : 'kill -9'} ${processes.pidOf(victim.name)}   and watch its replica take over`,
    );
  const program = `npx slotcache${configs[0].port === CONFIG_PORT ? '' : ` --servers ${configServers[0]}`}`;
  const load = `redis-benchmark -p ${proxy.port} -t set,get -r 100000 -n 200000 -q`;
  console.log(`\n  Add a group under load:\n  ${load} & ${program} shape --groups ${options.groups + 1}`);
  console.log(`\n  Logs: ${directory}. Ctrl-C stops everything.\n`);
  followEvents(configs.map(({ port }) => ({ host: HOST, port })));
  trimForGood();
}

/** Resolves with its link, or with the reason why there is none. */
async function openConsole(configServers: readonly string[]): Promise<string> {
  const port = await processes.freePort(CONSOLE_PORT + options['config-port'] - CONFIG_PORT);
  // These variables would lead the console to another cluster.
  for (const name of Object.keys(process.env)) if (name.startsWith('CACHECTL_')) delete process.env[name];
  let reason = '';
  return new Promise((resolve) => {
    const terminal = {
      out: (text: string) => resolve(text.trim()),
      err: (text: string) => void (reason = text.trim()),
    };
    void runProgram(['--servers', configServers.join(), 'console', '--port', String(port)], terminal).then(() =>
      resolve(reason),
    );
  });
}

/** Starts the servers that a new shape lacks, as the machines of a real cluster would. */
async function followShape(configs: readonly TcpAddress[]): Promise<void> {
  const servers = configs.map((address) => ({ ...address, name: addressText(address), password: '' }));
  const control = new ConfigClient((words, retry) =>
    Caller.send({ timers: realTimers, servers, timeoutMs: MINUTE_MS }, words, retry),
  );
  const { groups, replicas } = await control.read('SHAPE GET');
  const view = await control.view();
  if (groups! * (1 + (replicas ?? options.replicas)) > SHAPE_SERVERS_MAX)
    return report(`this trial starts no more than ${SHAPE_SERVERS_MAX} servers`);
  for (let group = 1; group <= groups!; group++) {
    if (view.group(group) === null) await control.change('GROUP CREATE', group);
    for (let i = view.group(group)?.members.length ?? 0; i <= (replicas ?? options.replicas); i++) {
      const server = await planServer(group, i, configs.map(addressText));
      await processes.start({ ...server, name: `server at ${server.port}` });
      await control.change('GROUP ADD', group, HOST, server.port, 'ZONE', server.zone);
    }
  }
}

async function connectTo(port: number): Promise<Client> {
  const client = await Client.connect({ host: HOST, port }, realTimers);
  await client.command('HELLO', 3);
  return client;
}

/** Resolves when every group accepts writes. */
async function waitUntilServing(port: number, groups: number): Promise<void> {
  const client = await connectTo(port);
  const pause = processes.patience();
  // With so many keys every group gets some, because they spread evenly over the slots.
  const keys = Array.from({ length: 16 * groups }, (_, i) => `start:${i}`);
  for (;;) {
    const outcomes = await Promise.allSettled(keys.map((key) => client.command('SET', key, '', 'PX', 1)));
    const refused = outcomes.find((outcome) => outcome.status === 'rejected');
    if (refused === undefined) break;
    await pause(`the cluster does not accept writes: ${String(refused.reason)}`);
  }
  await client.close();
}

function row(name: string, { name: process, port }: Plan, zone: string, note: string): string[] {
  return [name, `${HOST}:${port}`, String(processes.pidOf(process)), zone, note];
}

function print(rows: readonly (readonly string[])[]): void {
  const widths = rows[0].map((_, column) => Math.max(...rows.map((cells) => cells[column].length)));
  console.log();
  for (const cells of rows) {
    const line = cells.map((cell, i) => cell.padEnd(widths[i])).join('   ');
    console.log(`  ${line.trimEnd()}`);
  }
}

/** Prints every change from now on. The events come from any config server that is alive. */
function followEvents(servers: readonly TcpAddress[], next = 0): void {
  const reconnect = (): void => {
    if (!isStopping) setTimeout(() => followEvents(servers, (next + 1) % servers.length), POLL_MS);
  };
  const push = ({ values }: PushReply): void => {
    const event = values[1];
    if (values[0] !== 'event' || !(event instanceof Map)) return;
    const text = String(event.get('text'));
    report(withSender(text, `by ${String(event.get('by'))}`));
    if (text.startsWith('SHAPE SET'))
      shaping = shaping.then(() => followShape(servers)).catch(({ message }: Error) => report(message));
  };
  Client.connect(servers[next], realTimers, { push, closed: reconnect }).then(async (client) => {
    await client.command('HELLO', 3);
    client.command('EVENTS', 'SUBSCRIBE').catch(() => undefined);
  }, reconnect);
}

async function stop(exitCode: number): Promise<void> {
  if (isStopping) return;
  isStopping = true;
  await processes.stop(STOP_WITHIN_MS);
  rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  process.exit(exitCode);
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => void stop(0));
// The terminal, or the reader of a pipe, has gone.
process.stdout.on('error', () => void stop(0));
run().catch((error: Error) => {
  // A stop during the start makes the start fail.
  if (!isStopping) console.error(error.message);
  void stop(1);
});
