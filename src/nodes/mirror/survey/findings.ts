/**
 * Judges the facts of both sides of a move. Each rule is a pure function, and each finding against the move has a remedy.
 *
 * An obstacle means that the copy cannot become complete, or would destroy something. Commands that the target lacks are
 * only a warning: the statistics count since the start of the server, and a client gets an error for such a command.
 */
import { sum } from '../../../base';
import { commands } from '../../../commands';
import { bytesText } from '../../../parts/documents';
import type { Topology } from '../../../parts/external';
import { infoCounts, savedBytesMaxIn } from '../../../parts/metrics';
import { NO_HOME, SLOT_COUNT, type ClusterView, type DualWrite, type SlotId } from '../../../slots';
import { kindOf } from '../pieces/kinds';
import { clientText, mayWrite } from '../servers/other-writers';
import { sumOfEstimates, type CompressionEstimate } from './compression-estimate';
import { dataBytesOf, savedBytesOf, type ExternalFacts, type ServerFacts, type Trial } from './inspection';

export interface Judgement {
  readonly level: 'ok' | 'unknown' | 'warning' | 'obstacle';
  readonly text: string;
  readonly remedy?: string;
}

export interface Move extends Pick<DualWrite, 'external' | 'isForced' | 'skipsUnknownKeys'> {
  /** The external server as the user has named it, without a password. */
  readonly address: string;
  readonly topology: Topology;
  readonly view: ClusterView;
  readonly proxyRunIds: readonly unknown[];
  /** The masters of this cluster, each with its setting `databases`. */
  readonly ours: readonly (ServerFacts & { readonly databases: number | null })[];
  readonly theirs: readonly ExternalFacts[];
}

const NAMES_SHOWN_MAX = 20;
const DEFAULT_DATABASES = 16;
const NOTABLE_SHARE = 0.9;
const NEARLY_FULL = 0.8;
/** The allocator of Redis and Valkey rounds each value up, by about a tenth on average. */
const STOCK_FACTOR = 1.1;
/** Servers need different amounts of memory for the same keys, so FORCE overrules an estimate up to this factor. */
const FORCED_FILL_MAX = 2;
/** The first Redis that reads one of the forms in which values are sent. */
const TARGET_VERSION_MIN = 5;
const TESTED_VERSION_MIN = 6.2;
const READS: readonly Trial[] = ['SCAN', 'TYPE', 'PTTL', 'EXISTS', 'GETRANGE'];
/** Servers and their tools send these, and applications do not depend on them. */
const HOUSEKEEPING = /^(_|(cluster|module|client|config|acl|latency|commandlog|sentinel|migrate|trimslots)\b)/;

export const RULES = {
  server: judgeServer,
  rights: judgeRights,
  keys: judgeKeys,
  databases: judgeDatabases,
  types: (move) => (move.external === 'source' ? judgeTypes(move) : judgeFeatures(move)),
  modules: judgeModules,
  commands: judgeCommands,
  clients: judgeClients,
  users: judgeUsers,
  settings: judgeSettings,
  slots: judgeSlots,
  memory: judgeMemory,
  compression: judgeCompression,
} satisfies Record<string, (move: Move) => Iterable<Judgement>>;

const ok = (text: string): Judgement => ({ level: 'ok', text });
const unknown = (text: string, remedy: string): Judgement => ({ level: 'unknown', text, remedy });
const warning = (text: string, remedy: string): Judgement => ({ level: 'warning', text, remedy });
const obstacle = (text: string, remedy: string): Judgement => ({ level: 'obstacle', text, remedy });

