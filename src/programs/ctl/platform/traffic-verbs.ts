/**
 * The verbs that show what a cluster does right now.
 */
import type { Plain } from '../../../operations';
import type { HotKeys, InfoField, SlotMap } from '../../../platform/admin';
import { api } from '../../../platform/api';
import { realTimers, sleep, sum } from '../../../base';
import { durationText, printable } from '../../../parts/documents';
import { human } from '../../../parts/metrics';
import { textOf } from '../present';
import { valuesOf } from '../verb';
import { listing, type PlatformVerb } from './verb';

const ROWS_SHOWN = 20;
/** The admin gives the same answer for about a second. */
const SECOND_SAMPLE_MS = 1100;
const HOT_KEY_ROUNDS = 4;

export const TRAFFIC_VERBS: readonly PlatformVerb[] = [
  {
    name: 'clusters hot-keys',
    syntax: '<cluster>',
    description: 'the keys with the most requests, estimated from a sample',
    async run(context, [name]) {
      const ask = (): Promise<HotKeys> => context.call('GET /clusters/{cluster}/hot-keys', { cluster: name });
      let answer = await ask();
      // A proxy begins to report a second after the first request.
      for (let round = 1; answer.keys.length === 0 && round < HOT_KEY_ROUNDS; round++)
        answer = await sleep(realTimers, SECOND_SAMPLE_MS).then(ask);
      const rows = answer.keys.map((each) => ({
        'requests/s': each.requests,
        share: percentText(each.share),
        'writes/s': each.writes,
        'bytes/s': human(each.bytes),
        cached: each.isCached,
        slot: each.slot,
        group: each.group,
        db: each.database,
        key: each.key,
      }));
      context.show(answer, tableOf(rows, answer.missing));
    },
  },
  {
    name: 'clusters slow-commands',
    syntax: '<cluster>',
    description: 'the slow logs of its proxies and data nodes, newest first',
    options: [['--grouped', 'one row for each command and key, slowest first']],
    async run(context, [name], { grouped }) {
      const answer = await context.call('GET /clusters/{cluster}/slow-commands', { cluster: name });
      if (grouped === true) {
        const groups = answer.groups.map(({ count, nodes, slowest: { command, durationMs, key } }) => ({
          'slowest ms': durationMs.toFixed(1),
          calls: count,
          nodes,
          command,
          key,
        }));
        return context.show(answer, tableOf(groups, answer.missing));
      }
      const rows = answer.commands.map(({ atMs, client, command, durationMs, key, node }) => ({
        at: new Date(atMs).toISOString().replace('.000', ''),
        ms: durationMs.toFixed(1),
        node,
        client,
        command,
        key,
      }));
      context.show(answer, tableOf(rows, answer.missing));
    },
  },
  {
    name: 'clusters commands',
    syntax: '<cluster>',
    description: 'its commands by name, and its errors by kind',
    async run(context, [name]) {
      const ask = () => context.call('GET /clusters/{cluster}/commands', { cluster: name });
      const first = await ask();
      const hasRates = first.commands.every(({ perSecond }) => perSecond !== null);
      const answer = hasRates ? first : await sleep(realTimers, SECOND_SAMPLE_MS).then(ask);
      const commands = answer.commands.map(({ command, count, failed, meanMs, perSecond }) => ({
        command,
        'calls/s': perSecond?.toFixed(1) ?? null,
        total: count,
        failed,
        'mean ms': meanMs?.toFixed(3) ?? null,
      }));
      const errors = answer.errors.map(({ count, kind, perSecond }) => ({
        error: kind,
        'replies/s': perSecond?.toFixed(1) ?? null,
        total: count,
      }));
      const errorText = errors.length === 0 ? 'No errors.' : tableOf(errors, []);
      context.show(answer, `${tableOf(commands, answer.missing)}\n\n${errorText}`);
    },
  },
  {
    name: 'clusters clients',
    syntax: '<cluster>',
    description: 'the connections of its applications',
    async run(context, [name]) {
      const answer = await context.call('GET /clusters/{cluster}/clients', { cluster: name });
      const rows = answer.clients.map(({ ageMs, hasOldPassword, idleMs, unsentBytes, ...client }) => ({
        ...client,
        user: client.user + (hasOldPassword ? ' (old password)' : ''),
        age: durationText(ageMs),
        idle: durationText(idleMs),
        unread: human(unsentBytes),
      }));
      context.show(
        answer,
        `Connected: ${answer.count}${answer.oldPasswords > 0 ? `, with an old password: ${answer.oldPasswords}` : ''}\n\n${tableOf(rows, answer.missing, Infinity)}`,
      );
    },
  },
  {
    name: 'clusters timeline',
    syntax: '<cluster> [node]',
    description: 'its alerts, failovers and tasks, and how its processes ended, newest first',
    options: [['--count <number>', 'how many events (default: 20)']],
    async run(context, [cluster, node], options) {
      const { count } = valuesOf(options);
      const answer = await context.call('GET /clusters/{cluster}/timeline', { cluster, node, count });
      const rows = answer.events.map(({ atMs, durationMs, id, kind, state, text }) => ({
        at: new Date(atMs).toISOString(),
        kind,
        id,
        state,
        lasted: durationMs === null ? null : durationText(durationMs),
        what: printable(text),
      }));
      context.show(answer, tableOf(rows, answer.missing, Infinity));
    },
  },
  {
    name: 'clusters slots',
    syntax: '<cluster>',
    description: 'the slots with the most requests, and their keys',
    async run(context, [name]) {
      const ask = (): Promise<SlotMap> => context.call('GET /clusters/{cluster}/slots', { cluster: name });
      const first = await ask();
      const answer = first.requests === null ? await sleep(realTimers, SECOND_SAMPLE_MS).then(ask) : first;
      const { keys, missing, owners, requests } = answer;
      const total = sum(requests ?? []);
      const rows = owners
        .map((group, slot) => ({
          slot,
          group: group || null,
          'requests/s': requests?.[slot] ?? null,
          share: total === 0 ? null : percentText(requests![slot] / total),
          keys: keys?.[slot] ?? null,
        }))
        .filter((row) => row['requests/s'] || row.keys)
        .sort((a, b) => Number(b['requests/s']) - Number(a['requests/s']) || Number(b.keys) - Number(a.keys));
      context.show(answer, tableOf(rows, missing));
    },
  },
  {
    name: 'clusters info',
    syntax: '<cluster> <node>',
    description: 'INFO of a data node or a proxy',
    run: (context, [name, node]) =>
      listing(
        context,
        api('GET /clusters/{cluster}/nodes/{node}/info', { cluster: name, node }),
        (field: InfoField) => ({ ...field }),
      ),
  },
];

function tableOf(rows: readonly Plain[], missing: readonly string[], shown = ROWS_SHOWN): string {
  const notes = [
    ...(rows.length > shown ? [`${shown} of ${rows.length} are shown; --json has all.`] : []),
    ...(missing.length > 0 ? [`Warning: no answer from ${missing.join(', ')}`] : []),
  ];
  return [textOf(rows.slice(0, shown)), ...notes].join('\n\n');
}

function percentText(share: number): string {
  return `${(100 * share).toFixed(1)} %`;
}
