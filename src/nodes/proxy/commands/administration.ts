/**
 * Commands that show or change the proxy itself: its settings, users, slow log, hot keys and requests by slot.
 */
import { aclHandlers } from '../../../parts/acl';
import { rewriteSettingsFile, sum } from '../../../base';
import { commonServerHandlers, introspectionHandlers, replyError } from '../../../commands';
import { LISTENER_SETTINGS } from '../../../net';
import type { ReplyWriter } from '../../../resp';
import { mergeRows, replySlowEntries, slowEntryCount, type SlowEntry } from '../../../parts/sessions';
import type { SlowRequest } from '../reports/slow-log';
import { sentinelInfo } from './discovery';
import { info, resetStatistics } from './info-query';
import { afterBarrier, replyValue, type LocalCommand, type LocalCommands, type ReplyValue } from './local-call';

const HOT_KEYS_DEFAULT = 10;
const HOT_MEASURES = ['requests', 'bytes', 'writes'] as const;
const MANAGED_USERS = "ERR the users of this proxy come from the config servers; use 'slotcache users'";

export const administrationCommands: LocalCommands = {
  ...aclHandlers,
  ...commonServerHandlers,
  ...introspectionHandlers,
  'ACL DELUSER': unlessManaged(aclHandlers['ACL DELUSER']),
  'ACL LOAD': unlessManaged(aclHandlers['ACL LOAD']),
  'ACL SAVE': unlessManaged(aclHandlers['ACL SAVE']),
  'ACL SETUSER': unlessManaged(aclHandlers['ACL SETUSER']),
  'CONFIG RESETSTAT': resetStatistics,

  'CONFIG REWRITE'({ node, reply }) {
    if (!node.isFollower) node.users.updateSettings();
    replyResult(reply, rewriteSettingsFile(node.settings, node.configFile));
  },

  'CONFIG SET': (call) =>
    replyResult(call.reply, call.node.settings.change(call.textsFrom(2), false, LISTENER_SETTINGS)),
  'DEBUG ERROR': (call) => replyError(call.reply, call.byteStringsFrom(2)[0]),
  INFO: (call) => (call.session.mode === 'sentinel' ? sentinelInfo(call) : info(call)),

  'PROXY DRAIN'({ node, reply }) {
    node.drain.begin();
    reply.ok();
  },

  'PROXY HOTKEYS': afterBarrier((call) => {
    const { node, session } = call;
    const measure = call.argc === 2 ? 'requests' : HOT_MEASURES.find((word) => call.is(2, word));
    if (measure === undefined || call.argc > 4) return call.syntaxError();
    const count = Math.max(0, call.argc === 4 ? call.clampedInteger(3) : HOT_KEYS_DEFAULT);
    if (Number.isNaN(count)) return;
    session.beginTask();
    node.workers.askAll('keyLoad', undefined, (answers) => {
      const cached = new Set(answers.flatMap((each) => each.cached));
      const all = mergeRows(answers.flatMap(({ keys }) => keys));
      const allRequests = Math.round(sum(all, ({ requests }) => requests));
      const largest = all.filter((row) => row[measure] > 0).sort((a, b) => b[measure] - a[measure]);
      const top = largest.slice(0, count).map((row) => ({
        key: row.name,
        database: row.database,
        ...Object.fromEntries(HOT_MEASURES.map((name) => [name, Math.round(row[name])])),
        samples: row.samples,
        cached: Number(cached.has(`${row.database} ${row.name}`)),
        'all-requests': allRequests,
      }));
      session.endTask((reply) => replyValue(reply, top));
    });
  }),

  'PROXY SLOTSTATS': afterBarrier(({ node, session }) => {
    session.beginTask();
    node.workers.askAll('slotRequests', undefined, (lists) => {
      const requests = lists[0].map((_, slot) => sum(lists, (list) => list[slot]));
      session.endTask((reply) => replyValue(reply, { processes: lists.length, requests }));
    });
  }),

  'PROXY SLOWLOG': showSlowLog((reply, entries) => replyValue(reply, entries.map(describeSlow))),
  'SLOWLOG GET': showSlowLog(replySlowEntries),
  'SLOWLOG LEN': ({ node, reply }) => reply.integer(node.tracing.slowLog.entries.size),

  'SLOWLOG RESET'({ node, reply }) {
    node.tracing.slowLog.entries.clear();
    reply.ok();
  },
};

function unlessManaged(handler: LocalCommand): LocalCommand {
  return (call) => (call.node.isFollower ? call.reply.error(MANAGED_USERS) : handler(call));
}

function replyResult(reply: ReplyWriter, error: string | null): void {
  if (error === null) reply.ok();
  else reply.error(error);
}

function showSlowLog(write: (reply: ReplyWriter, entries: (SlowEntry & SlowRequest)[]) => void): LocalCommand {
  return afterBarrier((call) => {
    const { node, session } = call;
    const count = slowEntryCount(call);
    if (Number.isNaN(count)) return;
    session.beginTask();
    node.workers.askAll('slowLog', count, (lists) => {
      const newestFirst = lists.flat().sort((a, b) => b.unixSeconds - a.unixSeconds);
      session.endTask((reply) => write(reply, newestFirst.slice(0, count)));
    });
  });
}

function describeSlow(entry: SlowEntry & SlowRequest): ReplyValue {
  const { address, id, microseconds, server, stages, unixSeconds, words } = entry;
  const times = Object.entries(stages).map(([name, ms]) => [`${name}-us`, Math.round(ms * 1000)] as const);
  return {
    id,
    time: unixSeconds,
    command: words,
    client: address,
    server,
    'total-us': microseconds,
    ...Object.fromEntries(times),
  };
}