function* judgeServer({ address, external, ours, proxyRunIds, theirs, topology }: Move): Iterable<Judgement> {
  const [{ id: first, info: ofFirst }] = theirs;
  const product = ['slotcache', 'Valkey', 'Redis'].find((name) => ofFirst.has(`${name.toLowerCase()}_version`));
  const version = product ? `${product} ${ofFirst.get(`${product.toLowerCase()}_version`)}` : 'unknown version';
  const kinds = {
    single: 'is a standalone server or a proxy',
    sentinel: `is a Sentinel, whose master ${topology.masterName} is ${first}`,
    cluster: `is a node of a Redis Cluster with ${theirs.length} masters`,
  };
  yield ok(`${address} ${kinds[topology.kind]} (${version})`);
  const ownRuns = [...ours.map(({ info }) => info.get('run_id')), ...proxyRunIds];
  for (const { id, info } of theirs) {
    const master = info.has('master_host') ? `, ${info.get('master_host')}:${info.get('master_port')}` : '';
    if (info.has('run_id') && ownRuns.includes(info.get('run_id')))
      yield obstacle(`${id}: it belongs to this cluster`, 'give the address of the other Redis');
    else if (info.get('role') === 'slave') yield obstacle(`${id}: it is a replica`, `use its master${master}`);
    if (info.has('slotcache_missing_groups') || info.get('loading') === '1')
      yield obstacle(`${id}: some of its keys are not available`, 'try again when they are');
  }
  if (!ofFirst.has('run_id') || !ofFirst.has('role'))
    yield unknown('its INFO lacks run_id or role', 'make sure that it is neither a replica nor this cluster');
  const number = parseFloat(ofFirst.get('redis_version') ?? '');
  if (number < TARGET_VERSION_MIN && external === 'target')
    yield obstacle(`${version} cannot read the values of this cluster`, `upgrade it to ${TESTED_VERSION_MIN} or later`);
  else if (number < TESTED_VERSION_MIN)
    yield warning(`versions before ${TESTED_VERSION_MIN} are not tested`, 'try the move with a copy first');
}

function* judgeRights({ external, theirs }: Move): Iterable<Judgement> {
  const needed = external === 'source' ? READS : [...READS, 'SET' as const];
  const refused = needed.filter((name) => refusalOf(theirs, name) !== null);
  const reason = refusalOf(theirs, refused[0] ?? 'SET');
  const remedy = reason?.startsWith('NOPERM')
    ? 'use a user with all keys, channels and commands (~* &* +@all)'
    : 'have that enabled at the server, or move the data as an RDB file';
  if (refused.length > 0) yield obstacle(`it refuses ${refused.join(', ')} (${reason})`, remedy);
  else if (reason === null) yield ok('the user may read and write keys');
  else
    yield warning(
      `it refuses writes (${reason}), so there is no way back, and clients of the proxies cannot write until the switch`,
      remedy,
    );
  const slow = (['DUMP', 'RESTORE'] as const).filter((name) => refusalOf(theirs, name) !== null);
  if (reason === null && slow.length > 0)
    yield warning(`it refuses ${slow.join(' and ')}, so collections are copied more slowly`, 'permit that if you can');
}

function* judgeKeys(move: Move): Iterable<Judgement> {
  const { source, target, targetName } = sidesOf(move);
  const count = keyCountOf(target);
  if (source.every(({ keys }) => keys !== null)) yield ok(`${keyCountOf(source)} keys are to be copied`);
  else yield unknown('the source does not tell how many keys it has', 'permit INFO or DBSIZE');
  if (count === 0 && target.every(({ keys }) => keys !== null)) return;
  const has = count > 0 ? 'has keys' : 'does not tell whether it has keys';
  const text = `${targetName} ${has}, which would be replaced by those of the source`;
  yield move.isForced
    ? warning(text, 'leave out --force to keep them')
    : obstacle(
        text,
        'if they are from a finished import, nothing is left to do; if they are only from a test, give --force (FORCE)',
      );
}

function* judgeDatabases(move: Move): Iterable<Judgement> {
  const { address, external, ours, theirs, topology } = move;
  const used = databasesOf(sidesOf(move).source);
  // The mirror looks up each key of either side at the other one.
  const needed = (databasesOf(theirs).at(-1) ?? 0) + 1;
  const limit = Math.min(...ours.map(({ databases }) => databases ?? Infinity));
  const high = databasesOf(theirs).filter((database) => database >= limit);
  const isCluster = topology.kind === 'cluster';
  const missing = isCluster ? used.filter((database) => database > 0) : theirs[0].missingDatabases;
  if (high.length > 0)
    yield obstacle(
      `${address} has keys in database ${listed(high)}, and this cluster has only ${limit} databases`,
      `start its data nodes and proxies with the setting 'databases ${needed}', or move or delete those keys`,
    );
  else if (missing.length > 0 && isCluster && external === 'source')
    yield warning(
      `database ${listed(missing)} is copied, but the proxies serve only database 0 of a cluster until the switch`,
      'let the clients of those databases stay there, stop their writes for the switch, and then move them',
    );
  else if (missing.length > 0 && external === 'target')
    yield obstacle(
      `the source has keys in database ${listed(missing)}, which ${isCluster ? 'cannot be used with a Redis Cluster' : `${address} lacks`}`,
      `${isCluster ? '' : "raise its setting 'databases', or "}move or delete those keys`,
    );
  else if (needed > DEFAULT_DATABASES)
    yield unknown(
      `whether the proxies have database ${needed - 1}`,
      `all nodes need the setting 'databases ${needed}'`,
    );
  else yield ok(`in use: ${listed(used)}`);
}

