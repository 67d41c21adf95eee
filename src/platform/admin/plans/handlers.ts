/**
 * The handlers that make plans. None changes anything; `POST /tasks` runs a plan.
 */
import { notFound, Problem } from '../../../operations';
import type { Requester } from '../api/route';
import type { Handlers } from '../api/routes';
import { backupOf } from '../backups/handlers';
import { Control } from '../clusters/control';
import { CLUSTERS, isRetiring, type ClusterSpec } from '../clusters/records';
import { DEFAULT_SPEC, specOf, type SpecInput } from '../clusters/spec';
import { whenFullText } from '../clusters/when-full';
import { inventoryOf } from '../hosts/inventory';
import type { Platform } from '../platform';
import { reversibilityOf } from '../tasks/steps';
import { mistakesOf } from './mistakes';
import { estimateMoves, type MoveEstimate } from './move-estimate';
import type { Plan } from './plan';
import type { Planner } from './planner';

export function planHandlers(platform: Platform, planner: Planner) {
  const { store } = platform;
  const shown = async (plan: Plan | Promise<Plan>): Promise<PreviewedPlan> => preview(platform, await plan);
  const create = (call: Requester, given: SpecInput, backupId?: string) => {
    const backup = backupId === undefined ? null : backupOf(store, call, backupId);
    const spec = specOf(backup?.spec ?? DEFAULT_SPEC, given);
    if (!call.sees(spec.business))
      throw new Problem('forbidden', `${call.by} has no rights in business ${spec.business}`);
    // The name of a restored cluster's original may still be in use.
    if (backup !== null) return shown(planner.create({ ...spec, 'dns-name': given['dns-name'] ?? '' }, backup));
    return shown(given.balancers === undefined ? withDefaultBalancers(planner, spec) : planner.create(spec, null));
  };
  return {
    'POST /plans/create': ({ input: { backup, ...given }, ...call }) => create(call, given, backup),
    'POST /plans/check': { run: (call) => mistakesOf(store, call, call.input), audited: () => null },
    'POST /plans/apply'(call) {
      if (store.get(CLUSTERS, call.input.name) === undefined) return create(call, call.input);
      const cluster = call.cluster(call.input.name);
      return shown(planner.change(cluster, specOf(cluster.spec, call.input), { databases: call.input.databases }));
    },
    'POST /plans/set'(call) {
      const { force, ...given } = call.input;
      const cluster = call.cluster(given.name);
      return shown(
        planner.change(cluster, specOf(cluster.spec, given, true), {
          databases: given.databases,
          isForced: force,
        }),
      );
    },
    'POST /plans/move'(call) {
      const { name, to = '', what } = call.input;
      const cluster = call.cluster(name);
      const nodes = cluster.nodes.filter(({ host, id }) => id === what || host === what);
      if (nodes.length === 0) notFound(`node or host of ${name} called`, what);
      if (nodes.every(isRetiring)) {
        const hints = [`slotcache clusters release ${name} ${nodes[0].id}`];
        throw new Problem('refused', `${nodes[0].id} is retiring already, and waits for its clients to leave`, {
          hints,
        });
      }
      return shown(
        planner.change(cluster, cluster.spec, { moving: nodes.map(({ id }) => id), avoid: [nodes[0].host], to }),
      );
    },
    'POST /plans/restart'(call) {
      const { name, node } = call.input;
      const cluster = call.cluster(name);
      const nodes = cluster.nodes.filter(({ id, kind }) => (node === undefined ? kind !== 'balancer' : id === node));
      if (node !== undefined && nodes.length === 0) notFound('node', node);
      return shown(planner.restart(cluster, nodes));
    },
    'POST /plans/backup': (call) => shown(planner.backUp(call.cluster(call.input.name))),
    'POST /plans/restore': ({ input: { from, name, ...options }, ...call }) =>
      shown(planner.restore(call.cluster(name), backupOf(store, call, from), options)),
    'POST /plans/undo': ({ input: { at, flush, force, match = null, name, ...choice }, ...call }) =>
      shown(planner.undo(call.cluster(name), { ...choice, atMs: at, pattern: match, flushes: flush, isForced: force })),
    'POST /plans/delete': (call) => shown(planner.delete(call.cluster(call.input.name), call.input.backup)),
  } satisfies Partial<Handlers>;
}

/** Whoever names no number of load balancers gets one URL to paste, and a single load balancer if two do not fit. */
function withDefaultBalancers(planner: Planner, given: ClusterSpec): Promise<Plan> {
  const spec: ClusterSpec = { urls: 'first', ...given };
  return planner.create(spec, null).catch((error: unknown) => {
    if (!(error instanceof Problem) || error.code !== 'unplaceable') throw error;
    return planner.create({ ...spec, balancers: 1 }, null);
  });
}

/** A plan with its consequences, for the person who decides on it. */
export interface PreviewedPlan extends Plan {
  /** The memory that will be reserved on each host of the cluster's business. */
  readonly chargedBytesAfter: Readonly<Record<string, number>>;
  /** The index of the first step that cannot be undone; −1 if there is none. */
  readonly finalStep: number;
  /** Completes "When it is full, it …". */
  readonly whenFull: string;
  /** It is null if no slot moves, or if a master did not answer. */
  readonly moved: MoveEstimate | null;
}

export async function preview(platform: Platform, plan: Plan): Promise<PreviewedPlan> {
  const { added, leaving, spec, steps } = plan;
  const cluster = platform.store.get(CLUSTERS, spec.name);
  const staying = (cluster?.nodes ?? []).filter(({ id }) => !leaving.includes(id));
  const hosts = inventoryOf(platform, { spec, nodes: [...staying, ...added.map(({ node }) => node)] });
  const charges = hosts.flatMap(({ business, chargedBytes, name }) =>
    business === spec.business ? [[name, chargedBytes] as const] : [],
  );
  const finalStep = steps.findIndex((step) => reversibilityOf(step) === 'final');
  const transfers = steps.flatMap((step) => (step.does === 'move-slots' ? step.transfers : []));
  const moved =
    cluster === undefined || transfers.length === 0
      ? null
      : await estimateMoves(new Control(platform.world.timers, cluster), cluster.nodes, transfers).catch(() => null);
  return { ...plan, chargedBytesAfter: Object.fromEntries(charges), finalStep, whenFull: whenFullText(spec), moved };
}
