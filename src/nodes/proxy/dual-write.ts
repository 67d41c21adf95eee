/**
 * The proxy's part in a dual write: it routes to the primary side, and holds all commands during a switch. It copies
 * nothing; that is the work of a mirror.
 */
import { Endpoint } from '../../parts/external';
import { addressText, type Address } from '../../net';
import {
  holdsCommands,
  routesOutside,
  spread,
  type ClusterView,
  type DualWrite,
  type Group,
  type GroupParts,
} from '../../slots';
import { reachableReport } from '../../parts/views';
import { noteLostWrites } from './commands/wait';
import { ExternalRoute } from './external/external-route';
import type { ProxyNode } from './proxy-node';
import type { Backend } from './servers/backend';
import { dialUnder, type Dial } from './servers/link';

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

/** The external server of the view. It counts as one group with one master, whatever is behind its address. */
export class ExternalServer {
  /** The external server as a group; null without a dual write. */
  group: Group | null = null;
  /** It is null without a dual write. */
  route: ExternalRoute | null = null;
  private dualWrite: DualWrite | null = null;

  /** @param givenDial the replacement of the network in simulations and tests */
  constructor(
    private readonly node: ProxyNode,
    private readonly givenDial?: Dial,
  ) {}

  get isHolding(): boolean {
    return holdsCommands(this.dualWrite);
  }

  /** The version of the view in which the dual write last changed. */
  get version(): number | undefined {
    return this.dualWrite?.version;
  }

  get kind(): DualWrite['kind'] {
    return this.dualWrite?.kind;
  }

  /** Whether commands go to a Redis Cluster. */
  get isCluster(): boolean {
    return this.kind === 'cluster' && routesOutside(this.dualWrite);
  }

  /** Whether nothing may be sent there, because the lease has lapsed. */
  get isWithheld(): boolean {
    return this.group !== null && this.node.fence.withholds(this.group.master!.id);
  }

  get topologyStamp(): number {
    return this.route?.stamp ?? 0;
  }

  /** The result of the last probe. The config servers send no commands there unless all proxies can log in. */
  get report(): string | null {
    return this.route && (this.route.problem ?? reachableReport(this.dualWrite!));
  }

  get backends(): Backend[] {
    return [...this.node.backends.all].filter(({ member }) => this.isAt(member));
  }

  isAt(address: Address): boolean {
    return this.group !== null && addressText(this.group.master!) === addressText(address);
  }

  /** One of its masters may have lost writes, so WAIT must not confirm them. */
  noteLostWrites(): void {
    for (const backend of this.backends) noteLostWrites(this.node, backend);
  }

  follow({ dualWrite, external }: ClusterView): void {
    const { givenDial, node } = this;
    const isSame = identityOf(dualWrite) === identityOf(this.dualWrite);
    this.group = external;
    this.dualWrite = dualWrite;
    if (isSame) return;
    this.stop();
    this.route = null;
    if (dualWrite === null) return;
    // A connection that is still being opened must not get the access of a later dual write.
    const current = (): DualWrite => (this.dualWrite?.id === dualWrite.id ? this.dualWrite : dualWrite);
    const endpoint = Endpoint.of(node.world, node.settings.values, current);
    this.route = new ExternalRoute(node, endpoint, givenDial ?? dialUnder(node.world, () => endpoint.tls));
    this.route.start();
  }

  stop(): void {
    this.route?.stop();
  }
}

function identityOf(dualWrite: DualWrite | null): string | null {
  return dualWrite && [dualWrite.id, addressText(dualWrite), dualWrite.kind, dualWrite.masterName].join(' ');
}
