/**
 * Faults: what the alerts of one round say about a cluster, as caps of its score. Pending and muted alerts count too, so
 * the score follows the findings at once. Nothing here judges a figure.
 */
import { percentText } from '../../../parts/documents';
import type { AlertView } from '../alerts/alert-book';
import type { AlertName } from '../alerts/rules';
import type { NodeRecord } from '../clusters/records';
import { CAPS, type Cap } from './parts';

const isDown = ({ host, id }: NodeRecord): Cap => CAPS.nodeDown(`${id} on ${host} does not answer`);

const NODE_CAPS: Partial<Record<AlertName, (node: NodeRecord, alert: AlertView) => Cap>> = {
  SlotcacheServerDown: isDown,
  SlotcacheProxyDown: isDown,
  SlotcacheConfigDown: isDown,
  SlotcacheBalancerDown: isDown,
  SlotcacheMirrorDown: isDown,
  SlotcacheReplicaLinkDown: ({ id }) => CAPS.linkDown(`${id} has no link to its master`),
  SlotcachePersistenceFailing: ({ id }) =>
    CAPS.persistenceFailing(`${id} cannot write its snapshot or its append-only file`),
  SlotcacheServerMemoryHigh: ({ id }, { value }) =>
    CAPS.memoryFull(`${id} uses ${percentText(value ?? 1)} of maxmemory`),
};

export class Faults {
  constructor(private readonly alerts: readonly AlertView[]) {}

  named(name: AlertName, group?: number): AlertView[] {
    return this.alerts.filter(
      ({ labels }) => labels['alertname'] === name && (group === undefined || labels['group'] === String(group)),
    );
  }

  capsOf(node: NodeRecord): Cap[] {
    return this.alerts
      .filter(({ labels }) => labels['pod'] === node.id)
      .flatMap((alert) => NODE_CAPS[alert.labels['alertname'] as AlertName]?.(node, alert) ?? []);
  }

  /** The findings that have no alert of their own. */
  *otherCaps(): Iterable<Cap> {
    for (const { labels } of [...this.named('SlotcacheProblemCritical'), ...this.named('SlotcacheProblemWarning')])
      yield (labels['severity'] === 'critical' ? CAPS.criticalFinding : CAPS.finding)(
        `${labels['node']}: ${labels['kind']}`,
      );
  }
}
