/**
 * What follows from a plan, for the person who decides on it.
 */
import { CLUSTERS } from '../clusters/records';
import { inventoryOf } from '../hosts/inventory';
import type { Platform } from '../platform';
import { reversibilityOf } from '../tasks/steps';
import type { Plan } from './plan';

export interface PreviewedPlan extends Plan {
  /** The memory that will be reserved on each host of the cluster's business. */
  readonly chargedBytesAfter: Readonly<Record<string, number>>;
  /** The index of the first step that cannot be undone; −1 if there is none. */
  readonly finalStep: number;
}

export function preview(platform: Platform, plan: Plan): PreviewedPlan {
  const { added, leaving, spec, steps } = plan;
  const staying = (platform.store.get(CLUSTERS, spec.name)?.nodes ?? []).filter(({ id }) => !leaving.includes(id));
  const hosts = inventoryOf(platform, { spec, nodes: [...staying, ...added.map(({ node }) => node)] });
  const charges = hosts.flatMap(({ business, chargedBytes, name }) =>
    business === spec.business ? [[name, chargedBytes] as const] : [],
  );
  const finalStep = steps.findIndex((step) => reversibilityOf(step) === 'final');
  return { ...plan, chargedBytesAfter: Object.fromEntries(charges), finalStep };
}
