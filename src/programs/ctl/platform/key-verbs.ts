/**
 * The verbs that find, show, expire and delete the keys of a managed cluster.
 */
import type { KeyDescription, KeyFacts } from '../../../platform/admin';
import { durationText } from '../../../parts/documents';
import { human } from '../../../parts/metrics';
import { aligned, textOf } from '../present';
import { valuesOf } from '../verb';
import type { PlatformVerb } from './verb';

const DATABASE = ['--database <number>', 'the database of the key (default: 0)'] as const;

export const KEY_VERBS: readonly PlatformVerb[] = [
  {
    name: 'keys find',
    syntax: '<cluster> <pattern>',
    description: 'the keys that have this name or match this pattern, about 100 at a time',
    options: [
      ['--database <number>', 'search only this database'],
      ['--cursor <cursor>', 'continue an earlier search'],
    ],
    async run(context, [cluster, pattern], options) {
      const { cursor, database } = valuesOf(options);
      const found = await context.call('POST /clusters/{cluster}/keys/find', { cluster, pattern, database, cursor });
      const rest =
        found.cursor === null ? '' : `\n\nNot all keys were searched. Continue with --cursor ${found.cursor}`;
      context.show(found, textOf(found.keys.map(rowOf)) + rest);
    },
  },
  {
    name: 'keys show',
    syntax: '<cluster> <key>',
    description: 'the type, time to live, size and slot of a key, and the start of its value',
    options: [DATABASE],
    async run(context, [cluster, key], options) {
      const { database } = valuesOf(options);
      const answer = await context.call('POST /clusters/{cluster}/keys/show', { cluster, key, database });
      const { group, slot, value } = answer;
      context.show(answer, `${textOf({ ...rowOf(answer), length: value.length, slot, group })}\n\n${valueText(value)}`);
    },
  },
];

export const expireOneKey: PlatformVerb['run'] = async (context, [cluster, key, seconds], options) => {
  const { database } = valuesOf(options);
  context.show(await context.call('POST /clusters/{cluster}/keys/expire', { cluster, key, seconds, database }), 'OK');
};

export const deleteOneKey: PlatformVerb['run'] = async (context, [cluster, key], options) => {
  const { database } = valuesOf(options);
  context.show(await context.call('POST /clusters/{cluster}/keys/delete', { cluster, key, database }), 'OK');
};

function rowOf({ bytes, database, key, ttlMs, type }: KeyFacts) {
  const expires = ttlMs === null ? 'never' : `in ${durationText(ttlMs)}`;
  return { db: database, type, expires, memory: bytes === null ? null : human(bytes), key };
}

function valueText({ columns, isCut, problem, rows }: KeyDescription['value']): string {
  if (problem !== null) return `The value is not shown: ${problem}`;
  const table = aligned([columns.map((title) => title.toUpperCase()), ...rows]);
  return isCut ? `${table}\n\nThis is only a part of the value.` : table;
}
