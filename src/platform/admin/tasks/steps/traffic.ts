/**
 * The steps that send clients to proxies or away from them, and the one that tries a cluster as a client.
 */
import { CacheError, within } from '../../../../base';
import { routesOutside } from '../../../../slots';
import { accessOf, connectWith } from '../../clusters/access';
import { keysOf } from '../../clusters/probe-keys';
import { entrancesOf, isRetiring, nodesOf } from '../../clusters/records';
import { NODE_COMMAND_MS_MAX } from '../../hosts/deployer';
import type { StepContext, StepHandlers } from './context';

const CHECK_WITHIN_MS = 30_000;
const REPLY_MS_MAX = 5000;

export const TRAFFIC_STEPS: StepHandlers<'bind' | 'unbind' | 'drain' | 'retire' | 'check'> = {
  bind: {
    run: ({ nodes }, context) => bind(nodes, context),
    async undo({ nodes }, context) {
      if (context.plan.kind === 'create') return;
      await drain(nodes, context);
      await unbind(nodes, context);
    },
  },
  unbind: {
    run: ({ nodes }, context) => unbind(nodes, context),
    undo: ({ nodes }, context) => setBound([...context.cluster.bound, ...nodes], context),
  },
  drain: {
    run: ({ node }, context) => drain([node], context),
    undo: ({ node }, context) => context.deployer.update(context.cluster, context.nodes([node])[0], context.signal),
  },
  retire: {
    // From here on clients are sent to its successor, which a rollback would remove.
    reversibility: 'final',
    async run({ node: id }, context) {
      const retiredAtMs = context.platform.world.clock.wallMs();
      context.save({ nodes: context.cluster.nodes.map((node) => (node.id === id ? { retiredAtMs, ...node } : node)) });
    },
  },
  check: { run: (_, context) => context.until(() => whyNotServing(context), CHECK_WITHIN_MS) },
};

async function bind(ids: readonly string[], context: StepContext): Promise<void> {
  await setBound([...context.cluster.bound, ...ids], context);
  await context.untilReady(context.nodes(ids));
}

function unbind(ids: readonly string[], context: StepContext): Promise<void> {
  const others = context.cluster.bound.filter((id) => !ids.includes(id));
  return setBound(others, context);
}

function setBound(ids: readonly string[], context: StepContext): Promise<void> {
  context.save({ bound: [...new Set(ids)] });
  const { cluster, deployer, signal } = context;
  return context.forAll(nodesOf(cluster, 'balancer'), (node) =>
    deployer.update(cluster, node, signal).catch((error: unknown) => {
      // A retiring one that does not start must not block a repair. Its agent has stored the backends.
      if (!isRetiring(node) || !(error instanceof CacheError) || error.code !== 'REPLY') throw error;
    }),
  );
}

function drain(ids: readonly string[], context: StepContext): Promise<void> {
  const { deployer, platform, signal } = context;
  return context.forAll(context.nodes(ids), async (node) => {
    if (deployer.isLost(node)) return;
    await platform.agents.send(node.host, { does: 'stop', node: node.id }, { limitMs: NODE_COMMAND_MS_MAX, signal });
  });
}

async function whyNotServing({ cluster, control, deployer, platform }: StepContext): Promise<null> {
  const view = await control.view();
  // While the proxies serve the source of an import, a fault of that Redis must not fail a task.
  const keys = routesOutside(view.dualWrite) ? [] : keysOf(view, '__check:', 1);
  for (const entrance of entrancesOf(cluster).filter((node) => !deployer.isLost(node))) {
    const client = await connectWith(platform.world.timers, { ...accessOf(cluster, entrance), checksHost: true });
    const commands = keys.flatMap(({ database, key }) => [
      ['SELECT', database],
      ['SET', key, '', 'PX', CHECK_WITHIN_MS],
      ['GETDEL', key],
    ]);
    const replies = await within(
      platform.world.timers,
      REPLY_MS_MAX,
      entrance.id,
      client.pipeline([['PING'], ...commands]),
    ).finally(() => void client.close());
    // A group that is full still serves.
    const error = replies.find((reply) => reply instanceof CacheError && !reply.message.startsWith('OOM'));
    if (error !== undefined) throw error;
  }
  return null;
}
