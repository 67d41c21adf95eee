/**
 * The commands for the shape of the cluster and for nodes that join by themselves. api/commands.ts adds them to its table.
 */
import { CacheError } from '../../../base';
import { ClusterView } from '../../../slots';
import type { ClusterStatus } from '../api/cluster-status';
import type { Declaration } from '../api/commands';
import { error, integer, operate, printable, propose, value, withInteger, type ConfigReply } from '../api/config-reply';
import type { ShapeReply } from '../api/reply-types';
import type { Typed } from '../api/usage';
import { wantedConfigCount } from '../machines/records';
import type { StateParts } from '../state/state-parts';
import { isFormed } from './changes';

/** The node waits on the connection of its renewals, and repeats the request anyway. */
const JOIN_PATIENCE_MS = 700;

export const FORMING_COMMANDS: Readonly<Record<string, Declaration>> = {
  'SHAPE SET': {
    usage: 'groups [REPLICAS count]',
    does: 'Records how many groups, and replicas in each, may join by themselves. Removes nothing and moves no data.',
    run({ args, options, state, status }) {
      const set = (replicas: number | null): ConfigReply =>
        withInteger(args[0], 1, (groups) => propose({ does: 'set-shape', shape: { groups, replicas } }));
      const named = options.get('REPLICAS');
      return named === undefined ? set(describeShape(state, status).replicas) : withInteger(named, 0, set);
    },
  },
  'SHAPE GET': {
    usage: '',
    does: 'The wanted numbers of groups and replicas, the nodes that wait to join, and those that were removed.',
    isRead: true,
    run: ({ state, status }) => value(describeShape(state, status)),
  },
  'SHAPE BALANCED': {
    usage: 'groups',
    does: 'Records that the groups which SHAPE SET has added have got their slots.',
    run: ({ args }) => withInteger(args[0], 1, (groups) => propose({ does: 'note-balance', groups })),
  },
  'SHAPE DROP': {
    usage: 'group',
    does: 'Deletes a group that is beyond the shape and owns no slots, even if its members are down.',
    run: ({ args }) => withInteger(args[0], 1, (group) => propose({ does: 'drop-group', group })),
  },
  'GROUP JOIN': {
    usage: 'id host port run-id [ZONE zone]',
    does: 'Reports that a cache-server wants to be in a group. The reply is [what it must do, why].',
    isRead: true,
    patienceMs: JOIN_PATIENCE_MS,
    run: parseApplication,
  },
  'NODE ADMIT': {
    usage: 'host:port',
    does: 'Lets a node that was removed join its group again by itself.',
    run: ({ args }) => propose({ does: 'readmit', memberId: args[0] }),
  },
};

function parseApplication({ args: [groupText, host, portText, runId], options }: Typed): ConfigReply {
  const port = integer(portText);
  const zone = options.get('ZONE') ?? '';
  return withInteger(groupText, 1, (group) => {
    try {
      // A view checks all these values. A run id has the form of a node id.
      ClusterView.empty.withGroup(group).withMember(group, { host, port, zone, role: 'master', node: runId });
    } catch (cause) {
      if (!(cause instanceof CacheError)) throw cause;
      return error(`ERR ${printable(cause.message)}`);
    }
    return operate({ does: 'join', applicant: { id: `${host}:${port}`, group, host, port, zone, runId } });
  });
}

function describeShape(state: StateParts, { forming }: ClusterStatus): ShapeReply {
  const shape = state.shape ?? forming?.initial.shape;
  return {
    groups: shape?.groups ?? null,
    replicas: shape?.replicas ?? null,
    ...(state.machines && { configs: wantedConfigCount(state)! }),
    formed: isFormed(state.view) ? 'yes' : 'no',
    ...(shape?.needsRebalance && { 'needs-rebalance': 'yes' }),
    waiting: forming?.waiting() ?? [],
    removed: (state.formerMembers ?? []).filter(({ mayReturn }) => !mayReturn).map(({ id, group }) => ({ id, group })),
  };
}
