/**
 * Reads from a data node's INFO the fields that a change of master depends on.
 *
 * Stock Redis 5 to 7, Valkey and our servers use the same names. A missing field gets the value that promises least.
 * INFO comes four times a second from every data node, so one pass picks the needed fields from some two hundred lines.
 */
import type { MemberReport } from '../../../failover';
import { savedBytesMaxIn } from '../../../parts/metrics';
import { isOutdatedVersion } from '../../../slots';

/** The `replica-priority` of a member that has not said its own. */
export const DEFAULT_PRIORITY = 100;
/** Replication ids and run ids have 40 characters; hosts may have more. */
const PRINTABLE = /^[ -~]{0,255}$/;
const ANNOUNCEMENT = /^[!-~]{1,4096}$/;
/** The name of each field that is read here must begin with one of these patterns. */
const NEEDED_NAMES = `slotcache_ master_ slave_ role run_id second_repl_ connected_slaves loading async_loading
  aof_enabled aof_last_[bw] rdb_last_bgsave_status current_save_ maxmemory used_memory(?:_dataset)?\\b number_of_libraries
  server_time_usec`;
const NEEDED = new RegExp(`\n((?:${NEEDED_NAMES.split(/\s+/).join('|')})\\w*):([^\r]*)`, 'g');
const SAVES = {
  aof_last_write_status: 'write to the append-only file',
  aof_last_bgrewrite_status: 'rewrite of the append-only file',
  rdb_last_bgsave_status: 'snapshot',
};

/** The parsed INFO. */
export interface NodeInfo {
  readonly report: MemberReport;
  /** The id of the node; '' if it has none. */
  readonly node: string;
  /** Its version of slotcache; '' for a stock server, and in the short INFO. */
  readonly release?: string;
  /** Whether it is a cache-server that follows config servers, and is too old for these. */
  readonly isOutdated: boolean;
  /** Only a cache-server that follows config servers lists them. */
  readonly capabilities?: readonly string[] | undefined;
  /** The cluster and the group to which its data belong; '' and −1 if it does not say. */
  readonly cluster: string;
  readonly dataGroup: number;
  /** Why it takes no role; '' if nothing keeps it from that. */
  readonly identityError: string;
  /** No master of a lower epoch has or gets a grant of this node. It is Infinity for a server that never grants. */
  readonly fencedEpoch: number;
  /** Who gives it its lease: `config`, `group` or `none`; '' if it does not say. */
  readonly leaseSource: string;
  /** Milliseconds since the config servers answered it: Infinity if they never did, and 0 if it does not say. */
  readonly renewedMsAgo: number;
  /** The role that the node has from its lease (`slotcache_duty`); '' for stock servers. */
  readonly duty: string;
  /** Why the replica stopped following its master; '' if it did not. Only our own servers say so. */
  readonly replicationError: string;
  /** Whether this replica gets the stream, but has not caught up since it connected. */
  readonly isCatchingUp?: boolean;
  readonly hasLibraries: boolean;
  /** As a master, it takes no writes with fewer replicas than this. */
  readonly replicasNeeded?: number;
  /** Whether it keeps files; null if only its setting `save` can tell. */
  readonly keepsFiles?: boolean | null;
  readonly hasLog?: boolean;
  /** Its `write-quorum`. For `auto` the number is 0. */
  readonly writeQuorum?: number;
  readonly hasAutoQuorum?: true;
  /** Whether too few replicas confirm the writes of this master. */
  readonly lacksQuorum?: boolean;
  /** Whether this master has paused writes in order to stop. */
  readonly isStopping?: boolean;
  /** The seconds since this master heard each replica that is online; null if it does not say. */
  readonly replicaLags?: readonly number[] | null;
  /** Whether its policy also evicts keys that have no expiry. */
  readonly evictsAnyKey?: boolean;
  /** See `Member.announcement`. */
  readonly announcement?: string;
  readonly policy?: string;
  /** Its `value-compression`, and what that saves and may save. A stock server does not say. */
  readonly compression?: {
    readonly setting: string;
    readonly savedBytes: number;
    readonly savedBytesMax: number;
    /** The memory that a plain byte took when it last compressed all values; null if it does not know. */
    readonly density: number | null;
    /** What keeps it from saving more; '' if nothing does. */
    readonly obstacle?: string;
  };
  /** The settings of the cluster for which its flags or its file have other values. */
  readonly overridden?: readonly string[];
  /** The time by which its keys expire, and what it has added to that of its machine for this. */
  readonly clock?: { readonly wallMs: number; readonly correctionMs: number };
  /** See views/deletions.ts. */
  readonly deletions?: string;
  /** The earliest second that it can restore, as Unix time. It is missing if the node keeps no history. */
  readonly historySince?: number;
  readonly isHistoryWhole?: boolean;
  /** See views/room.ts. */
  readonly room?: string;
  /** The free bytes of its disk, if they are few. */
  readonly lowDiskBytes?: number;
  /** Whether it has been at its `memory-limit` for seconds. */
  readonly isMemoryShort?: boolean;
  /** The files with data that it has given up: how many, their size, and the path of the newest. */
  readonly setAside?: { readonly count: number; readonly bytes: number; readonly path: string };
  /** `maxBytes` is 0 without a limit. */
  readonly memory: {
    readonly usedBytes: number;
    readonly maxBytes: number;
    readonly evicts: boolean;
    /** What eviction can win. It is known only while the node is nearly full, and else is all or nothing. */
    readonly evictableBytes?: number;
    /** What the caches of openCache have. They give way to a move too. */
    readonly cacheBytes?: number;
  };
  /** The users that are near their limits and cannot evict, each with its share of that limit. */
  readonly fullUsers?: readonly (readonly [name: string, share: number])[];
  /** How far its load, its full synchronisation and its own snapshot are. A number is 0 if it is unknown. */
  readonly work?: Readonly<
    Record<'loadedBytes' | 'loadBytes' | 'receivedBytes' | 'snapshotBytes' | 'checkedBytes' | 'savedShare', number>
  >;
  /** These are present only while they have a value. They say why it cannot connect to its master, and to a config server. */
  readonly linkError?: string;
  readonly configError?: string;
  readonly failedSave?: string;
  /** When its certificate ends, if that is soon. */
  readonly certificateEnd?: string;
}

