/**
 * The values that the sweep tries. They follow from the declarations, so a new setting is tried without a change here.
 */
import type { Settings } from '../../../src/base';
import { CLUSTER_SETTINGS } from '../../../src/nodes/config';
import { TABLES } from '../../../src/programs/ctl/daemon-settings';

export interface Trial {
  readonly owner: 'cluster' | 'server' | 'proxy';
  readonly name: string;
  readonly value: string;
}

/** The flags of the data nodes. They keep both kinds of files, so no single value asks for the loss of the data. */
export const SERVER_FLAGS = {
  appendonly: 'yes',
  maxmemory: 'auto',
  'maxmemory-policy': 'allkeys-lru',
  'memory-limit': '300mb',
};

/** Values for the settings whose declarations do not list them, and some that lie between the limits. */
const MORE: Readonly<Record<string, readonly string[]>> = {
  'bf-error-rate': ['0.0000001', '0.999'],
  'client-output-buffer-limit': ['normal 1 1 1 replica 1 1 1 pubsub 1 1 1', 'normal 0 0 0 replica 0 0 0 pubsub 0 0 0'],
  'history-keep': ['0', '1m', '9999d'],
  'latency-tracking-info-percentiles': ['', '0 100'],
  maxclients: ['6'],
  maxmemory: ['auto', '20mb'],
  'maxmemory-clients': ['1%', '100%'],
  'notify-keyspace-events': ['AKEmn'],
  'read-nearest-keys': ['*'],
  'redis-version': ['2.0.0', '99.0.0'],
  'repl-backlog-size': ['100mb'],
  save: ['', '1 0', '2147483647 2147483647'],
  'sentinel-master-name': ['other'],
  siblings: ['127.0.0.1:1'],
  'write-quorum': ['0', '1'],
};
/** Two of these together may ask for a loss. */
const ENDS_FILES = /^(appendonly no|save |shutdown-on-sigterm nosave)$/;
/** A restarted master waits until its former lease has ended, which would take minutes with the real limit. */
const MOST: Readonly<Record<string, number>> = { 'down-after-ms': 8000 };
const BATCH_SIZE = 32;

export const textOf = ({ name, owner, value }: Trial): string => `${owner} ${name} '${value}'`;

export async function allTrials(): Promise<Trial[]> {
  const trials = Object.entries(CLUSTER_SETTINGS).flatMap(([name, { least, most }]) =>
    [least, MOST[name] ?? most].map((value): Trial => ({ owner: 'cluster', name, value: String(value) })),
  );
  for (const owner of ['server', 'proxy'] as const) {
    const { settings } = await TABLES[owner]();
    if (owner === 'server') settings.assign(SERVER_FLAGS);
    for (const [name, { traits }] of Object.entries(settings.table)) {
      if (traits.immutable === true || traits.inert === true || settings.scopeOf(name) !== 'cluster') continue;
      const values = new Set([...declaredValues(settings, name), ...(MORE[name] ?? [])]);
      if (values.size === 0) throw new Error(`the sweep needs values for ${name}`);
      for (const value of values) trials.push({ owner, name, value });
    }
  }
  // It comes last in its batch, because it would permit the losses that the other values must not cause.
  const permitsLoss = ({ name }: Trial): number => Number(name === 'move-may-evict');
  return trials.sort((a, b) => permitsLoss(a) - permitsLoss(b));
}

/** Each other choice, or the limits of a number. 0 often turns a feature off, so 1 is tried too. */
function declaredValues(settings: Settings, name: string): string[] {
  const { takes = '' } = settings.table[name].traits;
  const choices = takes === 'yes or no' ? ['yes', 'no'] : /^(?:one|any) of (.*)/.exec(takes)?.[1].split(', ');
  if (choices !== undefined) return choices.filter((each) => each !== settings.getText(name));
  if (!/^(integer|size) /.test(takes)) return [];
  // Only a refusal tells the exact limits.
  const outside = takes.startsWith('size') ? 2n ** 70n : -(2n ** 63n);
  const refusal = settings.set(name, [String(outside)], 'line') ?? '';
  const [, least, most] = /between (\S+) and (\d+)/.exec(refusal) ?? /from (\d+) to (\d+)$/.exec(takes) ?? [];
  if (least === undefined) return [];
  return [least, ...(Number(least) < 1 ? ['1'] : []), most];
}

/** A batch has at most one value of each setting. */
export function batchesOf(trials: readonly Trial[]): Trial[][] {
  const batches: Trial[][] = [];
  const endsFiles = ({ name, value }: Trial): boolean => ENDS_FILES.test(`${name} ${value}`);
  for (const trial of trials) {
    const clashes = (other: Trial): boolean =>
      (other.owner === trial.owner && other.name === trial.name) || (endsFiles(other) && endsFiles(trial));
    const batch = batches.find((each) => each.length < BATCH_SIZE && !each.some(clashes));
    if (batch === undefined) batches.push([trial]);
    else batch.push(trial);
  }
  return batches;
}
