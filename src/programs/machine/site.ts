/**
 * Site: what `slotcache node` finds out about its own machine before it starts. Nothing here writes a file, so a refused
 * start changes nothing.
 */
import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { accessSync, constants, existsSync, readdirSync } from 'node:fs';
import { availableParallelism, hostname, networkInterfaces, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import {
  daemonBytesOfContainer,
  daemonBytesOfMachine,
  divideAmongDaemons,
  formatMemory,
  memoryLimitBytes,
  MIB,
  parseMemory,
  realFiles,
  realWorld,
  systemReason,
} from '../../base';
import { shellWord } from '../../parts/documents';
import { isLoopback } from '../../net';
import { destinationOf } from '../../operations/backup/destinations/settings';
import { NODE_BYTES_MIN } from '../../operations/machines/memory';
import { freePort, portOwner } from '../local/ports';
import { readKey, weaknessOf } from './credentials';
import { checkedFile, checkLines, directSettingsOf, type Entrance } from './lines';
import { readRecord, type MachineRecord } from './record';
import { listFor } from './renaming';
import { portsOf, refuse, type MachineOptions, type Ports } from './settings';

export interface Site extends Entrance {
  readonly options: MachineOptions;
  readonly ports: Ports;
  readonly host: string;
  readonly zone: string;
  /** Null for all addresses. */
  readonly bind: string | null;
  /** The address at which programs of this machine reach its daemons. */
  readonly localAddress: string;
  readonly metricsAddress: string;
  /** The names and addresses in the certificate of its daemons. */
  readonly tlsNames: readonly string[];
  /** Why its secret must not found a cluster; else null. */
  readonly weakness: string | null;
  /** The files that the user's settings name. */
  readonly files: readonly string[];
  /** Where programs of this machine reach a proxy without a plain port; else null. */
  readonly proxySocket: string | null;
  /** The settings that open the ports of the proxy and of the data nodes for clients of Sentinel, and why some are missing. */
  readonly rolePorts: Readonly<Record<string, number>>;
  readonly directPorts: Readonly<Record<string, number | string>>;
  readonly portNotes: readonly string[];
  readonly cores: number;
  readonly proxyBytes: number;
  readonly dataBytes: number;
  /** What the budget keeps free in a container. Data nodes that have higher limits from an earlier plan may use it. */
  readonly spareBytes: number;
  /** What 0.6.0 and earlier releases have stored as the plan for the given `--memory-limit`; missing without that flag. */
  readonly formerDataBytes?: number;
  /** The key of the secret file, and the record, at the start. */
  readonly key: string;
  readonly record: MachineRecord | null;
}

const LOOKUPS = new Map<string, Promise<string[]>>();
const LOOPBACK = '127.0.0.1';
const ANNOUNCED_HOSTS = /^cluster-announce-(ip|hostname|client-ipv4)$/i;
const ZONE_CHARS_MAX = 64;
const SOCKET_PATH_BYTES_MAX = 103;
/** A single daemon or an agent has one of these in its directory. */
const FILES_OF_OTHERS = ['dump.rdb', 'appendonlydir', 'raft', 'nodes'];

/** @throws CacheError BAD_SETTING, FILE_FAILED */
export async function examineSite(options: MachineOptions): Promise<Site> {
  const key = readKey(options['secret-file']);
  const ports = portsOf(options.port);
  const given = await checkLines(options.lines, ports);
  checkDirectory(options.dir);
  const record = readRecord(realFiles, options.dir);
  const localAddresses = await Promise.all(options.peers.map(localAddressOf));
  const localPeers = options.peers.filter((_, i) => localAddresses[i] !== null);
  const host = options.host || (await ownName(options, localPeers, record));
  checkRecord(options, host, record);
  const address = await localAddressOf(host);
  // On Debian, a machine's own name is a loopback address, so the name alone is no reason to listen only there.
  const isShared = localPeers.some((peer) => peer !== host);
  const bind = options.bind || (isShared || isLoopback(host) || host === 'localhost' ? address : null);
  const localAddress = bind === null || bind === '0.0.0.0' ? LOOPBACK : bind;
  const sharers = isShared ? Math.max(2, localPeers.length) : 1;
  return {
    options,
    ports,
    ...given,
    files: [...given.files, ...checkBackupFiles(options)],
    proxySocket: given.plainPort === 0 ? socketOf(options) : null,
    ...(await chooseRolePorts(options, given, bind ?? '0.0.0.0')),
    cores: availableParallelism() / sharers,
    host,
    zone: options.zone || host.slice(0, ZONE_CHARS_MAX),
    bind,
    localAddress,
    metricsAddress: options['metrics-bind'] || (isLoopback(localAddress) ? localAddress : LOOPBACK),
    ...divideMemory(options, sharers, record === null),
    tlsNames: await tlsNamesOf(options, host, record),
    weakness: weaknessOf(options['secret-file']),
    key,
    record,
  };
}

/**
 * Cluster clients do not always check the name that they were told. ioredis resolves its seeds and checks the addresses,
 * and Redisson checks all nodes against the name of its only seed.
 */
async function tlsNamesOf(options: MachineOptions, host: string, record: MachineRecord | null): Promise<string[]> {
  const own = Object.values(networkInterfaces()).flatMap((all = []) => all.filter(({ internal }) => !internal));
  const announced = options.lines.server.filter(([name]) => ANNOUNCED_HOSTS.test(name)).map(([, value]) => value);
  const names = [
    host,
    ...(await addressesOf(host)),
    ...own.filter(({ family }) => family === 'IPv4').map(({ address }) => address),
    ...options.peers,
    ...(record?.peers ?? []),
    ...announced,
    ...options['tls-names'],
  ];
  return [...new Set(names)].filter((name) => name !== '' && !name.includes(':'));
}

/** A destination that cannot be reached becomes a finding, because it must not keep the machine from serving. */
function checkBackupFiles(options: MachineOptions): string[] {
  destinationOf({ settings: options, world: realWorld() });
  return Object.entries(options).flatMap(([name, path]) =>
    /^backup-.*-file$/.test(name) && path !== '' ? checkedFile(`--${name}`, path as string) : [],
  );
}

function socketOf({ dir, lines }: MachineOptions): string {
  const path = lines.proxy.find(([name]) => name === 'unixsocket')?.[1] ?? join(dir, 'nodes/proxy/socket');
  if (Buffer.byteLength(path) > SOCKET_PATH_BYTES_MAX)
    refuse(`'${path}' is too long for a socket: give a shorter --dir`);
  return path;
}

function checkDirectory(directory: string): void {
  let existing = directory;
  while (!existsSync(existing)) existing = dirname(existing);
  try {
    readdirSync(existing);
    accessSync(existing, constants.W_OK);
  } catch (error) {
    refuse(`--dir '${directory}' cannot be used: ${systemReason(error)}`);
  }
}

function checkRecord({ dir, peers, port }: MachineOptions, host: string, record: MachineRecord | null): void {
  if (record === null) {
    const found = FILES_OF_OTHERS.find((name) => existsSync(join(dir, name)));
    if (found === undefined) return;
    refuse(
      `'${dir}' has '${found}' of another program. Give an empty --dir; 'slotcache backups restore' loads RDB files later`,
    );
  }
  const remedy = 'For another cluster or machine, give an empty --dir';
  if (record.cluster === '' && String(record.peers) !== String(peers))
    refuse(`'${dir}' belongs to a cluster with --peers ${String(record.peers)}, which has not formed yet. ${remedy}`);
  if (record.host !== host)
    refuse(
      `'${dir}' belongs to the machine ${record.host}, and this is ${host}. If it has only got a new address, run ` +
        `'slotcache node rename ${shellWord(dir)} ${listFor(record, host)}', which keeps its data. If other machines have new addresses too, ` +
        `add their pairs, and run the same list on each. ${remedy}`,
    );
  if (record.port !== port) refuse(`'${dir}' belongs to a cluster with --port ${record.port}. ${remedy}`);
}

async function ownName(
  { peers, port }: MachineOptions,
  localPeers: readonly string[],
  record: MachineRecord | null,
): Promise<string> {
  // A name may not resolve while the machine boots.
  const recorded = record === null ? [] : await addressesOf(record.host);
  if (record !== null && (recorded.length === 0 || recorded.some(isLocal))) return record.host;
  if (localPeers.length > 1)
    refuse(`${localPeers.join(' and ')} are all on this machine: say with --host which this is`);
  if (localPeers.length === 1) return localPeers[0];
  const [peer] = (await Promise.all(peers.map(addressesOf))).flat();
  if (peer === undefined) refuse(`none of the names ${peers.join(', ')} has an IPv4 address`);
  // Connecting a datagram socket sends nothing. It only chooses the route.
  const socket = createSocket('udp4');
  socket.connect(port, peer);
  await once(socket, 'connect').catch((error) => refuse(`there is no route to ${peer}: ${systemReason(error)}`));
  const { address } = socket.address();
  socket.close();
  const name = hostname().toLowerCase();
  return (await addressesOf(name)).includes(address) ? name : address;
}

/** Each name is looked up once, because a slow resolver would delay the start each time. */
function addressesOf(name: string): Promise<string[]> {
  return LOOKUPS.getOrInsertComputed(name, async () => {
    const all = await lookup(name, { all: true, family: 4 }).catch(() => []);
    return all.map(({ address }) => address);
  });
}

async function localAddressOf(name: string): Promise<string | null> {
  return (await addressesOf(name)).find(isLocal) ?? null;
}

function isLocal(address: string): boolean {
  return (
    isLoopback(address) ||
    Object.values(networkInterfaces()).some((all) => all?.some((each) => each.address === address))
  );
}

/** @param sharers how many peers share this machine, as in a trial */
function divideMemory(
  options: MachineOptions,
  sharers: number,
  isNew: boolean,
): Pick<Site, 'proxyBytes' | 'dataBytes' | 'spareBytes' | 'formerDataBytes'> {
  const containerBytes = memoryLimitBytes();
  const ofMachine = containerBytes === null ? daemonBytesOfMachine(totalmem()) : daemonBytesOfContainer(containerBytes);
  const daemonBytes = MIB * Math.floor((options['memory-limit'] || ofMachine / sharers) / MIB);
  const ofProxy = options.lines.proxy.findLast(([name]) => name === 'memory-limit')?.[1] ?? '0';
  const { dataBytes, proxyBytes } = divideAmongDaemons(daemonBytes, Number(parseMemory(ofProxy)) || null);
  const nodes = isNew ? Math.ceil(options.groups * Math.min(1, (options.replicas + 1) / options.peers.length)) : 1;
  if (dataBytes < nodes * NODE_BYTES_MIN) {
    const needed = formatMemory(daemonBytes - dataBytes + nodes * NODE_BYTES_MIN);
    refuse(
      `the daemons of this machine need ${needed} of memory, but have ${formatMemory(daemonBytes)}; see --memory-limit`,
    );
  }
  const spareBytes =
    options['memory-limit'] === 0 && containerBytes !== null ? (containerBytes - ofMachine) / sharers : 0;
  const givenBytes = options['memory-limit'];
  return { proxyBytes, dataBytes, spareBytes, ...(givenBytes > 0 && { formerDataBytes: formerPlanOf(givenBytes) }) };
}

function formerPlanOf(limitBytes: number): number {
  const proxyMib = Math.floor(Math.min(2048, Math.max(192, limitBytes / MIB / 8)));
  return MIB * Math.floor(limitBytes / MIB - 192 - proxyMib);
}

/** A machine that an older version has set up may use these ports for something else, and must still start. */
async function chooseRolePorts(
  options: MachineOptions,
  { plainPort, tlsPort }: Entrance,
  address: string,
): Promise<Pick<Site, 'directPorts' | 'portNotes' | 'rolePorts'>> {
  const { lines } = options;
  const { ofDirectClients, ofRoles } = portsOf(options.port);
  const given = [...lines.proxy, ...lines.server].filter(([name]) => name.endsWith('-port'));
  const portNotes: string[] = [];
  const choose = async (kind: 'proxy' | 'server', wanted: object): Promise<Record<string, number>> => {
    const chosen: Record<string, number> = {};
    for (const [name, port] of Object.entries<number>({ ...wanted })) {
      if ((name.includes('tls') ? tlsPort : plainPort) === 0 || given.some(([other]) => other === name)) continue;
      const rival =
        given.find(([, value]) => Number(value) === port)?.[0] ?? (await otherOwner(options, address, port));
      const remedy = `'--${kind} ${name} PORT' gives it another.`;
      if (rival === null) chosen[name] = port;
      else portNotes.push(`Port ${port} is in use by ${rival}, so the ${kind} has no ${name}. ${remedy}`);
    }
    return chosen;
  };
  const rolePorts = await choose('proxy', ofRoles);
  const directPorts = directSettingsOf(lines.proxy, await choose('server', ofDirectClients));
  return { rolePorts, directPorts, portNotes };
}

/** Returns null if the port is free, or a daemon of this machine has it. */
async function otherOwner({ dir }: MachineOptions, address: string, port: number): Promise<string | null> {
  if ((await freePort(address, port)) !== null) return null;
  const owner = portOwner(port, address);
  return owner.includes(join(dir, 'nodes/')) ? null : owner;
}

/** Daemons that an earlier run has left behind may keep their ports, because they are adopted. @throws CacheError BAD_SETTING */
export async function checkPorts({ bind, metricsAddress, options, ports, tlsPort }: Site): Promise<void> {
  const groups = Array.from({ length: options.groups }, (_, i) => ports.ofGroup(i + 1));
  const ofDaemons = [ports.proxy, ports.config, ...groups];
  const all = [
    ...[ports.card, ports.peer, ...ofDaemons, tlsPort || ports.proxy].map((port) => [bind ?? '0.0.0.0', port] as const),
    ...ofDaemons.map((port) => [metricsAddress, ports.metricsOf(port)] as const),
  ];
  for (const [address, port] of all) {
    const owner = await otherOwner(options, address, port);
    if (owner === null) continue;
    if ((await freePort(address, 0)) === null) refuse(`${address} is not an address of this machine`);
    refuse(`port ${port} is in use by ${owner}. Stop that, or give all machines another --port`);
  }
}
