/**
 * JoinRequest: a node with the setting `group` asks the config servers to make it a member, until it is one.
 *
 * It also asks config servers of another cluster, so that those which have lost their state form no new cluster over its
 * data. It obeys only its own. They tell a former member to start afresh: it deletes its keys, and gives up its identity
 * only when its files are empty too. So after a crash at any point, stale keys are still known as such.
 */
import { reachableHost } from '../../../net';
import { GROUP_NONE } from '../../../slots';
import { JOIN_INTERVAL_MS, readJoinAnswer, type JoinAnswer, type ViewLink } from '../../../parts/views';
import type { DataNode } from '../data-node';
import type { ControlPlaneClient } from './control-plane-client';

const DISK_RETRY_MS = 10_000;

export class JoinRequest {
  /** The address under which this node has last asked. */
  private address: string | null = null;
  private askAtMs = -Infinity;
  private lastLogged = '';
  /** The id that this node had when it last deleted its keys. */
  private emptiedAs: string | null = null;

  constructor(
    private readonly node: DataNode,
    private readonly plane: ControlPlaneClient,
    private readonly link: ViewLink,
  ) {}

  /** Must be called regularly. */
  tick(nowMs: number): void {
    const { link, node, plane } = this;
    const { localAddress } = link;
    if (plane.duty !== 'unassigned') this.emptiedAs = null;
    if (nowMs < this.askAtMs || localAddress === null || node.isShuttingDown || this.isFulfilled) return;
    this.askAtMs = nowMs + JOIN_INTERVAL_MS;
    const { group, zone } = node.settings.values;
    const host = this.ownHost(localAddress);
    this.address = `${host}:${this.ownPort}`;
    const words = ['GROUP', 'JOIN', group, host, this.ownPort, node.runId];
    link.askAnyCluster(zone === '' ? words : [...words, 'ZONE', zone], (reply) => this.obey(readJoinAnswer(reply)));
  }

  /** Whether no member has the address of this node. */
  get isOutsider(): boolean {
    return !this.plane.newestView?.groups.some(({ members }) => members.some(({ id }) => id === this.address));
  }

  private get isFulfilled(): boolean {
    const { group, zone } = this.node.settings.values;
    const { identity, newestView } = this.plane;
    if (this.link.foreignCluster !== '' || this.plane.group !== group) return false;
    const member = newestView?.group(group)?.members.find(({ node }) => node === identity.node);
    return zone === '' || member === undefined || member.zone === zone;
  }

  private ownHost(localAddress: string): string {
    const { values } = this.node.settings;
    return values['announce-host'] || values['replica-announce-ip'] || reachableHost(localAddress, values['bind']);
  }

  private get ownPort(): number {
    const { values } = this.node.settings;
    const port = (values['tls-replication'] && values['tls-port']) || values['port'] || values['tls-port'];
    return values['replica-announce-port'] || port || (this.node.addresses.find((each) => 'port' in each)?.port ?? 0);
  }

  private obey({ order, reason }: JoinAnswer): void {
    const { link, node, plane } = this;
    if (order === 'wait') return this.logWait(reason);
    const { group, node: id } = plane.identity;
    const isListed = plane.newestView?.groups.some(({ members }) => members.some((each) => each.node === id));
    if (link.foreignCluster !== '' || plane.duty !== 'unassigned' || group === GROUP_NONE || isListed !== false) return;
    if (node.suspension.isActive || node.isShuttingDown) return;
    const failure = this.emptiedAs === id ? null : this.deleteKeys({ order, reason });
    if (failure !== null) {
      this.askAtMs += DISK_RETRY_MS;
      return this.logWait(`${reason}, but a file cannot be written (${failure}); start it with an empty directory`);
    }
    this.emptiedAs = id;
    if (node.persistence.appendOnly.state !== 'starting') plane.startAfresh();
  }

  /** Returns why a file could not be written; else null. */
  private deleteKeys({ order, reason }: JoinAnswer): string | null {
    const { moves, persistence, replication, world } = this.node;
    replication.promote();
    if (moves!.hasKeys) {
      const file = order === 'set-aside' ? `former-${this.plane.identity.node}.rdb` : null;
      const failure = file === null ? null : persistence.saveCopy(file);
      if (failure !== null) return failure;
      world.log('warning', `This node ${file === null ? 'deletes its keys' : `moves its keys to ${file}`}: ${reason}`);
    }
    persistence.suspend();
    replication.leaveStream();
    return persistence.resumeEmpty();
  }

  private logWait(reason: string): void {
    const { settings, world } = this.node;
    if (reason === '' || reason === this.lastLogged) return;
    this.lastLogged = reason;
    world.log('warning', `This node does not join group ${settings.values['group']}: ${reason}`);
  }
}
