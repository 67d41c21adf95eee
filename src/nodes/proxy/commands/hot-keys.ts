/**
 * HOTKEYS. It is about the time and the bytes of servers, so every master measures, and the proxy makes one report of
 * theirs. PROXY HOTKEYS shows the rates at the proxy instead.
 *
 * A master that has taken over since START has no report, and is left out.
 */
import { parseInteger, sum } from '../../../base';
import { replyValue, type ReplyValue } from '../../../commands';
import type { ReplyWriter } from '../../../resp';
import type { ProxyNode } from '../proxy-node';
import { contentOf, elementsOf, integerOf, isNull } from '../servers/replies';
import { askAll, toAllGroups, unlessError } from './fan-out';
import type { LocalCommands } from './local-call';
import type { PartReplies } from './merge';

const COUNT_DEFAULT = 10;
/** The other numbers of a report are added up. */
const SAME_FOR_ALL = /^(?:tracking-active|sample-ratio|collection-)/;

/** The COUNT of the last START through each proxy. Reports do not have it. */
const counts = new WeakMap<ProxyNode, number>();

export const hotKeysCommands: LocalCommands = {
  'HOTKEYS GET'({ node, session }) {
    askAll(
      session,
      node,
      unlessError((parts, reply) => mergeReports(parts, reply, counts.get(node) ?? COUNT_DEFAULT)),
    );
  },

  'HOTKEYS RESET': toAllGroups('all ok'),

  'HOTKEYS START'(call) {
    const { node, session } = call;
    let count = COUNT_DEFAULT;
    for (let i = 3; i < call.argc; i++) if (call.is(i - 1, 'count')) count = parseInteger(call.arg(i)) || count;
    const started = unlessError((_, reply) => {
      counts.set(node, count);
      reply.ok();
    });
    askAll(session, node, started);
  },

  'HOTKEYS STOP': toAllGroups(
    unlessError((parts, reply) => reply.raw(parts.find((part) => !isNull(part)) ?? parts[0])),
  ),
};

function mergeReports(parts: PartReplies, reply: ReplyWriter, count: number): void {
  const reports = parts.flatMap(elementsOf).map(pairsOf);
  if (reports.length === 0) return reply.null();
  const merged = [...reports[0].keys()].map((name): [string, ReplyValue] => {
    const values = reports.map((report) => report.get(name));
    if (name.startsWith('by-')) return [name, mergeRankings(values.map(pairsOf), count)];
    if (name === 'selected-slots') return [name, elementsOf(values[0]).map((range) => elementsOf(range).map(numberOf))];
    return [name, SAME_FOR_ALL.test(name) ? Math.max(...values.map(numberOf)) : sum(values, numberOf)];
  });
  replyValue(reply, [Object.fromEntries(merged)]);
}

/** A key is in several rankings if its slot has moved. A longer ranking shows that another proxy got a higher COUNT. */
function mergeRankings(rankings: readonly Map<string, Uint8Array>[], count: number): ReplyValue {
  const sums = new Map<string, number>();
  for (const ranking of rankings)
    for (const [key, value] of ranking) sums.set(key, (sums.get(key) ?? 0) + numberOf(value));
  const length = Math.max(count, ...rankings.map(({ size }) => size));
  return [...sums]
    .sort((a, b) => b[1] - a[1])
    .slice(0, length)
    .flat();
}

/** The values of a map or a flat array, by names that have one character per byte. */
function pairsOf(reply: Uint8Array | undefined): Map<string, Uint8Array> {
  const elements = elementsOf(reply);
  const pairs = new Map<string, Uint8Array>();
  for (let i = 1; i < elements.length; i += 2) pairs.set(contentOf(elements[i - 1]).toString('latin1'), elements[i]);
  return pairs;
}

function numberOf(reply: Uint8Array | undefined): number {
  return integerOf(reply) ?? 0;
}