/** Parses the text of an INFO reply. Returns null if it has no role, because then it is not an INFO reply. */
export function readInfo(text: string): NodeInfo | null {
  const fields = neededFields(text);
  const word = (name: string): string => printable(fields.get(name) ?? '');
  const role = word('role');
  if (role !== 'master' && role !== 'slave') return null;
  const number = (name: string, otherwise: number): number => wholeNumber(word(name), otherwise);
  const isReplica = role === 'slave';
  const formerEnd = number('second_repl_offset', -1);
  const capabilities = fields.get('slotcache_capabilities')?.split(' ');
  const hasSyncReport = capabilities !== undefined;
  const acknowledgedOffset = number('slotcache_acknowledged_offset', -1);
  const report: MemberReport = {
    runId: word('run_id'),
    role: isReplica ? 'replica' : 'master',
    stream: word('master_replid'),
    offset: number(isReplica ? 'slave_repl_offset' : 'master_repl_offset', -1),
    formerStream: formerEnd > 0 ? word('master_replid2') : '',
    // `second_repl_offset` is the offset of the first byte after the former stream.
    formerOffset: formerEnd > 0 ? formerEnd - 1 : -1,
    priority: number('slave_priority', DEFAULT_PRIORITY),
    masterHost: isReplica ? word('master_host') : '',
    masterPort: isReplica ? number('master_port', 0) : 0,
    ...linkOf(word),
    isLoading: word('loading') === '1' || word('async_loading') === '1',
    isPending: word('slotcache_pending') === '1',
    hasKeys: /^db\d+:keys=[1-9]/m.test(text),
    ...(!isReplica && acknowledgedOffset >= 0 && { acknowledgedOffset }),
    ...(hasSyncReport && {
      isLeftBehind: word('slotcache_left_behind') === '1',
      cleanRunIds: word('slotcache_clean_runs').split(' ').filter(Boolean),
    }),
    ...filesOf(word),
  };
  const renewedMsAgo = number('slotcache_renewed_ms_ago', 0);
  return {
    report,
    node: word('slotcache_node'),
    ...versionOf(word),
    capabilities,
    cluster: word('slotcache_cluster'),
    dataGroup: number('slotcache_data_group', -1),
    identityError: word('slotcache_identity_error'),
    fencedEpoch: fields.has('slotcache_fenced_epoch') ? number('slotcache_fenced_epoch', -1) : Infinity,
    leaseSource: word('slotcache_lease_source') || (word('slotcache_lease_ms') === '0' ? 'none' : ''),
    renewedMsAgo: renewedMsAgo < 0 ? Infinity : renewedMsAgo,
    duty: word('slotcache_duty'),
    replicationError: word('slotcache_replication_error'),
    ...(word('slotcache_catching_up') === '1' && { isCatchingUp: true }),
    hasLibraries: number('number_of_libraries', 0) > 0,
    replicasNeeded: number('slotcache_replicas_needed', 0),
    keepsFiles: hasSyncReport ? word('slotcache_keeps_files') !== '0' : word('aof_enabled') !== '0' || null,
    writeQuorum: number('slotcache_write_quorum', 0),
    ...(word('slotcache_write_quorum') === 'auto' && { hasAutoQuorum: true }),
    lacksQuorum: word('slotcache_lacks_quorum') === '1',
    isStopping: word('slotcache_stopping') === '1',
    replicaLags: isReplica || !fields.has('connected_slaves') ? null : replicaLagsOf(text),
    ...memoryOf(fields, text),
    work: workOf((name) => number(name, 0)),
    ...historyOf(fields),
    ...faultsOf(word),
    ...settingsOf(word, fields.get('slotcache_announcement')),
  };
}

