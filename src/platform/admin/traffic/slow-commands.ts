/**
 * The slow logs of all proxies and data nodes of a cluster, as one list. Of the words of a command, only its name and its
 * first key leave this file, because the others may be values or passwords.
 */
import * as v from 'valibot';
import { groupBy } from '../../../base';
import { nameAndKeyIn } from '../../../commands';
import { OF_DAEMONS } from '../../../operations';
import { isOwnCheck } from '../clusters/probe-keys';
import { nodesOf } from '../clusters/records';
import type { SlowCommand, SlowCommandGroup, SlowCommands } from './answers';
import type { Nodes } from './nodes';
import { shownText } from './shown-text';

const ENTRIES_PER_NODE = 64;
const COMMANDS_MAX = 200;
const PHASES = ['client-queue', 'server-queue', 'server', 'write'] as const;
/** How a slow log marks what it has left out. */
const MORE_BYTES = /\.\.\. \(\d+ more bytes\)$/;

const WORDS = v.pipe(v.array(v.string()), v.minLength(1));
const SERVER_LOG = v.array(v.tuple([v.number(), v.number(), v.number(), WORDS, v.string()]));
const PROXY_LOG = v.array(
  v.object({
    time: v.number(),
    command: WORDS,
    client: v.string(),
    ...v.entriesFromList(['total-us', ...PHASES.map((name) => `${name}-us` as const)], v.number()),
  }),
);

type Entry = Omit<SlowCommand, 'node' | 'command' | 'key'> & { readonly words: readonly string[] };

export async function readSlowCommands(nodes: Nodes): Promise<SlowCommands> {
  const logs = await Promise.all([
    nodes.gather(nodesOf(nodes.cluster, 'proxy'), ['PROXY', 'SLOWLOG', ENTRIES_PER_NODE], entriesOfProxy),
    nodes.gather(nodesOf(nodes.cluster, 'server'), ['SLOWLOG', 'GET', ENTRIES_PER_NODE], entriesOfServer),
  ]);
  const newest = logs
    .flatMap(({ answers }) => answers)
    .flatMap(({ answer, node }) =>
      answer.map(({ words, ...entry }) => ({ node: node.id, ...entry, ...nameAndKeyOf(words) })),
    )
    // Only the entry of a proxy has phases, and is known to be that of an application.
    .filter(({ command, key, phases }) => !isOwnCheck(key) && (phases !== undefined || !OF_DAEMONS.test(command)))
    .sort((a, b) => b.atMs - a.atMs || b.durationMs - a.durationMs);
  return {
    commands: newest.slice(0, COMMANDS_MAX),
    groups: groupSlowCommands(newest).slice(0, COMMANDS_MAX),
    missing: logs.flatMap(({ missing }) => missing),
  };
}

export function groupSlowCommands(all: readonly SlowCommand[]): SlowCommandGroup[] {
  const slowestFirst = [...all].sort((a, b) => b.durationMs - a.durationMs);
  return Array.from(groupBy(slowestFirst, ({ command, key }) => `${command}\n${key}`).values(), (entries) => {
    // A call passes one proxy, but may run on several data nodes. So only the logs of proxies add up.
    const logs = groupBy(entries, ({ node, phases }) => (phases === undefined ? node : 'proxies'));
    return {
      slowest: entries[0],
      count: Math.max(...Array.from(logs.values(), ({ length }) => length)),
      lastAtMs: Math.max(...entries.map(({ atMs }) => atMs)),
      nodes: [...new Set(entries.map(({ node }) => node))].sort(),
    };
  });
}

function entriesOfProxy(reply: unknown): Entry[] {
  return v.parse(PROXY_LOG, reply).map((entry) => ({
    atMs: entry.time * 1000,
    durationMs: entry['total-us'] / 1000,
    words: entry.command,
    client: entry.client,
    phases: PHASES.map((name) => ({ name, durationMs: entry[`${name}-us`] / 1000 })),
  }));
}

function entriesOfServer(reply: unknown): Entry[] {
  return v.parse(SERVER_LOG, reply).map(([, seconds, microseconds, words, client]) => ({
    atMs: seconds * 1000,
    durationMs: microseconds / 1000,
    words,
    client,
  }));
}

/** @param words as a slow log has them, with one character per byte */
export function nameAndKeyOf(words: readonly string[]): Pick<SlowCommand, 'command' | 'key'> {
  const { key, name } = nameAndKeyIn(words);
  return { command: shownText(name), key: shownText(key.replace(MORE_BYTES, ''), MORE_BYTES.test(key)) };
}
