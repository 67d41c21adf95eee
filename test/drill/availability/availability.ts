/**
 * The drill `availability`: what clients notice of faults of a cluster with default settings. Each scenario starts a
 * cluster of its own, and checks that its fault took effect.
 */
import type { Report } from '../../harness/report';
import { attestedCrash, crash, silent } from './lost-masters';
import { deadGroups, oldCopies, randomOrders } from './maintenance';
import { resend } from './resent-writes';
import { moveThenCrash, swappedClusters, swappedGroups } from './stored-keys';
import { type Scenario, type Sizes, Trial, type TrialOptions } from './trial';
import { configsDown, longCommand, paused, proxyPaused, recover, sigterm, sigtermProxy, starved } from './unnoticed';

export const SCENARIOS: Readonly<Record<string, { readonly run: Scenario; readonly does: string }>> = {
  'configs-down': { run: configsDown, does: 'all config servers are down for 600 seconds' },
  'long-command': { run: longCommand, does: 'one command takes 10 seconds' },
  paused: { run: paused, does: 'all processes are paused for 5 seconds; 20 rounds' },
  'proxy-paused': { run: proxyPaused, does: 'one proxy is paused for 5 seconds; 20 rounds' },
  starved: { run: starved, does: '600 seconds beside 16 busy loops, with a rebalance' },
  sigterm: { run: sigterm, does: 'SIGTERM of each master and of the config leader; 20 rounds' },
  'sigterm-proxy': { run: sigtermProxy, does: 'SIGTERM of a proxy; 4 rounds' },
  crash: { run: crash, does: 'kill -9 of a master; 50 rounds' },
  'crash-attested': { run: attestedCrash, does: 'the same, and the death is attested as by an agent' },
  silent: { run: silent, does: 'a silent master, two at once, and again after 10 seconds; 3 rounds' },
  resend: { run: resend, does: 'writes under way when a master is killed or frozen; 100 rounds' },
  'swapped-groups': { run: swappedGroups, does: 'nodes of two groups swap their directories' },
  'swapped-clusters': { run: swappedClusters, does: 'nodes of two clusters swap their ports or directories' },
  recover: { run: recover, does: 'all config servers lose their disks, and slotcache configs recover follows' },
  'move-then-crash': { run: moveThenCrash, does: 'kill -9 of all processes after a move' },
  'old-copies': { run: oldCopies, does: 'five orders of stops and starts in which an old copy answers first' },
  'random-orders': { run: randomOrders, does: 'SIGTERM and start of all members in a random order; 100 rounds' },
  'dead-groups': { run: deadGroups, does: 'four groups that have lost their members, with and without files' },
};

/** @param programs the directory with cache-server.js and the others */
export function drillAvailability(programs: string, scenario: string, options: TrialOptions & Sizes): Promise<Report> {
  return Trial.run(programs, options, SCENARIOS[scenario].run);
}
