/**
 * The step that waits for a new certificate. It was issued when the plan was accepted, and Renewal delivers it.
 */
import { TLS_RELOAD_SECONDS } from '../../../agent';
import { MINUTE_MS, pause } from '../../../../base';
import { presentedBy } from '../../certificates/renewal';
import { nodesOf, type NodeRecord } from '../../clusters/records';
import type { StepContext, StepHandlers } from './context';

export const CERTIFICATE_STEPS: StepHandlers<'certify'> = {
  certify: {
    async run(_, context) {
      const { cluster, deployer, plan, platform, signal } = context;
      // A proxy whose agent is lost must not hold up the task that replaces it.
      const proxies = nodesOf(cluster, 'proxy').filter(
        (node) => cluster.bound.includes(node.id) && !(deployer.isLost(node) && plan.leaving.includes(node.id)),
      );
      await context.forAll(proxies, (node) => context.until(() => whyOutdated(node, context), MINUTE_MS));
      // Only one worker of each proxy was asked, and each reads the files by itself.
      const workers = plan.before?.workers ?? 0;
      if (workers > 1) await pause(platform.world.timers, 2000 * TLS_RELOAD_SECONDS, signal);
    },
  },
};

/** A proxy that does not answer gets no clients. */
async function whyOutdated(node: NodeRecord, { cluster, platform }: StepContext): Promise<string | null> {
  const presented = await presentedBy(platform.world.timers, node);
  if (presented === null || presented.fingerprint === cluster.certificates?.nodes.fingerprint) return null;
  return `${node.id} has not got the new certificate from the agent of ${node.host}`;
}
