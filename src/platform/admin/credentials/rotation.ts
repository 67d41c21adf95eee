/**
 * The steps and warnings of the plans that rotate the password or the secret, and what refuses them.
 */
import { Problem } from '../../../operations';
import { durationText } from '../../../parts/documents';
import { Control } from '../clusters/control';
import { CLUSTERS, nodesOf, type ClusterRecord } from '../clusters/records';
import type { Plan, Step } from '../plans/plan';
import type { Planner } from '../plans/planner';
import { CHECK, RESTRICT } from '../plans/sequence';
import type { Platform } from '../platform';
import { startRounds } from '../rounds';
import type { TaskEngine } from '../tasks/engine';
import { requireAdminUser } from './users';

export type Rotation = Pick<Plan, 'kind' | 'steps' | 'warnings'>;

/** The author of the tasks that convert clusters. No account can have this name. */
const UPGRADE = '(upgrade)';
const CONVERT_EVERY_MS = 2000;

const SECRET_STEPS: readonly Step[] = [
  { does: 'offer-secret', text: 'let all nodes accept a new internal secret too' },
  { does: 'use-secret', text: 'let all nodes use the new secret' },
  { does: 'drop-secret', text: 'let all nodes refuse the old secret' },
];

export function passwordRotation(cluster: ClusterRecord, graceMs: number): Rotation {
  requireAdminUser(cluster);
  const steps: Step[] = [{ does: 'new-password', graceMs, text: 'add a new password, and put it into the URL' }];
  const warnings = [
    graceMs === 0
      ? 'the old password ends at once: applications cannot connect again until they have the new URL'
      : `the old password ends after ${durationText(graceMs)}: give all applications the new URL before that`,
  ];
  return { kind: 'rotate-password', steps, warnings };
}

export async function secretRotation({ agents, world }: Platform, cluster: ClusterRecord): Promise<Rotation> {
  const { name } = cluster.spec;
  const refuse = (reason: string, hint: string): never => {
    throw new Problem('refused', `the secret of ${name} cannot be rotated: ${reason}`, { hints: [hint] });
  };
  const down = cluster.nodes.find((node) => node.kind !== 'balancer' && agents.stateOf(node) !== 'running');
  if (down !== undefined) refuse(`${down.id} is down`, `restart or move ${down.id} first`);
  const view = await new Control(world.timers, cluster).view();
  // The password of the other Redis is encrypted with the secret.
  if (view.dualWrite !== null || nodesOf(cluster, 'mirror').length > 0)
    refuse('an import or a dual write is open', `end it first: slotcache imports finish ${name}`);
  return {
    kind: 'rotate-secret',
    steps: [...(cluster.hasAdminUser ? [] : [RESTRICT]), ...SECRET_STEPS, CHECK],
    warnings: [],
  };
}

/**
 * Converts the clusters whose URL has all rights, as soon as they are whole and idle. Whoever had such a URL could read the
 * secret, so the task replaces that too. After a failure, the next try is the operator's, or that of the next admin process.
 */
export function startConversions(
  platform: Platform,
  planner: Planner,
  engine: TaskEngine,
  isBusy: (cluster: string) => boolean,
): void {
  const { stopping, store } = platform;
  const tried = new Set<string>();
  const convert = async (cluster: ClusterRecord): Promise<void> => {
    const { name } = cluster.spec;
    if (cluster.hasAdminUser || tried.has(name) || isBusy(name)) return;
    const plan = await planner.rotate(cluster, await secretRotation(platform, cluster));
    if (store.get(CLUSTERS, name) !== cluster || isBusy(name) || stopping.aborted) return;
    tried.add(name);
    engine.accept(plan, UPGRADE);
  };
  startRounds(platform, CONVERT_EVERY_MS, 'take the rights to administer from a URL', async () => {
    await Promise.all(store.all(CLUSTERS).map(convert));
  });
}
