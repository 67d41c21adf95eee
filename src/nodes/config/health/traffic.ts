/**
 * TOP: what each group is doing. The caller may have neither a route to the data nodes nor their password, so the leader
 * asks the masters. The reply has counters, so that the leader need not remember who has asked.
 */
import { groupBy, sum } from '../../../base';
import { nameAndKeyIn } from '../../../commands';
import { infoCounts, parseInfo } from '../../../parts/metrics';
import type { Group } from '../../../slots';
import type { TopRow } from '../api/reply-types';
import type { LinkReply } from '../control-host';
import { readInfo } from '../failover/info-reader';
import type { MoveContext } from '../moves/context';
import type { Reports } from './reports';

const ANSWER_MS_MAX = 1000;
const SHOWN_MAX = 5;
/** The daemons send each other these all the time. */
const OWN_COMMAND = /^cmdstat_(?:ping|info|replconf|psync|slotcache|slowlog|hello|auth|client|config|select)(?:\||$)/;

/** `done` is called once. A master that does not answer in time has no `counters`. */
export function describeTraffic(context: MoveContext, reports: Reports, done: (rows: TopRow[]) => void): void {
  const { state, world } = context.host;
  const hotKeys = reports.hotKeys();
  const groups = state.view.groups.filter(({ master }) => master !== null);
  const rows = groups.map((group): TopRow => ({ ...headOf(group, hotKeys), counters: null, 'slow-commands': [] }));
  let missing = 2 * groups.length;
  if (missing === 0) return done(rows);
  const end = (): void => {
    missing = 0;
    cancel();
    done(rows);
  };
  const cancel = world.timers.after(ANSWER_MS_MAX, end);
  const askedMs = world.clock.monotonicMs();
  for (const [i, { master }] of groups.entries()) {
    const ask = (words: string[], partOf: (reply: LinkReply) => Partial<TopRow>): void =>
      context.ask(master!.id, words, (reply) => {
        if (missing === 0) return;
        if (!(reply instanceof Error)) rows[i] = { ...rows[i], ...partOf(reply) };
        missing--;
        if (missing === 0) end();
      });
    ask(['INFO', 'all'], (reply) => ({ counters: countersOf(String(reply), world.clock.monotonicMs() - askedMs) }));
    ask(['SLOWLOG', 'GET', String(SHOWN_MAX)], (reply) => ({ 'slow-commands': slowCommandsOf(reply) }));
  }
}

function headOf(
  { id, master }: Group,
  all: ReturnType<Reports['hotKeys']>,
): Omit<TopRow, 'counters' | 'slow-commands'> {
  const byKey = groupBy(
    all.filter(({ group }) => group === id),
    ({ key }) => key,
  );
  const hotKeys = Array.from(byKey, ([key, ofProxies]) => ({
    key: Buffer.from(key, 'latin1').toString(),
    requests: Math.round(sum(ofProxies, ({ requests }) => requests)),
  }));
  return {
    group: id,
    master: master!.id,
    'hot-keys': hotKeys.sort((a, b) => b.requests - a.requests).slice(0, SHOWN_MAX),
  };
}

function countersOf(text: string, roundTripMs: number): TopRow['counters'] {
  const info = readInfo(text);
  if (info === null) return null;
  const fields = parseInfo(text);
  const whole = (value: number | string | undefined): number => Math.round(Number(value)) || 0;
  const countsOf = (name: RegExp, except = /^$/): Map<string, number>[] =>
    [...fields].filter(([each]) => name.test(each) && !except.test(each)).map(([, value]) => infoCounts(value));
  const commands = countsOf(/^cmdstat_/, OWN_COMMAND);
  const offsets = countsOf(/^slave\d+$/).map((counts) => whole(counts.get('offset')));
  return {
    'run-id': info.report.runId,
    'at-us': whole(fields.get('server_time_usec')) || 1e6 * whole(fields.get('uptime_in_seconds')),
    requests: sum(commands, (counts) => whole(counts.get('calls'))),
    'command-us': sum(commands, (counts) => whole(counts.get('usec'))),
    hits: whole(fields.get('keyspace_hits')),
    misses: whole(fields.get('keyspace_misses')),
    evictions: whole(fields.get('evicted_keys')),
    keys: sum(countsOf(/^db\d+$/), (counts) => whole(counts.get('keys'))),
    'used-bytes': info.memory.usedBytes,
    'max-bytes': info.memory.maxBytes,
    ...(fields.has('slotcache_compression') && {
      'saved-bytes': whole(fields.get('slotcache_compression_saved_bytes')),
      'compression-us': whole(1e6 * Number(fields.get('slotcache_compression_cpu_seconds'))),
    }),
    ...(fields.has('slotcache_hit_ratio_at_2x') && {
      'hits-ppm': whole(1e6 * Number(fields.get('slotcache_hit_ratio_at_1x'))),
      'hits-at-double-ppm': whole(1e6 * Number(fields.get('slotcache_hit_ratio_at_2x'))),
    }),
    'lag-bytes': offsets.length === 0 ? null : Math.max(0, info.report.offset - Math.min(...offsets)),
    'round-trip-us': whole(1000 * roundTripMs),
  };
}

/** Of the words of a command, only its name and its first key are passed on, because the others may be values or passwords. */
function slowCommandsOf(reply: LinkReply): TopRow['slow-commands'] {
  return (Array.isArray(reply) ? reply : []).flatMap((entry: LinkReply) => {
    const [, seconds, microseconds, words] = Array.isArray(entry) ? entry : [];
    if (!Array.isArray(words) || words.length === 0) return [];
    const { key, name } = nameAndKeyIn(words.map(String));
    return { 'at-ms': 1000 * Number(seconds) || 0, 'duration-us': Number(microseconds) || 0, command: name, key };
  });
}
