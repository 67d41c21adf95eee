/**
 * TOP and LOAD: what each group is doing, and who causes it. The caller may have neither a route to the data nodes nor their
 * password, so the leader asks them. TOP has counters, so that the leader need not remember who has asked.
 */
import { sum } from '../../../base';
import { shownCommand } from '../../../commands';
import { infoCounts, parseInfo } from '../../../parts/metrics';
import { hasDirectClients } from '../../../parts/views';
import type { LoadReplyRow, TopRow } from '../api/reply-types';
import type { LinkReply } from '../control-host';
import { readInfo } from '../failover/info-reader';
import type { MoveContext, Question } from '../moves/context';
import type { Reports } from './reports';

const ANSWER_MS_MAX = 1000;
const SLOW_COMMANDS_MAX = 32;
const NAME_CHARS_MAX = 100;
/** The daemons send each other these all the time. */
const OWN_COMMAND = /^cmdstat_(?:ping|info|replconf|psync|slotcache|slowlog|hello|auth|client|config|select)(?:\||$)/;

/** `done` is called once. A master that does not answer in time has no `counters`. */
export function describeTraffic(context: MoveContext, done: (rows: TopRow[]) => void): void {
  const askedMs = context.nowMs;
  const rows = context.host.state.view.groups.flatMap(({ id, master }) =>
    master === null ? [] : { group: id, master: master.id, counters: null as TopRow['counters'] },
  );
  const questions = rows.map((row): Question => [
    row.master,
    ['INFO', 'all'],
    (reply) => (row.counters = countersOf(String(reply), context.nowMs - askedMs)),
  ]);
  context.askAll(questions, ANSWER_MS_MAX, () => done(rows));
}

/** `done` is called once. */
export function describeLoad(context: MoveContext, reports: Reports, done: (rows: LoadReplyRow[]) => void): void {
  const { view } = context.host.state;
  const rows: LoadReplyRow[] = reports.loadsOfProxies().map((each) => ({ ...each, slow: [] }));
  const questions: Question[] = [];
  for (const { engine, master, members } of view.groups) {
    for (const { id } of members) {
      // A master also knows the keys of each user.
      const hasReport = engine === 'slotcache' && (hasDirectClients(view) || id === master?.id);
      const row = { node: id, report: hasReport ? '' : null, slow: [] as LoadReplyRow['slow'] };
      rows.push(row);
      // A replica also logs the writes that it repeats.
      const take = (reply: LinkReply): unknown =>
        (row.slow = slowCommandsOf(reply).filter(({ address }) => address !== '' && address !== master?.id));
      questions.push([id, ['SLOWLOG', 'GET', String(SLOW_COMMANDS_MAX)], take]);
      if (hasReport) questions.push([id, ['SLOTCACHE', 'LOAD'], (reply) => (row.report = String(reply))]);
    }
  }
  context.askAll(questions, ANSWER_MS_MAX, () => done(rows));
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

function slowCommandsOf(reply: LinkReply): LoadReplyRow['slow'] {
  return (Array.isArray(reply) ? reply : []).flatMap((entry: LinkReply) => {
    const [, seconds, microseconds, words, address = '', name = ''] = Array.isArray(entry) ? entry : [];
    if (!Array.isArray(words) || words.length === 0) return [];
    return {
      'at-ms': 1000 * Number(seconds) || 0,
      'duration-us': Number(microseconds) || 0,
      command: shownCommand(words.map(String)),
      address: String(address),
      name: String(name).slice(0, NAME_CHARS_MAX),
    };
  });
}
