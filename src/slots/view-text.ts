/**
 * Reads a view from JSON text that comes from a file or a socket, and that may be truncated, outdated or hostile.
 *
 * This file checks only the shape: that lists are lists and numbers are numbers, and that nothing is
 * too long. The constructor of `ClusterView`, which every view passes, checks the values and whether
 * they are consistent. Unknown properties are ignored, so that an older proxy can follow a newer
 * control plane. Any fault raises a CacheError BAD_VIEW that names the path of the value.
 */
import { COMMON_ENTRIES_MAX, COMMON_KINDS, type CommonEntry, type KeptSetting } from './common';
import { CROSS_SLOT_USES, DATABASE_MODES, type DatabaseEntry, type DatabaseMode } from './databases';
import { DUAL_WRITE_MODES, DUAL_WRITE_PHASES, EXTERNAL_KINDS, FEEDS, type DualWrite } from './dual-write';
import type { Departure, Leftovers, SlotMove } from './moves';
import { parseSlots, slotsText } from './slot-list';
import { SLOT_COUNT } from './slot-of';
import {
  GROUP_MEMBERS_MAX,
  refuse,
  type Engine,
  type GroupParts,
  type GroupState,
  type MemberParts,
  type Role,
} from './groups';

/** `[from, to, group]`: the group owns the slots from `from` to `to`, both included. */
export type SlotRange = readonly [from: number, to: number, group: number];

/** The settings of the cluster by name. An older control plane sends none. */
export type ViewSettings = Readonly<Record<string, number | undefined>>;

/** The JSON form of a view. Slots that are in no range have no owner. */
export interface ViewParts {
  readonly version: number;
  /** See `ClusterView.cluster`. */
  readonly cluster?: string;
  /** See `ClusterView.level`. */
  readonly level?: number;
  readonly settings?: ViewSettings;
  readonly groups: readonly GroupParts[];
  readonly slots: readonly SlotRange[];
  /** See SlotRules. */
  readonly rules?: readonly string[];
  /** Those of `rules` that cover keys with braces. JSON has them apart, because older versions refuse a rule with `{}`. */
  readonly braceRules?: readonly string[];
  readonly databases?: readonly DatabaseEntry[];
  /** The users of the proxies, as lines of ACL LIST. */
  readonly users?: readonly string[];
  readonly common?: readonly CommonEntry[];
  /** @internal */ readonly proxySettings?: readonly KeptSetting[];
  readonly dualWrite?: DualWrite | null;
  /**
   * The owners of held slots. They are not in `slots`, so that a proxy that cannot hold slots refuses their commands,
   * and does not write to a former owner.
   */
  readonly held?: readonly SlotRange[];
  readonly moves?: readonly SlotMove[];
  readonly leftovers?: readonly Leftovers[];
  readonly departures?: readonly Departure[];
}

/** An owner needs at least one slot, so more groups than slots make no sense. */
export const GROUPS_MAX = SLOT_COUNT;
export const USERS_MAX = 1000;
export const DATABASE_ENTRIES_MAX = 4096;
/** Longest JSON text that is parsed as a view; {@link GROUPS_MAX} full groups fit twice. */
export const VIEW_CHARS_MAX = 64 * 1024 * 1024;

/** Reads the parts of a view from its JSON text, or from the result of `JSON.parse`. @throws CacheError BAD_VIEW */
export function readViewParts(source: unknown): ViewParts {
  const view = record(typeof source === 'string' ? parseJson(source) : source, 'the view');
  return {
    version: number(view['version'], 'version'),
    cluster: text(view['cluster'] ?? '', 'cluster'),
    level: number(view['level'] ?? 0, 'level'),
    settings: readSettings(record(view['settings'] ?? {}, 'settings')),
    groups: list(view['groups'], 'groups', GROUPS_MAX).map(readGroup),
    slots: list(view['slots'], 'slots', SLOT_COUNT).map(readRange),
    rules: texts(view['rules'], 'rules'),
    braceRules: texts(view['braceRules'], 'braceRules'),
    databases: list(view['databases'] ?? [], 'databases', DATABASE_ENTRIES_MAX).map(readDatabase),
    common: list(view['common'] ?? [], 'common', COMMON_ENTRIES_MAX).map(readCommon),
    proxySettings: list(view['proxySettings'] ?? [], 'proxySettings', COMMON_ENTRIES_MAX).map((entry, index) =>
      readKept(entry, `proxySettings[${index}]`),
    ),
    users: texts(view['users'], 'users'),
    dualWrite: view['dualWrite'] === undefined ? null : readDualWrite(record(view['dualWrite'], 'dualWrite')),
    held: list(view['held'] ?? [], 'held', SLOT_COUNT).map(readRange),
    moves: list(view['moves'] ?? [], 'moves', SLOT_COUNT).map(readMove),
    leftovers: list(view['leftovers'] ?? [], 'leftovers', GROUPS_MAX).map(readLeftovers),
    departures: list(view['departures'] ?? [], 'departures', GROUPS_MAX * SLOT_COUNT).map(readDeparture),
  };
}

