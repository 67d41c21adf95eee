/**
 * `slotcache shape`: its options. reshaping.ts does the work.
 */
import { realTimers, SECOND_MS, shownWord, silentLog, sleep } from '../../../base';
import { Caller } from '../../../operations/control/caller';
import { capacityOf } from '../../../operations/machines/capacity';
import { readFacts, wantedLayoutOf } from '../../../operations/machines/facts';
import { bytesText } from '../../../parts/documents';
import { GROUP_MEMBERS_MAX, GROUPS_MAX } from '../../../slots';
import { EXIT, Failure } from '../failure';
import { callerOptions } from '../login';
import { textOf } from '../present';
import { change, valuesOf, type VerbOptions } from '../verb';
import { Reshaping, shapeText, type Goal } from './reshaping';

const LIMIT_SECONDS_MAX = 1e7;

export const SHAPE_VERB = change(
  'shape',
  '',
  'scale out or in, with the data; without options, show the wanted shape',
  {
    daily: ['change', 'add or remove groups, which are the shards: shape --groups 3'],
    options: [
      ['--groups <count>', 'groups 1 to this number stay or are awaited; the others are emptied and deleted'],
      [
        '--replicas <count>',
        'replicas of each group; unfit members go first, then those with the highest names (default: as before)',
      ],
      ['--dry-run', 'only say what would happen'],
      ['--force', 'add groups even if a whole database gets less room'],
      ['--prepare', 'only record the shape and remove what goes; do not wait for new nodes'],
      ['--ordinals', 'hosts end in -0, -1 and so on, as in a StatefulSet; exactly those above --replicas go'],
      ['--maxmemory <size>', 'a scale-in must also fit this maxmemory, which the nodes are about to get'],
      ['--memory-limit <size>', 'their memory-limit, for --maxmemory auto'],
      ['--time-limit <seconds>', 'then end with code 4; queued moves go on (default: none)'],
    ],
    async steps(context, _words, options) {
      if (Object.keys(options).length === 0) {
        const shape = await context.control.read('SHAPE GET');
        const layout = shape.configs === undefined ? null : wantedLayoutOf(await readFacts(context.control));
        if (layout === null) return context.show(shape, textOf(shape));
        const bytes = capacityOf(layout);
        return context.show({ ...shape, 'capacity-bytes': bytes }, textOf({ ...shape, capacity: bytesText(bytes) }));
      }
      if (context.login === null)
        throw new Failure(EXIT.usage, "cache-admin scales its clusters itself: use 'slotcache clusters set'");
      const keepsGroups = options.groups === undefined && options.replicas !== undefined;
      const groups = keepsGroups ? (await context.control.read('SHAPE GET')).groups : null;
      const goal = { ...(await goalOf(options, groups)), sharesMemory: context.login.proxy !== undefined };
      const time = { nowMs: () => performance.now(), sleep: (ms: number) => sleep(realTimers, ms) };
      // All rounds share a connection, which saves TLS handshakes and stays with a config server that answers.
      const caller = new Caller(callerOptions(context.login, context.timeoutMs));
      const reshaping = new Reshaping({ ...context, ...time, control: caller.control }, goal);
      if (options.dryRun === true) {
        const steps = await reshaping.preview().finally(() => caller.close());
        return context.show({ steps }, steps.join('\n'));
      }
      const shape = await reshaping.run().finally(() => caller.close());
      const state = goal.onlyPrepares ? 'prepared' : 'done';
      context.show({ ...shape, state }, `${state}: ${shapeText(shape)}`);
    },
  },
);

async function goalOf(options: VerbOptions, presentGroups: number | null): Promise<Goal> {
  const { groups = presentGroups?.toString(), maxmemory, memoryLimit, replicas, timeLimit } = valuesOf(options);
  if (groups === undefined) throw new Failure(EXIT.usage, '--groups is missing');
  if (maxmemory === undefined && memoryLimit !== undefined)
    throw new Failure(EXIT.usage, '--memory-limit needs --maxmemory');
  return {
    groups: countOf('--groups', groups, 1, GROUPS_MAX),
    replicas: replicas === undefined ? null : countOf('--replicas', replicas, 0, GROUP_MEMBERS_MAX - 1),
    onlyPrepares: options.prepare === true,
    mayShrinkRoom: options.force === true,
    usesOrdinals: options.ordinals === true,
    limitMs: timeLimit === undefined ? Infinity : countOf('--time-limit', timeLimit, 1, LIMIT_SECONDS_MAX) * SECOND_MS,
    maxBytes: maxmemory === undefined ? 0 : await maxBytesOf(maxmemory, memoryLimit),
  };
}

export function countOf(option: string, text: string, least: number, most: number): number {
  if (/^\d+$/.test(text) && Number(text) >= least && Number(text) <= most) return Number(text);
  throw new Failure(EXIT.usage, `${option} takes a whole number from ${least} to ${most}, not ${shownWord(text)}`);
}

/** Reads the two settings as a data node does. */
async function maxBytesOf(maxmemory: string, memoryLimit = '0'): Promise<number> {
  const { bindAutoMemory, serverSettings } = await import('../../../nodes/server');
  const settings = serverSettings();
  for (const [name, text] of Object.entries({ maxmemory, 'memory-limit': memoryLimit })) {
    const reason = settings.set(name, [text], 'line');
    if (reason !== null) throw new Failure(EXIT.usage, `--${name}: ${reason}`);
  }
  if (/^auto$/i.test(maxmemory) && settings.values['memory-limit'] === 0)
    throw new Failure(EXIT.usage, '--maxmemory auto needs --memory-limit');
  bindAutoMemory(settings, silentLog);
  return settings.values.maxmemory;
}