function memoryOf(
  fields: ReadonlyMap<string, string>,
  text: string,
): Pick<NodeInfo, 'evictsAnyKey' | 'fullUsers' | 'memory'> {
  const number = (name: string, otherwise: number): number => wholeNumber(fields.get(name) ?? '', otherwise);
  const policy = fields.get('maxmemory_policy') ?? '';
  // A cache-server counts only its data against maxmemory, and not the heap of V8.
  const usedBytes = number(fields.get('slotcache_duty') ? 'used_memory_dataset' : 'used_memory', 0);
  const evicts = policy !== 'noeviction';
  const evictsAnyKey = policy.startsWith('allkeys-');
  const hasVictims = evictsAnyKey || (evicts && /^db\d+:keys=\d+,expires=[1-9]/m.test(text));
  const evictableBytes = number(
    'slotcache_evictable_bytes',
    hasVictims ? usedBytes : number('slotcache_willing_bytes', 0),
  );
  const fullUsers = Array.from(
    new URLSearchParams(fields.get('slotcache_full_users')),
    ([name, share]) => [name, Number(share)] as const,
  );
  return {
    evictsAnyKey,
    memory: {
      usedBytes,
      maxBytes: number('maxmemory', 0),
      evicts,
      evictableBytes,
      cacheBytes: number('slotcache_cache_bytes', 0),
    },
    ...(fullUsers.length > 0 && { fullUsers }),
  };
}

function neededFields(text: string): Map<string, string> {
  const fields = new Map<string, string>();
  const lines = text.startsWith('#') ? text : `\n${text}`;
  for (let match; (match = NEEDED.exec(lines)) !== null;) fields.set(match[1], match[2]);
  return fields;
}

/** A replica that catches up says that its link is down. A failover needs the true state, and judges the lag by the offsets. */
function linkOf(word: (name: string) => string): Pick<MemberReport, 'isLinkUp' | 'isSyncing' | 'linkDownSeconds'> {
  const isLinkUp = word('master_link_status') === 'up' || word('slotcache_catching_up') === '1';
  return {
    isLinkUp,
    linkDownSeconds: isLinkUp ? 0 : wholeNumber(word('master_link_down_since_seconds'), -1),
    isSyncing: word('master_sync_in_progress') === '1' && word('slotcache_catching_up') !== '1',
  };
}