function readSettings(settings: Record<string, unknown>): ViewSettings {
  return Object.fromEntries(Object.entries(settings).map(([name, value]) => [name, number(value, 'a setting')]));
}

function readGroup(value: unknown, index: number): GroupParts {
  const path = `groups[${index}]`;
  const group = record(value, path);
  return {
    id: number(group['id'], `${path}.id`),
    epoch: number(group['epoch'], `${path}.epoch`),
    // `makeGroup` checks these two words. A view of an older control plane does not have them.
    engine: text(group['engine'] ?? 'redis', `${path}.engine`) as Engine,
    state: text(group['state'] ?? 'serving', `${path}.state`) as GroupState,
    masterRunId: text(group['masterRunId'] ?? '', `${path}.masterRunId`),
    members: list(group['members'], `${path}.members`, GROUP_MEMBERS_MAX).map((member, at) =>
      readMember(member, `${path}.members[${at}]`),
    ),
  };
}

function readMember(value: unknown, path: string): MemberParts {
  const member = record(value, path);
  return {
    host: text(member['host'], `${path}.host`),
    port: number(member['port'], `${path}.port`),
    zone: text(member['zone'], `${path}.zone`),
    // `makeMember` checks this word.
    role: text(member['role'], `${path}.role`) as Role,
    ...(member['node'] !== undefined && { node: text(member['node'], `${path}.node`) }),
    ...('health' in member && { health: member['health'] === 'loading' ? 'loading' : 'fail' }),
    ...('announcement' in member && { announcement: text(member['announcement'], `${path}.announcement`) }),
  };
}

function readDatabase(value: unknown, index: number): DatabaseEntry {
  const path = `databases[${index}]`;
  const { change, database, home, mayDivide, mode, since, uses } = record(value, path);
  const modeOf = (word: unknown): DatabaseMode =>
    DATABASE_MODES.find((each) => each === word) ?? refuse(`${path} has an unknown mode`);
  const next = record(change ?? {}, `${path}.change`);
  const examples = Object.entries(record(uses ?? {}, `${path}.uses`))
    .filter(([use]) => CROSS_SLOT_USES.some((each) => each === use))
    .map(([use, example]) => [use, text(example, `${path}.uses`)] as const);
  return {
    database: number(database, `${path}.database`),
    mode: modeOf(mode),
    ...(home !== undefined && { home: number(home, `${path}.home`) }),
    ...(since !== undefined && { since: number(since, `${path}.since`) }),
    ...(change !== undefined && {
      change: {
        mode: modeOf(next['mode']),
        version: number(next['version'], `${path}.change.version`),
        ...(next['group'] !== undefined && { group: number(next['group'], `${path}.change.group`) }),
      },
    }),
    ...(examples.length > 0 && { uses: Object.fromEntries(examples) }),
    ...(mayDivide === true && { mayDivide }),
  };
}

function readCommon(entry: unknown, index: number): CommonEntry {
  const path = `common[${index}]`;
  const { kind } = record(entry, path);
  return {
    kind: COMMON_KINDS.find((each) => each === kind) ?? refuse(`${path} has an unknown kind`),
    ...readKept(entry, path),
  };
}

function readKept(entry: unknown, path: string): KeptSetting {
  const { name, value, version } = record(entry, path);
  return {
    name: text(name, `${path}.name`),
    value: text(value, `${path}.value`),
    version: number(version, `${path}.version`),
  };
}

