import type { Plain } from '../../../operations';
import type { BlastRadius, DrillRecord } from '../../../platform/admin';
import { api, drillStart, type ApiRequest, type DrillKind } from '../../../platform/api';
import { realTimers, sleep } from '../../../base';
import { EXIT, Failure } from '../failure';
import { textOf } from '../present';
import { valuesOf, type VerbOptions } from '../verb';
import { FORMAT_OPTION, printRoute } from './export';
import type { AdminContext, PlatformVerb } from './verb';

const POLL_MS = 250;

export const DRILL_VERBS: PlatformVerb[] = [
  {
    name: 'drills list',
    description: 'lists the drills, the newest first',
    run: (context) => show(context, api('GET /drills')),
  },
  {
    name: 'drills run',
    syntax: '<cluster> <kind>',
    description:
      'rehearses a failure: server-kill, server-hang, proxy-kill, proxy-hang, config-leader-kill, zone-loss, partition, disk-full or balancer-kill',
    options: [
      ['--group <id>', 'the group whose master is hit'],
      ['--zone <name>', 'the zone that is lost'],
      ['--seconds <count>', 'the longest time that the fault lasts (30; at most 600)'],
      ['--dry-run', 'only shows what would be hit'],
      ['--yes', 'does not ask'],
    ],
    run: runDrill,
  },
  {
    name: 'drills show',
    syntax: '<id>',
    description: 'shows the report of a drill',
    options: [[FORMAT_OPTION[0], 'prints it as a document, instead of all its fields']],
    run: (context, [id], options) =>
      (options.format === undefined ? show : printRoute)(context, api('GET /drills/{id}', { id }), options),
  },
  {
    name: 'drills abort',
    syntax: '<id>',
    description: 'ends the fault of a drill, and waits until the cluster is whole',
    run: async (context, [id]) => void (await follow(context, await context.call('POST /drills/{id}/abort', { id }))),
  },
  {
    name: 'drills scores',
    description: 'shows the last result for each cluster and kind of drill',
    run: (context) => show(context, api('GET /drill-scores')),
  },
];

async function show(context: AdminContext, request: ApiRequest): Promise<void> {
  const answer = await context.send(request);
  context.show(answer, textOf(answer as Plain));
}

async function runDrill(
  context: AdminContext,
  [cluster, kind]: readonly string[],
  options: VerbOptions,
): Promise<void> {
  const { group, seconds, zone } = valuesOf(options);
  const input = { kind: kind as DrillKind, zone, group, seconds, dryRun: true };
  const dryRun = api('POST /clusters/{cluster}/drills', { cluster, ...input });
  const radius = await context.send(dryRun);
  if (options.dryRun === true) return context.show(radius, radiusText(radius));
  context.say(radiusText(radius));
  await context.confirm(options, {
    question: 'Run the drill?',
    yesDoes: 'runs the drill',
    declined: 'the drill was not run',
  });
  const started = await context.send(drillStart(dryRun, radius.nodes));
  context.say(`Drill ${started.id} is running. It goes on without this command; 'drills abort ${started.id}' ends it.`);
  const { verdict, reason } = await follow(context, started);
  if (verdict !== 'passed') throw new Failure(EXIT.refused, reason === '' ? verdict : `${verdict}: ${reason}`);
}

/** Waits for the end of the drill, and shows its report. */
async function follow(context: AdminContext, drill: DrillRecord): Promise<DrillRecord> {
  while (drill.verdict === 'running') {
    await sleep(realTimers, POLL_MS);
    drill = await context.call('GET /drills/{id}', { id: drill.id });
  }
  context.show(drill, textOf(drill as object as Plain));
  return drill;
}

function radiusText({ kind, targetMs, nodes, hosts, warnings }: BlastRadius): string {
  const table = textOf({ drill: kind, nodes, hosts, target: `service within ${targetMs / 1000} s` });
  return [table, ...warnings.map((warning) => `Warning: ${warning}`)].join('\n');
}