function filesOf(word: (name: string) => string): Pick<MemberReport, 'hasUnpositionedLog' | 'keptRunId'> {
  return {
    ...(word('slotcache_kept_run') !== '' && { keptRunId: word('slotcache_kept_run') }),
    ...(word('aof_enabled') === '1' && word('slotcache_duty') === '' && { hasUnpositionedLog: true }),
  };
}

function workOf(number: (name: string) => number): NonNullable<NodeInfo['work']> {
  const keys = number('current_save_keys_total');
  return {
    loadedBytes: number('loading_loaded_bytes'),
    loadBytes: number('loading_total_bytes'),
    receivedBytes: number('master_sync_read_bytes'),
    snapshotBytes: number('master_sync_total_bytes'),
    checkedBytes: number('slotcache_sync_checked_bytes'),
    savedShare: keys === 0 ? 0 : number('current_save_keys_processed') / keys,
  };
}

function historyOf(fields: ReadonlyMap<string, string>): Partial<NodeInfo> {
  const historySince = Number(fields.get('slotcache_history_since'));
  const deletions = fields.get('slotcache_deletions');
  return {
    ...(historySince > 0 && { historySince, isHistoryWhole: fields.has('slotcache_history_whole') }),
    ...(deletions !== undefined && { deletions }),
  };
}

function versionOf(word: (name: string) => string): Pick<NodeInfo, 'release' | 'isOutdated'> {
  const release = word('slotcache_version');
  return { release, isOutdated: word('slotcache_duty') !== '' && isOutdatedVersion(release) };
}

function faultsOf(word: (name: string) => string): Partial<NodeInfo> {
  const faults = {
    linkError: word('slotcache_link_error'),
    configError: word('slotcache_config_error'),
    failedSave: Object.entries(SAVES).find(([field]) => word(field) === 'err')?.[1] ?? '',
    certificateEnd: word('slotcache_certificate_end'),
  };
  const lowDiskBytes = wholeNumber(word('slotcache_low_disk_bytes'), -1);
  const [, count, bytes, path] = /^(\d+) (\d+) (.+)$/.exec(word('slotcache_set_aside')) ?? [];
  const wallMs = Number(word('server_time_usec')) / 1000;
  return {
    ...(wallMs > 0 && { clock: { wallMs, correctionMs: Number(word('slotcache_clock_correction_ms')) || 0 } }),
    ...(path !== undefined && { setAside: { count: Number(count), bytes: Number(bytes), path } }),
    ...Object.fromEntries(Object.entries(faults).filter(([, text]) => text !== '')),
    ...(lowDiskBytes >= 0 && { lowDiskBytes }),
    ...(word('slotcache_memory_short') === '1' && { isMemoryShort: true }),
  };
}

function settingsOf(word: (name: string) => string, announcement = ''): Partial<NodeInfo> {
  // A data node of 0.6.0 says `auto` only in a field of its own.
  const setting = word('slotcache_auto_compression') === '1' ? 'auto' : word('slotcache_value_compression');
  const density = Number(word('slotcache_compression_density')) || null;
  const savedBytes = wholeNumber(word('slotcache_compression_saved_bytes'), 0);
  const obstacle = word('slotcache_compression_obstacle');
  return {
    ...(ANNOUNCEMENT.test(announcement) && { announcement }),
    hasLog: word('aof_enabled') === '1',
    policy: word('maxmemory_policy'),
    ...(word('slotcache_room') !== '' && { room: word('slotcache_room') }),
    ...(setting !== '' && {
      compression: { setting, savedBytes, savedBytesMax: savedBytesMaxIn(word), density, obstacle },
      overridden: word('slotcache_overridden').split(' '),
    }),
  };
}

function replicaLagsOf(text: string): number[] {
  return Array.from(text.matchAll(/\nslave\d+:.*?,state=online,.*?lag=(\d+)/g), ([, seconds]) => Number(seconds));
}

/** The values are stored, shown and logged, so only short printable text is accepted. */
export function printable(text: string): string {
  return text !== '' && PRINTABLE.test(text) ? text : '';
}

function wholeNumber(text: string, otherwise: number): number {
  return text !== '' && /^-?\d{1,16}$/.test(text) ? Number(text) : otherwise;
}
