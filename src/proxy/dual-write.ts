/**
 * The proxy's part in a dual write: it routes to the primary side, and holds all commands during a switch. It copies
 * nothing; that is the work of a mirror.
 */
import { addressText, type Address } from '../net';
import { holdsCommands, routesOutside, spread, type ClusterView, type Group, type GroupParts } from '../slots';
import { EXTERNAL_REACHABLE } from '../views';
import type { ProxyNode } from './proxy-node';
import { greetingOf, Link } from './servers/link';

const PROBE_EVERY_MS = 1000;

/** The view by which a proxy routes. A hold looks like a planned change of master in every group. */
export function routingViewOf(view: ClusterView): ClusterView {
  const { dualWrite, external, version } = view;
  if (external === null) return view;
  const isOutside = routesOutside(dualWrite);
  const groups = (isOutside ? [external] : view.groups).map((group): GroupParts =>
    holdsCommands(dualWrite) && group.state === 'serving' && group.master !== null
      ? { ...group, state: 'switching' }
      : group,
  );
  return view.with({ version, groups, slots: isOutside ? spread([external.id]) : view.ranges(), dualWrite: null });
}

/** Tries to log in at the external server regularly. The config servers send no commands there unless all proxies can. */
export class ExternalServer {
  /** The external server as a group; null without a dual write. */
  group: Group | null = null;
  isHolding = false;
  /** The version of the view in which the dual write last changed. */
  version: number | undefined;
  /** The result of the last probe, which is sent to the config servers. */
  report: string | null = null;
  private probe: Link | null = null;
  private cancelProbing: (() => void) | null = null;

  constructor(private readonly node: ProxyNode) {}

  isAt(address: Address): boolean {
    return this.group !== null && addressText(this.group.master!) === addressText(address);
  }

  follow({ dualWrite, external }: ClusterView): void {
    const isSame = external?.master!.id === this.group?.master!.id;
    this.group = external;
    this.version = dualWrite?.version;
    this.isHolding = holdsCommands(dualWrite);
    if (isSame) return;
    this.stop();
    this.report = external === null ? null : 'no answer yet';
    if (external === null) return;
    this.cancelProbing = this.node.world.timers.every(PROBE_EVERY_MS, () => this.beginProbe(external));
    this.beginProbe(external);
  }

  stop(): void {
    this.cancelProbing?.();
    this.probe?.close();
    this.probe = null;
  }

  private beginProbe(group: Group): void {
    const end = (report: string): void => {
      this.probe?.close();
      this.probe = null;
      this.report = report;
    };
    if (this.probe !== null) end(`no answer within ${PROBE_EVERY_MS} ms`);
    const greeting = [...greetingOf(this.node, 3, group), ['PING']];
    this.probe = new Link({ opened: () => end(EXTERNAL_REACHABLE), received: () => undefined, giveUp: end }, greeting);
    this.probe.open(this.node.dial, group.master!);
  }
}
