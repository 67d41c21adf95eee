/**
 * The steps that start, change, restart and remove processes.
 */
import { CacheError } from '../../../../base';
import { Problem } from '../../../../operations';
import { defaultsOf, type DirectiveField } from '../../clusters/directives';
import { nodeSpecOf } from '../../clusters/node-spec';
import { endpointOf, type NodeRecord } from '../../clusters/records';
import { NODE_COMMAND_MS_MAX } from '../../hosts/deployer';
import { purge } from '../../hosts/purging';
import type { Step } from '../../plans/plan';
import type { StepContext, StepHandlers } from './context';
import { stepDown } from './membership';
import { updateKeptMemory } from './settings';

const UNKNOWN_DIRECTIVE = /Unknown option .* - ('.*')/;

export const PROCESS_STEPS: StepHandlers<'start' | 'configure' | 'await' | 'restart' | 'remove'> = {
  start: {
    run: ({ nodes }, context) =>
      context.forAll(context.nodes(nodes), (node) =>
        context.deployer.ensure(context.cluster, node, context.signal).catch(failAtOnce),
      ),
    undo: ({ nodes }, context) => remove(context.nodes(nodes), context),
  },
  configure: {
    async run({ nodes }, context) {
      await updateKeptMemory(context);
      await context.forAll(context.nodes(nodes), (node) => configure(node, context));
    },
    undo: unconfigure,
  },
  await: { run: ({ nodes }, context) => context.untilReady(context.nodes(nodes)) },
  restart: {
    run: restart,
    // The spec is the former one again, and takes effect by a restart.
    undo: async (step, context) => (context.plan.kind === 'restart' ? undefined : restart(step, context)),
  },
  remove: {
    reversibility: 'final',
    async run({ nodes }, context) {
      await remove(context.nodes(nodes), context);
      if (context.plan.kind === 'delete') await purge(context.platform, context.plan.spec.name);
      const { bound, nodes: all } = context.cluster;
      context.save({
        nodes: all.filter(({ id }) => !nodes.includes(id)),
        bound: bound.filter((id) => !nodes.includes(id)),
      });
    },
  },
};

function configure(node: NodeRecord, { cluster, deployer, signal }: StepContext): Promise<void> {
  return deployer.update(cluster, node, signal).catch((error: Error) => {
    const name = UNKNOWN_DIRECTIVE.exec(error.message)?.[1];
    if (name === undefined) throw error;
    throw new Problem('refused', `${node.id} is too old for ${name}; upgrade it with \`clusters set --release\``);
  });
}

/** The nodes must forget the nodes that the plan has added, and get the defaults of the directives that it has added. */
async function unconfigure({ nodes }: Step<'configure'>, context: StepContext): Promise<void> {
  await updateKeptMemory(context);
  const { cluster, deployer, plan, signal } = context;
  const isOld = ({ id }: NodeRecord): boolean => !plan.added.some(({ node }) => node.id === id);
  const former = { ...cluster, nodes: cluster.nodes.filter(isOld) };
  const reset = (field: DirectiveField) => ({ ...defaultsOf(field, plan.spec), ...cluster.spec[field] });
  const spec = { ...cluster.spec, settings: reset('settings'), 'proxy-settings': reset('proxy-settings') };
  return context.forAll(context.nodes(nodes).filter(isOld), (node) =>
    deployer.update({ ...former, spec }, node, signal).catch((error: Error) => {
      // A node that lacks one directive has taken none of them.
      if (!UNKNOWN_DIRECTIVE.test(error.message)) throw error;
      return deployer.update(former, node, signal);
    }),
  );
}

/** The agent restarts once for the id of the step, however often this runs. */
async function restart(step: Step<'restart'>, context: StepContext): Promise<void> {
  const { cluster, id, platform, signal } = context;
  const [node] = context.nodes([step.node]);
  // A retiring load balancer may have gone since the plan was made.
  if (node === undefined) return;
  // A node that is down has no role to hand over, and may be the reason why others are not ready.
  if (['running', 'unknown'].includes(platform.agents.stateOf(node))) {
    await context.untilReady(cluster.nodes.filter((other) => other.kind === node.kind && other !== node));
    await stepDown(node, null, context);
  }
  context.report('restarting');
  const command = { does: 'restart', spec: nodeSpecOf(cluster, node) } as const;
  await platform.agents.send(node.host, command, { id, limitMs: NODE_COMMAND_MS_MAX, signal }).catch(failAtOnce);
  await context.untilReady([node]);
}

async function remove(nodes: readonly NodeRecord[], context: StepContext): Promise<void> {
  const { deployer, plan, signal } = context;
  const isDeleted = plan.kind === 'create' || plan.kind === 'delete';
  await context.forAll(nodes, (node) => deployer.remove(plan.spec.name, node, isDeleted, signal));
  const proxies = nodes.filter(({ kind }) => kind === 'proxy').map(endpointOf);
  if (proxies.length === 0 || isDeleted) return;
  // A worker is registered as `address/number`.
  for (const { id } of await context.control.read('PROXY LIST'))
    if (proxies.includes(id.split('/')[0])) await context.change('PROXY DEREGISTER', id);
}

/** If an agent says that a node does not start, another try would have the same result. */
function failAtOnce(error: Error): never {
  throw error instanceof CacheError && error.code === 'REPLY' ? new Problem('refused', error.message) : error;
}
