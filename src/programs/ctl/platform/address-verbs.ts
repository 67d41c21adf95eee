/**
 * The verbs for the addresses of a cluster.
 */
import type { AddressDescription } from '../../../platform/admin';
import { cellText } from '../../../parts/documents';
import { api } from '../../../platform/api';
import { textOf } from '../present';
import { perform, type PlatformVerb } from './verb';

export const ADDRESS_VERBS: readonly PlatformVerb[] = [
  {
    name: 'clusters address',
    syntax: '<cluster>',
    description: 'its load balancers with their clients, and what address-hook was told',
    async run(context, [cluster]) {
      const answer = await context.call('GET /clusters/{cluster}/address', { cluster });
      const entrances = answer.entrances.map((each) => ({ ...each }));
      context.show(answer, textOf({ address: answer.endpoints.join(', '), hook: hookText(answer), entrances }));
    },
  },
  {
    name: 'clusters announce',
    syntax: '<cluster>',
    description: 'give its addresses to address-hook again',
    async run(context, [cluster]) {
      const answer = await context.call('POST /clusters/{cluster}/address/announce', { cluster });
      context.show(answer, `requested; for the outcome: slotcache clusters address ${cluster}`);
    },
  },
  {
    name: 'clusters release',
    syntax: '<cluster> <node>',
    description: 'remove a retiring load balancer now, and close the connections that it still has',
    run: (context, [cluster, node]) =>
      perform(context, api('POST /clusters/{cluster}/nodes/{node}/release', { cluster, node })),
  },
];

function hookText({ hook }: AddressDescription): string {
  if (hook === null) return 'none is set';
  if (hook.sinceMs === null) return 'nothing was sent yet';
  const state = `${hook.isConfirmed ? 'confirmed at' : 'pending since'} ${cellText(hook.sinceMs, 'time')}`;
  return `${hook.addresses.join(', ')}: ${state}${hook.error === null ? '' : `; try ${hook.failures}: ${hook.error}`}`;
}
