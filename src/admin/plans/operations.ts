/**
 * The operations that make plans. None changes anything; `POST /tasks` runs a plan.
 */
import * as v from 'valibot';
import { fields, NAME } from '../api/inputs';
import { operation, type AnyOperation, type Call } from '../api/operation';
import { backupOf } from '../backups/operations';
import { CLUSTERS } from '../clusters/records';
import { DEFAULT_SPEC, SPEC, SPEC_FIELDS, specOf, type SpecInput } from '../clusters/spec';
import type { Platform } from '../platform';
import { notFound, Problem } from '../problem';
import type { Plan } from './plan';
import type { Planner } from './planner';
import { preview } from './preview';

const NODE = v.pipe(v.string(), v.maxLength(100));

export function planOperations(platform: Platform, planner: Planner): AnyOperation[] {
  return barePlanOperations(platform, planner).map((each) => ({
    ...each,
    run: async (call) => preview(platform, (await each.run(call)) as Plan),
  }));
}

function barePlanOperations({ store }: Platform, planner: Planner): AnyOperation[] {
  const create = (call: Call<unknown>, given: SpecInput, backupId?: string): Promise<Plan> => {
    const backup = backupId === undefined ? null : backupOf(store, call, backupId);
    const spec = specOf(backup?.spec ?? DEFAULT_SPEC, given);
    if (!call.sees(spec.business))
      throw new Problem('forbidden', `${call.by} has no rights in business ${spec.business}`);
    return planner.create(spec, backup);
  };
  return [
    operation({
      route: 'POST /plans/create',
      role: 'operator',
      input: fields({ ...SPEC_FIELDS, backup: v.optional(NAME) }),
      run({ input: { backup, ...given }, ...call }) {
        return create({ ...call, input: null }, given, backup);
      },
    }),
    operation({
      route: 'POST /plans/apply',
      role: 'operator',
      input: SPEC,
      run(call) {
        if (store.get(CLUSTERS, call.input.name) === undefined) return create(call, call.input);
        const cluster = call.cluster(call.input.name);
        return planner.change(cluster, specOf(cluster.spec, call.input));
      },
    }),
    operation({
      route: 'POST /plans/set',
      role: 'operator',
      input: fields({ ...SPEC_FIELDS, force: v.optional(v.boolean(), false) }),
      run(call) {
        const { force, ...given } = call.input;
        const cluster = call.cluster(given.name);
        const settings = { ...cluster.spec.settings, ...given.settings };
        return planner.change(cluster, specOf(cluster.spec, { ...given, settings }), { isForced: force });
      },
    }),
    operation({
      route: 'POST /plans/move',
      role: 'operator',
      input: fields({ name: NAME, what: NODE, to: v.optional(NAME) }),
      run(call) {
        const { name, to = '', what } = call.input;
        const cluster = call.cluster(name);
        const nodes = cluster.nodes.filter(({ host, id }) => id === what || host === what);
        if (nodes.length === 0) notFound(`node or host of ${name} called`, what);
        return planner.change(cluster, cluster.spec, { moving: nodes.map(({ id }) => id), avoid: [nodes[0].host], to });
      },
    }),
    operation({
      route: 'POST /plans/restart',
      role: 'operator',
      input: fields({ name: NAME, node: v.optional(NODE) }),
      run(call) {
        const { name, node } = call.input;
        const cluster = call.cluster(name);
        if (node === undefined)
          return planner.restart(
            cluster,
            cluster.nodes.filter(({ kind }) => kind !== 'balancer'),
          );
        return planner.restart(cluster, [cluster.nodes.find(({ id }) => id === node) ?? notFound('node', node)]);
      },
    }),
    operation({
      route: 'POST /plans/backup',
      role: 'operator',
      input: fields({ name: NAME }),
      run: (call) => planner.backUp(call.cluster(call.input.name)),
    }),
    operation({
      route: 'POST /plans/delete',
      role: 'operator',
      input: fields({ name: NAME, backup: v.optional(v.boolean(), true) }),
      run: (call) => planner.delete(call.cluster(call.input.name), call.input.backup),
    }),
  ];
}
