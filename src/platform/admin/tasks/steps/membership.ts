/**
 * The steps that add data nodes to groups and config servers to the control plane, and take them out.
 */
import type { ConfigListRow } from '../../../../nodes/config';
import { refuseStrays } from '../../../../operations';
import { peerPortOf } from '../../clusters/ports';
import { configRowOf } from '../../clusters/readiness';
import { endpointOf, type NodeRecord } from '../../clusters/records';
import type { StepContext, StepHandlers } from './context';

const SERVING_WITHIN_MS = 60_000;

export const MEMBERSHIP_STEPS: StepHandlers<'join' | 'leave'> = {
  join: {
    async run(step, context) {
      for (const node of context.nodes(step.nodes))
        await (node.kind === 'config' ? addConfig : addMember)(node, context);
    },
    // The config servers of a cluster that was never complete are removed anyway, and may not answer.
    undo: async ({ nodes }, context) => (context.plan.kind === 'create' ? undefined : leave(nodes, '', context)),
  },
  leave: { reversibility: 'final', run: ({ nodes, successor }, context) => leave(nodes, successor, context) },
};

/** Hands over the role of master or leader, if the node has it and another can take it. */
export async function stepDown(node: NodeRecord, successor: NodeRecord | null, context: StepContext): Promise<void> {
  if (node.kind === 'config') {
    const configs = await context.control.read('CONFIG LIST');
    const voter = configs.find(({ role }) => role === 'voter');
    if (voter !== undefined && configRowOf(configs, node)?.role === 'leader')
      await context.change('CONFIG LEADER', voter.id);
  } else if (node.kind === 'server') {
    // An interrupted try may have begun a switch.
    await context.until(async () => {
      const state = (await context.control.view()).group(node.group)?.state;
      return state === 'serving' ? null : `group ${node.group} is ${state}`;
    }, SERVING_WITHIN_MS);
    const { master, members } = (await context.control.view()).group(node.group)!;
    if (master?.id !== endpointOf(node) || members.length === 1) return;
    await context.change('GROUP SWITCH', node.group, ...(successor === null ? [] : ['TO', endpointOf(successor)]));
  }
}

async function addConfig(node: NodeRecord, context: StepContext): Promise<void> {
  if ((await listedRow(node, context)) !== undefined) return;
  const peer = `${node.address}:${peerPortOf(node)}`;
  await context.change('CONFIG ADD', node.number, peer, endpointOf(node), 'ZONE', node.zone);
}

async function addMember(node: NodeRecord, context: StepContext): Promise<void> {
  const group = (await context.control.view()).group(node.group);
  if (group == null) await context.change('GROUP CREATE', node.group);
  else if (group.members.some(({ id }) => id === endpointOf(node))) return;
  await context.change('GROUP ADD', node.group, node.address, node.port, 'ZONE', node.zone);
}

async function leave(ids: readonly string[], successor: string, context: StepContext): Promise<void> {
  const nodes = context.nodes(ids);
  const [first] = nodes;
  if (first.kind === 'config') {
    const row = await listedRow(first, context);
    if (row !== undefined) await context.change('CONFIG REMOVE', row.id);
    return;
  }
  const group = (await context.control.view()).group(first.group);
  if (group == null) return;
  const present = nodes.filter((node) => group.members.some(({ id }) => id === endpointOf(node)));
  const isWholeGroup = present.length === group.members.length;
  if (isWholeGroup) await refuseStrays(context.control, first.group);
  const isMaster = (node: NodeRecord): number => Number(endpointOf(node) === group.master?.id);
  for (const node of present.sort((a, b) => isMaster(a) - isMaster(b))) {
    if (!isWholeGroup) await stepDown(node, context.nodes([successor])[0] ?? null, context);
    await context.change('GROUP REMOVE', node.group, endpointOf(node));
  }
  if (isWholeGroup) await context.change('GROUP DELETE', first.group);
}

async function listedRow(node: NodeRecord, context: StepContext): Promise<ConfigListRow | undefined> {
  return configRowOf(await context.control.read('CONFIG LIST'), node);
}
