/**
 * DirectName: the master names that lead clients of Sentinel past the proxies, to the direct ports of the data nodes. Whenever
 * those cannot serve a client, the names lead where the usual ones do. parts/views/direct-ports.ts has the sequence of each change.
 *
 * The answer follows from the view, so the proxies need no agreement. A change is published only if a client has asked
 * for such a name, because ioredis reconnects at a loss under any name.
 */
import { DIRECT_DELAYS, directGroupOf, directNameOf, directPortsOf, hasDirectPorts } from '../../../parts/views';
import { mayHaveFailedOver, type ClusterView, type Group, type Member } from '../../../slots';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { hostFor, type ProxyAddress } from '../routing/siblings';
import type { Fate } from './topology';

export class DirectName {
  /** The group whose master has its direct port open; null if there is none. */
  private group: Group | null = null;
  /** The id of the last master, if it was lost and has not stopped as planned. */
  private lostId: string | null = null;
  private unpublishedViews = 0;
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
    const isSwitch = this.group?.master!.id !== before?.master!.id;
    let delayMs = 0;
    if (isSwitch && before !== null) {
      const isLost = mayHaveFailedOver(before, view.group(before.id)) || before.state === 'failing-over';
      this.lostId = isLost ? before.master!.id : null;
      const plannedMs = this.group === null ? DIRECT_DELAYS.publishLeaveMs : DIRECT_DELAYS.publishSwitchMs;
      delayMs = isLost ? 0 : plannedMs;
    }
    if (!this.isOffered) return;
    if (isSwitch && node.sentinel.namesInUse.some((name) => node.sentinel.kindOf(name).isDirect))
      node.sentinel.events.noteSwitch();
    this.unpublishedViews++;
    node.world.timers.after(delayMs, () => {
      this.unpublishedViews--;
      node.sentinel.events.review();
    });
  }

  /** The address of the master for this client; null if it must use a proxy. */
  masterFor(session: Session): ProxyAddress | null {
    return this.isCutOff ? null : this.addressFor(session, this.group?.master ?? null);
  }

  /** Returns what tells later how the present master has ended. */
  fateOfMaster(): () => Fate {
    const { id } = this.group!.master!;
    return () => (this.lostId === id ? 'lost' : 'stopped');
  }

  /** Whether the present answers may be published. Jedis listens at all Sentinels, and would follow one that is cut off. */
  get isSettled(): boolean {
    return this.unpublishedViews === 0 && (this.group === null || !this.isCutOff);
  }

  /** A proxy that is cut off, or has not run for a while, may have missed a change of master. */
  private get isCutOff(): boolean {
    const { absence, controlPlane, mayServe, sentinel, world } = this.node;
    if (absence.isIsolated) return true;
    if (mayServe) return false;
    const knownMs = Math.max(controlPlane!.lease.untilMs, sentinel.readiness.confirmedMs);
    return sentinel.health === 0 || world.clock.monotonicMs() - knownMs >= DIRECT_DELAYS.namedOnMs;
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
    if (settings.values['require-middleware'] === 'yes') return false;
    return !middleware?.length && login === null && aclfile === '' && user.length + balancers.length === 0;
  }

  private addressFor(session: Session, member: Member | null): ProxyAddress | null {
    const ports = member && directPortsOf(member);
    if (ports === null || !this.isReplaceable) return null;
    const port = session.connection.isTls === true ? ports.tls : ports.plain;
    const host = hostFor(session, ports.host);
    return port === 0
      ? null
      : { id: member!.node ?? member!.id, host, port, ports, isSelf: false, isGone: false, zone: member!.zone };
  }
}
