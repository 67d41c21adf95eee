/**
 * The verbs that show what a cluster does right now.
 */
import type { HotKeys, InfoField, SlotMap } from '../../admin';
import { api } from '../../api';
import { realTimers, sleep, sum } from '../../base';
import { human } from '../../metrics';
import { textOf, type Plain } from '../present';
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
      // Under a light load the admin needs several samples, and takes one for each request.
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
    async run(context, [name]) {
      const answer = await context.call('GET /clusters/{cluster}/slow-commands', { cluster: name });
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

function tableOf(rows: readonly Plain[], missing: readonly string[]): string {
  const notes = [
    ...(rows.length > ROWS_SHOWN ? [`${ROWS_SHOWN} of ${rows.length} are shown; --json has all.`] : []),
    ...(missing.length > 0 ? [`Warning: no answer from ${missing.join(', ')}`] : []),
  ];
  return [textOf(rows.slice(0, ROWS_SHOWN)), ...notes].join('\n\n');
}

function percentText(share: number): string {
  return `${(100 * share).toFixed(1)} %`;
}