function* judgeTypes({ ours, skipsUnknownKeys, theirs }: Move): Iterable<Judgement> {
  const samples = theirs.map(({ sample }) => sample);
  const types = [...new Set(samples.flatMap((sample) => [...sample.types.keys()]))].sort();
  const countOf = (type: string): number => sum(samples, (sample) => sample.types.get(type) ?? 0);
  const counted = (names: string[]): string => listed(names.map((type) => `${type} (${countOf(type)})`));
  // Stock servers and earlier versions of slotcache may lack the types that are modules.
  const others = ours.filter(({ info }) => info.size > 0 && !(info.has('slotcache_version') && info.has('module')));
  const isModule = (type: string): boolean => kindOf(type)?.probe !== undefined;
  const foreign = types.filter((type) => kindOf(type) === null || (others.length > 0 && isModule(type)));
  const asked = foreign.every(isModule) ? others : ours;
  const upgrade = foreign.some(isModule) ? 'upgrade its data nodes or give them the modules, ' : '';
  const lack = `this cluster cannot store keys of the type ${counted(foreign)}`;
  if (foreign.length === 0) yield ok(counted(types));
  else if (skipsUnknownKeys) yield warning(`${lack}, which are left out`, 'keep the source for them');
  else if (asked.every(({ info }) => info.has('module') && !info.has('slotcache_version')))
    yield unknown(`whether the stock servers of this cluster know ${counted(foreign)}`, 'give them the same modules');
  else yield obstacle(lack, `${upgrade}delete them at the source, or leave them out with --skip-unknown-keys`);
  if (!samples.every(({ isComplete }) => isComplete))
    yield unknown(`only ${sum(types, countOf)} keys were looked at`, 'the copy reports any other type that it meets');
}

function* judgeFeatures({ address, ours, skipsUnknownKeys, theirs }: Move): Iterable<Judgement> {
  for (const type of moduleTypesOf(ours).filter((each) => refusalOf(theirs, each as Trial) !== null)) {
    const lack = `this cluster has keys of the type ${type}, which ${address} lacks`;
    yield skipsUnknownKeys
      ? warning(`${lack}, so they are left out`, 'load that module there to keep them')
      : obstacle(lack, 'load that module there, delete the keys, or leave them out with --skip-unknown-keys');
  }
  const hasExpiringFields = ours.some(({ info }) => [...info.values()].some((value) => /subexpiry=[1-9]/.test(value)));
  if (hasExpiringFields && refusalOf(theirs, 'HPTTL') !== null)
    yield obstacle(
      `this cluster has hash fields that expire, which ${address} lacks`,
      'use Redis 7.4, Valkey 9 or later, or remove those expiries with HPERSIST',
    );
  if (ours.some(({ info }) => Number(info.get('number_of_libraries')) > 0) && refusalOf(theirs, 'FUNCTION') !== null)
    yield obstacle(
      `this cluster has functions, and ${address} refuses FUNCTION`,
      'use Redis 7 or later and permit that command, or delete the functions',
    );
}

function* judgeModules({ external, theirs }: Move): Iterable<Judgement> {
  const names = [...new Set(theirs.flatMap(({ modules }) => modules))];
  if (external === 'source' && names.length > 0)
    yield ok(`loaded: ${listed(names)}; only their keys and the commands in use matter`);
}

function* judgeCommands(move: Move): Iterable<Judgement> {
  const { source, targetName } = sidesOf(move);
  const used = commandsOf(source);
  const lacking = move.external === 'source' ? used.filter(isLacking) : move.theirs[0].missingCommands;
  if (used.length === 0 || lacking === null)
    yield unknown(
      lacking === null ? 'the target does not tell its commands' : 'the source does not tell which commands are in use',
      'compare those of your applications with docs/reference/commands.md',
    );
  else if (lacking.length === 0) yield ok(`${targetName} has all that were used`);
  else
    yield warning(
      `${targetName} lacks ${listed(lacking).toUpperCase()}, which the source has run since its statistics were reset`,
      'change the applications that use them before the switch',
    );
}

function* judgeClients({ external, theirs }: Move): Iterable<Judgement> {
  if (external === 'target') return;
  if (theirs.some(({ clients }) => clients === null))
    return yield unknown(
      'it does not list or name its clients',
      'make sure that all use the proxies before the switch',
    );
  const all = theirs.flatMap(({ clients }) => clients!);
  const writers = all.filter(({ command }) => mayWrite(command)).sort((a, b) => a.idleMs - b.idleMs);
  yield ok(
    `${all.length} connected, which must use the proxies before the switch; writing: ${listed(writers.map(clientText))}`,
  );
}

