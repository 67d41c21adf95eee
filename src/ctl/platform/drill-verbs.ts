/**
 * The verbs of cachectl for fault drills.
 */
import type { BlastRadius, DrillRecord } from '../../admin';
import { api, drillStart, type ApiRequest, type DrillKind } from '../../api';
import { pause } from '../caller';
import { EXIT, Failure } from '../failure';
import { textOf, type Plain } from '../present';
import { valuesOf, type VerbOptions } from '../verb';
import { FORMAT_OPTION, printRoute } from './export';
import type { AdminDialogue, PlatformVerb } from './verb';

const POLL_MS = 250;

export const DRILL_VERBS: PlatformVerb[] = [
  {
    name: 'drills list',
    description: 'lists the drills, the newest first',
    run: (dialogue) => show(dialogue, api('GET /drills')),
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
    run: (dialogue, [id], options) =>
      (options.format === undefined ? show : printRoute)(dialogue, api('GET /drills/{id}', { id }), options),
  },
  {
    name: 'drills abort',
    syntax: '<id>',
    description: 'ends the fault of a drill, and waits until the cluster is whole',
    run: async (dialogue, [id]) =>
      void (await follow(dialogue, await dialogue.call('POST /drills/{id}/abort', { id }))),
  },
  {
    name: 'drills scores',
    description: 'shows the last result for each cluster and kind of drill',
    run: (dialogue) => show(dialogue, api('GET /drill-scores')),
  },
];

async function show(dialogue: AdminDialogue, request: ApiRequest): Promise<void> {
  const answer = await dialogue.send(request);
  dialogue.show(answer, textOf(answer as Plain));
}

async function runDrill(
  dialogue: AdminDialogue,
  [cluster, kind]: readonly string[],
  options: VerbOptions,
): Promise<void> {
  const { group, seconds, zone } = valuesOf(options);
  const input = { kind: kind as DrillKind, zone, group, seconds, dryRun: true };
  const dryRun = api('POST /clusters/{cluster}/drills', { cluster, ...input });
  const radius = await dialogue.send(dryRun);
  if (options.dryRun === true) return dialogue.show(radius, radiusText(radius));
  dialogue.say(radiusText(radius));
  const isConfirmed = options.yes === true || (await dialogue.confirm('Run the drill?'));
  if (isConfirmed === null) throw new Failure(EXIT.usage, 'there is no terminal to ask; --yes runs the drill');
  if (!isConfirmed) throw new Failure(EXIT.refused, 'the drill was not run');
  const started = await dialogue.send(drillStart(dryRun, radius.nodes));
  dialogue.say(
    `Drill ${started.id} is running. It goes on without this command; 'drills abort ${started.id}' ends it.`,
  );
  const { verdict, reason } = await follow(dialogue, started);
  if (verdict !== 'passed') throw new Failure(EXIT.refused, reason === '' ? verdict : `${verdict}: ${reason}`);
}

/** Waits for the end of the drill, and shows its report. */
async function follow(dialogue: AdminDialogue, drill: DrillRecord): Promise<DrillRecord> {
  while (drill.verdict === 'running') {
    await pause(POLL_MS);
    drill = await dialogue.call('GET /drills/{id}', { id: drill.id });
  }
  dialogue.show(drill, textOf(drill as object as Plain));
  return drill;
}

function radiusText({ kind, targetMs, nodes, hosts, warnings }: BlastRadius): string {
  const table = textOf({ drill: kind, nodes, hosts, target: `service within ${targetMs / 1000} s` });
  return [table, ...warnings.map((warning) => `Warning: ${warning}`)].join('\n');
}
