/**
 * DirectName: the master names that lead clients of Sentinel past the proxies, to the direct ports of the data nodes
 * (server/direct/direct-port.ts). Whenever those cannot serve a client, the names lead where the usual ones do.
 *
 * The answer follows from the view, so the proxies need no agreement. A change is published only if a client has asked
 * for such a name, because ioredis reconnects at any message, also at one about the name of others.
 */
import { DIRECT_NOTICE_MS, directGroupOf, directNameOf, directPortsOf, hasDirectPorts } from '../../../parts/views';
import { mayHaveFailedOver, type ClusterView, type Group, type Member } from '../../../slots';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { hostFor, type ProxyAddress } from '../routing/siblings';

export class DirectName {
  /** The group whose master has its direct port open; null if there is none. */
  private group: Group | null = null;
  /** The master of which the clients were told last; null for a proxy. */
  private published: Member | null = null;
  private isOffered = false;

  constructor(private readonly node: ProxyNode) {}

  /** A name that `sentinel-master-name` has stays a usual one. */
  get names(): string[] {
    const { usualNames } = this.node.sentinel;
    return this.isOffered ? usualNames.map(directNameOf).filter((name) => !usualNames.includes(name)) : [];
  }

  /** @param view with its dual write */
  follow(view: ClusterView): void {
    const { group: before, node } = this;
    const group = directGroupOf(view);
    this.isOffered ||= hasDirectPorts(view);
    this.group = group !== null && directPortsOf(group.master!)?.isOpen === true ? group : null;
    if (before === null) return this.group === null ? undefined : this.publish(false);
    const now = view.group(before.id);
    const isLost = mayHaveFailedOver(before, now) || before.state === 'failing-over';
    // At this message, some clients drop their unanswered commands and their WATCH. So a living master must have stopped.
    const delayMs = isLost ? 0 : (this.group === null ? 2 : 1) * DIRECT_NOTICE_MS;
    if (this.group?.master!.id !== before.master!.id) node.world.timers.after(delayMs, () => this.publish(isLost));
    for (const { health, id } of before.members) {
      const replica = now?.members.find((member) => member.id === id && member.health === 'fail');
      if (replica !== undefined && health === undefined) this.publishLoss(replica);
    }
  }

  /** The address of the master for this client; null if it must use a proxy. */
  masterFor(session: Session): ProxyAddress | null {
    const { absence, mayServe, sentinel } = this.node;
    // A proxy that is cut off may have missed a change of master.
    const isCutOff = absence.isIsolated || (!mayServe && sentinel.health === 0);
    return isCutOff ? null : this.addressFor(session, this.group?.master ?? null);
  }

  /** The replicas that are in sync. Without config servers nobody knows them, so there are none. */
  replicasFor(session: Session): ProxyAddress[] {
    if (!this.node.mayServe || this.masterFor(session) === null) return [];
    const replicas = this.group!.members.filter(({ health, role }) => role === 'replica' && health === undefined);
    return replicas.flatMap((member) => (directPortsOf(member)?.isOpen && this.addressFor(session, member)) || []);
  }

  /** The data nodes have neither the middleware of this proxy nor its own users. */
  private get isReplaceable(): boolean {
    const { login, middleware, settings } = this.node;
    const { aclfile, 'announce-balancers': balancers, user } = settings.values;
    return !middleware?.length && login === null && aclfile === '' && user.length + balancers.length === 0;
  }

  private addressFor(session: Session, member: Member | null): ProxyAddress | null {
    const ports = member && directPortsOf(member);
    if (ports === null || !this.isReplaceable) return null;
    const port = session.connection.isTls === true ? ports.tls : ports.plain;
    const host = hostFor(session, ports.host);
    return port === 0 ? null : { id: member!.node ?? member!.id, host, port, ports, isSelf: false, isGone: false };
  }

  private publish(isLost: boolean): void {
    const { sentinel } = this.node;
    const former = this.published;
    const master = this.group?.master ?? null;
    if (master?.id === former?.id) return;
    this.published = master;
    sentinel.publishSwitch(sentinel.asked(this.names), isLost, (session) =>
      [former, master].map((each) => this.addressFor(session, each) ?? sentinel.masterFor(session)),
    );
    if (isLost && former !== null) this.publishLoss(former);
  }

  private publishLoss(member: Member): void {
    const { sentinel } = this.node;
    sentinel.publishLoss(sentinel.asked(this.names), (session) => this.addressFor(session, member));
  }
}