function* judgeUsers({ external, theirs, view }: Move): Iterable<Judgement> {
  const namesIn = (lines: readonly string[]): string[] => [...new Set(lines.map((line) => line.split(' ')[1]))];
  const outside = theirs.flatMap(({ users }) => users ?? []);
  const [from, to] = external === 'source' ? [outside, view.users] : [view.users, outside];
  const missing = namesIn(from).filter((name) => name !== 'default' && !namesIn(to).includes(name));
  if (missing.length === 0) return;
  yield external === 'source'
    ? warning(
        `only 'import --with-settings' copies these users: ${listed(missing)}`,
        "use it, or 'slotcache users set'",
      )
    : warning(
        `these users stay behind: ${listed(missing)}`,
        "create them there; 'slotcache users list' has their rules",
      );
}

function* judgeSettings({ external, theirs, view }: Move): Iterable<Judgement> {
  if (external === 'target') {
    const kept = view.common.filter(({ kind }) => kind === 'setting').map(({ name }) => name);
    if (kept.length > 0)
      yield warning(`these settings stay behind: ${listed(kept)}`, 'set those on which applications rely there');
    return;
  }
  const remedy = 'give this cluster those on which applications rely';
  const unusual = [...new Set(theirs.flatMap(({ settings }) => settings ?? []))];
  if (unusual.length > 0)
    yield warning(`only 'import --with-settings' copies these settings: ${listed(unusual)}`, remedy);
  else if (theirs.some(({ settings }) => settings === null))
    yield unknown('it does not tell its settings, which are not copied', remedy);
}

export function isLacking(name: string): boolean {
  const spec = commands.byName(name);
  const isRefusedByProxies = spec?.isWrite === true && typeof spec.declaration.proxy === 'object';
  return (spec === undefined || isRefusedByProxies) && !HOUSEKEEPING.test(name);
}

/** The mode of a database cannot change during a dual write, so this is the time to choose it. */
function* judgeSlots({ external, ours, theirs, topology, view }: Move): Iterable<Judgement> {
  if (external === 'target' || ours.length < 2 || topology.kind === 'cluster') return;
  const divided = databasesOf(theirs).filter((database) => view.databases.homeOf(database) === NO_HOME);
  const joining = commandsOf(theirs).filter((name) => {
    const spec = commands.byName(name);
    return name === 'exec' || (spec?.fanout === null && (spec.movableKeys || spec.lastKey !== spec.firstKey));
  });
  if (divided.length > 0 && joining.length > 0)
    yield unknown(
      `whether calls of ${listed(joining).toUpperCase()} have keys of several slots, which a divided database refuses`,
      `if so, run 'slotcache databases set ${divided[0]} whole' before the import (docs/guides/applications.md)`,
    );
}

function* judgeMemory(move: Move): Iterable<Judgement> {
  const { source, target } = sidesOf(move);
  const isToStock = move.external === 'target' && !target.some(({ info }) => info.has('slotcache_version'));
  const bytes = sum(source, dataBytesOf) * (isToStock ? STOCK_FACTOR : 1);
  if (Number.isNaN(bytes)) return yield unknown('the source does not tell its size', 'compare it with maxmemory');
  const savedBytes = sum(source, savedBytesOf);
  const reason = savedBytes > 0 ? `, because compression saves ${bytesText(savedBytes)} here` : '';
  const size = isToStock
    ? `the data need about ${bytesText(bytes)} at ${move.address}${reason}`
    : `the source has about ${bytesText(bytes)}`;
  const estimate = move.external === 'source' ? estimateOf(move.theirs) : null;
  const compressedBytes = estimate?.compressedBytes ?? bytes - savedBytes;
  const storedBytes = compresses(target) ? Math.max(compressedBytes, bytes - sum(target, savedBytesMaxOf)) : bytes;
  const parts = target.map(({ id, info }) => {
    const limit = Number(info.get('maxmemory'));
    const share = storedBytes * (move.external === 'source' ? shareOf(move, id) : 1 / target.length);
    return { id, limit, share, fill: limit > 0 ? share / limit : 0 };
  });
  const [fullest] = parts.sort((a, b) => b.fill - a.fill);
  if (fullest === undefined || parts.some(({ limit }) => Number.isNaN(limit)))
    return yield unknown(`${size}, and the target does not tell its maxmemory`, 'make sure that this fits');
  const { fill, id, limit, share } = fullest;
  if (limit === 0) return yield ok(`${size}, and no maxmemory limits the target`);
  const text = `${size}; ${id} would get ${bytesText(share)}, and its maxmemory is ${bytesText(limit)}`;
  const compress =
    compressedBytes < storedBytes * NOTABLE_SHARE ? "run 'slotcache settings set value-compression yes', " : '';
  const remedy = move.external === 'source' ? `${compress}raise maxmemory, or add groups` : 'raise maxmemory';
  if (fill <= NEARLY_FULL) yield ok(text);
  else if (fill <= (move.isForced ? FORCED_FILL_MAX : 1)) yield warning(text, remedy);
  else
    yield obstacle(text, fill <= FORCED_FILL_MAX ? `${remedy}; this is an estimate, which --force overrules` : remedy);
}

