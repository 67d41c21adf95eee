/**
 * The steps and warnings of the plans that rotate the password or the secret, and what refuses them.
 */
import { Problem } from '../../../operations';
import { durationText } from '../../../parts/documents';
import { clusterCan } from '../../../slots';
import { Control } from '../clusters/control';
import { nodesOf, type ClusterRecord } from '../clusters/records';
import type { Plan, Step } from '../plans/plan';
import { CHECK, RESTRICT } from '../plans/sequence';
import type { Platform } from '../platform';
import { APPLICATION_USER } from './logins';
import { findOutdated } from './steps';
import { findUser } from './users';

export type Rotation = Pick<Plan, 'kind' | 'steps' | 'warnings'>;

const SECRET_STEPS: readonly Step[] = [
  { does: 'offer-secret', text: 'let all nodes accept a new internal secret too' },
  { does: 'use-secret', text: 'let all nodes use the new secret' },
  { does: 'drop-secret', text: 'let all nodes refuse the old secret' },
];

export async function passwordRotation(platform: Platform, cluster: ClusterRecord, graceMs: number): Promise<Rotation> {
  const kind = 'rotate-password';
  const steps: Step[] = [{ does: 'new-password', graceMs, text: 'add a new password, and put it into the URL' }];
  const warnings = [
    graceMs === 0
      ? 'the old password ends at once: applications cannot connect again until they have the new URL'
      : `the old password ends after ${durationText(graceMs)}: give all applications the new URL before that`,
  ];
  if (cluster.hasAdminUser) return { kind, steps, warnings };
  // Whoever had the old URL could read the secret, so it is replaced too.
  await requireRotatable(platform, cluster);
  warnings.push('both passwords lose the commands that administer, such as MONITOR, SLOWLOG and CLIENT KILL');
  return { kind, steps: [RESTRICT, ...SECRET_STEPS, ...steps, CHECK], warnings };
}

export async function secretRotation(platform: Platform, cluster: ClusterRecord): Promise<Rotation> {
  const { name } = cluster.spec;
  if (!cluster.hasAdminUser) {
    const hints = [`'slotcache clusters rotate-password ${name}' takes those rights away, and rotates the secret too`];
    throw new Problem('refused', `the URL of ${name} has all rights, so it would reach the new secret`, { hints });
  }
  await requireRotatable(platform, cluster);
  return { kind: 'rotate-secret', steps: [...SECRET_STEPS, CHECK], warnings: [] };
}

async function requireRotatable({ agents, world }: Platform, cluster: ClusterRecord): Promise<void> {
  const { name } = cluster.spec;
  const refuse = (reason: string, hint: string): never => {
    throw new Problem('refused', `the secret of ${name} cannot be rotated: ${reason}`, { hints: [hint] });
  };
  const down = cluster.nodes.find((node) => node.kind !== 'balancer' && agents.stateOf(node) !== 'running');
  if (down !== undefined) refuse(`${down.id} is down`, `restart or move ${down.id} first`);
  const control = new Control(world.timers, cluster);
  const view = await control.view();
  // The password of the other Redis is encrypted with the secret.
  if (view.dualWrite !== null || nodesOf(cluster, 'mirror').length > 0)
    refuse('an import or a dual write is open', `end it first: slotcache imports finish ${name}`);
  if (!cluster.hasAdminUser && (await findUser(control, APPLICATION_USER))?.accepts(cluster.password) === false)
    refuse('the user default locks the admin out', `slotcache --cluster ${name} users delete default`);
  const followers = [...nodesOf(cluster, 'server'), ...nodesOf(cluster, 'proxy')];
  const outdated = clusterCan(view, 'identity') ? (await findOutdated(control, followers))?.id : 'a config server';
  if (outdated !== undefined)
    refuse(
      `${outdated} is of an older release`,
      `upgrade the agents and use slotcache clusters restart ${name}, or slotcache clusters set ${name} --release <name>`,
    );
}