function readDualWrite(fields: Record<string, unknown>): DualWrite {
  const word = <Word>(name: string, words: readonly Word[]): Word =>
    words.find((each) => each === fields[name]) ?? refuse(`dualWrite.${name} is not one of ${words.join(', ')}`);
  return {
    id: text(fields['id'], 'dualWrite.id'),
    host: text(fields['host'], 'dualWrite.host'),
    port: number(fields['port'], 'dualWrite.port'),
    external: word('external', ['source', 'target'] as const),
    isForced: word('isForced', [true, false]),
    mode: word('mode', DUAL_WRITE_MODES),
    phase: word('phase', DUAL_WRITE_PHASES),
    mirror: text(fields['mirror'], 'dualWrite.mirror'),
    epoch: number(fields['epoch'], 'dualWrite.epoch'),
    verification: number(fields['verification'], 'dualWrite.verification'),
    version: number(fields['version'], 'dualWrite.version'),
    ...('kind' in fields && { kind: word('kind', EXTERNAL_KINDS) }),
    ...('masterName' in fields && { masterName: text(fields['masterName'], 'dualWrite.masterName') }),
    ...('seeds' in fields && { seeds: texts(fields['seeds'], 'dualWrite.seeds') }),
    ...('feed' in fields && { feed: word('feed', FEEDS) }),
    ...('skipsUnknownKeys' in fields && { skipsUnknownKeys: word('skipsUnknownKeys', [true, false]) }),
    ...('access' in fields && { access: text(fields['access'], 'dualWrite.access') }),
    ...('checksName' in fields && { checksName: word('checksName', [true, false]) }),
  };
}

function readMove(value: unknown, index: number): SlotMove {
  const path = `moves[${index}]`;
  const move = record(value, path);
  const numberAt = (name: string): number => number(move[name], `${path}.${name}`);
  const textAt = (name: string): string => text(move[name], `${path}.${name}`);
  return {
    id: numberAt('id'),
    attempt: numberAt('attempt'),
    hold: numberAt('hold'),
    mayCopy: move['mayCopy'] === true,
    slots: textAt('slots'),
    source: numberAt('source'),
    target: numberAt('target'),
    exporter: textAt('exporter'),
    importer: textAt('importer'),
    latencyPercent: numberAt('latencyPercent'),
    pendingMb: numberAt('pendingMb'),
  };
}

function readLeftovers(value: unknown, index: number): Leftovers {
  const path = `leftovers[${index}]`;
  const { group, slots } = record(value, path);
  return { group: number(group, `${path}.group`), slots: text(slots, `${path}.slots`) };
}

function readDeparture(value: unknown, index: number): Departure {
  const path = `departures[${index}]`;
  const fields = record(value, path);
  return {
    group: number(fields['group'], `${path}.group`),
    slots: slotsText(parseSlots(text(fields['slots'], `${path}.slots`))),
    version: number(fields['version'], `${path}.version`),
  };
}

function readRange(value: unknown, index: number): SlotRange {
  const path = `slots[${index}]`;
  const range = list(value, path, 3);
  return [number(range[0], `${path}[0]`), number(range[1], `${path}[1]`), number(range[2], `${path}[2]`)];
}

function parseJson(source: string): unknown {
  if (source.length > VIEW_CHARS_MAX) refuse(`the view is longer than ${VIEW_CHARS_MAX} characters`);
  try {
    return JSON.parse(source);
  } catch (cause) {
    return refuse('the view is not JSON', cause);
  }
}

function record(value: unknown, path: string): Record<string, unknown> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) refuse(`${path} is not an object`);
  return value as Record<string, unknown>;
}

function list(value: unknown, path: string, lengthMax: number): unknown[] {
  if (!Array.isArray(value)) refuse(`${path} is not a list`);
  if (value.length > lengthMax) refuse(`${path} has more than ${lengthMax} entries`);
  return value;
}

function texts(value: unknown, path: string): string[] {
  return list(value ?? [], path, USERS_MAX).map((each) => text(each, path));
}

function number(value: unknown, path: string): number {
  return typeof value === 'number' ? value : refuse(`${path} is not a number`);
}

function text(value: unknown, path: string): string {
  return typeof value === 'string' ? value : refuse(`${path} is not a string`);
}
