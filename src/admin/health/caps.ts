/**
 * The caps: states in which a score is at most some value, however good the rest is.
 */
import { MORE_MEMORY } from './parts';

export interface Cap {
  readonly title: string;
  readonly scoreMax: number;
  readonly detail: string;
  readonly advice: string;
}

const cap =
  (title: string, scoreMax: number, advice: string) =>
  (detail: string): Cap => ({ title, scoreMax, detail, advice });

export const MEMORY_SHARE_FULL = 0.95;

export const CAPS = {
  nodeDown: cap(
    'Node down',
    0,
    'Read `clusters log`; then use `clusters restart` for the node, or replace it with `clusters move`.',
  ),
  hostSilent: cap('Host does not answer', 0, 'Start the host and its agent, or replace its nodes with `hosts drain`.'),
  crashloop: cap(
    'Crash loop',
    20,
    'Remove the cause that `clusters log` shows, and start the node with `clusters restart`.',
  ),
  linkDown: cap(
    'Replica link down',
    50,
    'Wait if it is copying the data; otherwise read `clusters log`, and check the network to its master.',
  ),
  memoryFull: cap('Memory almost full', 55, MORE_MEMORY),
  persistenceFailing: cap(
    'Persistence failing',
    60,
    'Free space on the disk of its host, or replace it with `clusters move`.',
  ),

  // The lowest cap, because it causes the others: without leases, masters and proxies stop.
  noLeader: cap(
    'No config leader',
    10,
    'Bring a majority of the config servers back; `clusters show` names their hosts and states.',
  ),
  slotsUnserved: cap(
    'Slots without a group',
    20,
    'Finish the task that `tasks list` shows, or give the slots to a group with `slots assign`.',
  ),
  noMaster: cap(
    'No master',
    20,
    'Start a member with `clusters restart`; `failover reports` shows why no replica took over.',
  ),
  noEntrance: cap(
    'No way in for clients',
    20,
    'Start the proxies and load balancers with `clusters restart`, or replace them with `clusters move`.',
  ),
  criticalAlert: cap('Critical alert', 59, 'Remove the cause of the alert; `alerts list` has all of them.'),
  noReplica: cap(
    'No replica in sync',
    60,
    'Bring the replica back with `clusters restart` or `clusters move`, or add one with `clusters set --replicas`.',
  ),
  fewBackends: cap(
    'Fewer than two proxies in service',
    60,
    'Bring proxies and load balancers back with `clusters restart`, or add some with `clusters set --proxies`.',
  ),
  placement: cap('Placement rule broken', 70, 'Move the nodes that `clusters show` names with `clusters move`.'),
  noTolerance: cap(
    'No spare config server',
    70,
    'Bring config servers back with `clusters restart` or `clusters move`; a cluster needs three to survive the loss of one.',
  ),
};