function* judgeCompression({ ours, theirs }: Move): Iterable<Judgement> {
  const estimate = estimateOf(theirs);
  if (estimate === null || estimate.keys === 0) return;
  const { compressedBytes, plainBytes } = estimate;
  const sizes = `about ${bytesText(compressedBytes)} instead of ${bytesText(plainBytes)}`;
  if (compressedBytes > plainBytes * NOTABLE_SHARE) yield ok('value-compression saves little on these values');
  else if (compresses(ours)) yield ok(`this cluster compresses values when it must, so the data take ${sizes}`);
  else yield ok(`with 'value-compression yes' at the data nodes, the data would take ${sizes}`);
}

export function estimateOf(servers: readonly ExternalFacts[]): CompressionEstimate | null {
  const parts = servers.map(({ compression }) => compression);
  return parts.every((part) => part !== null) ? sumOfEstimates(parts) : null;
}

export function compresses(servers: readonly ServerFacts[]): boolean {
  return servers.every((server) => savedBytesMaxOf(server) > 0);
}

function savedBytesMaxOf({ info }: ServerFacts): number {
  return savedBytesMaxIn((name) => info.get(name));
}

/** The part of the source that one master of this cluster gets. All keys are taken to have the same size. */
function shareOf({ theirs, view }: Move, masterId: string): number {
  const group = view.groups.find(({ master }) => master?.id === masterId);
  const slots = group === undefined ? [] : view.slotsOf(group.id);
  const counts = theirs.flatMap(({ keys }) => [...(keys ?? [[0, 1]])]);
  const owned = sum(counts, ([database, count]) => {
    const home = view.databases.homeOf(database);
    return count * (home === NO_HOME ? slots.length / SLOT_COUNT : Number(slots.includes(home as SlotId)));
  });
  return owned / (sum(counts, ([, count]) => count) || 1);
}

/** The databases that have keys, in ascending order. */
export function databasesOf(servers: readonly ServerFacts[]): number[] {
  return [...new Set(servers.flatMap(({ keys }) => [...(keys?.keys() ?? [])]))].sort((a, b) => a - b);
}

/** The types of modules of which these data nodes have keys. */
export function moduleTypesOf(servers: readonly ServerFacts[]): string[] {
  return [...new Set(servers.flatMap(({ info }) => info.get('slotcache_module_types')?.split(',') ?? []))];
}

/** The commands that these servers have run, as INFO names them. */
export function commandsOf(servers: readonly Pick<ServerFacts, 'info'>[]): string[] {
  const lines = servers.flatMap(({ info }) => [...info].filter(([name]) => name.startsWith('cmdstat_')));
  const used = lines.filter(([, value]) => Number(infoCounts(value).get('calls')) > 0);
  return [...new Set(used.map(([name]) => name.slice('cmdstat_'.length).toLowerCase()))].sort();
}

function sidesOf({
  address,
  external,
  ours,
  theirs,
}: Move): Record<'source' | 'target', readonly ServerFacts[]> & { targetName: string } {
  return external === 'source'
    ? { source: theirs, target: ours, targetName: 'this cluster' }
    : { source: ours, target: theirs, targetName: address };
}

function keyCountOf(servers: readonly ServerFacts[]): number {
  return sum(servers, ({ keys }) => sum([...(keys?.values() ?? [])], (count) => count));
}

function refusalOf(servers: readonly ExternalFacts[], name: Trial): string | null {
  return (
    servers
      .find(({ refusals }) => refusals.has(name))
      ?.refusals.get(name)
      ?.slice(0, 150) ?? null
  );
}

function listed(names: readonly (string | number)[]): string {
  const more = names.length > NAMES_SHOWN_MAX ? ` and ${names.length - NAMES_SHOWN_MAX} more` : '';
  return names.length === 0 ? 'none' : names.slice(0, NAMES_SHOWN_MAX).join(', ') + more;
}
