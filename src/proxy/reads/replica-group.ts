/**
 * ReplicaGroup: the replicas of one master, and how current each of them is.
 *
 * The proxy asks all members for their offsets. If a replica has reached an offset that the master reported, it has all
 * writes that were answered before that question was sent. So its lag is measured by the proxy's clock alone.
 */
import { infoField } from '../../metrics';
import { encodeCommand } from '../../resp';
import type { Group, Member } from '../../slots';
import type { ProxyNode } from '../proxy-node';
import { Backend } from '../servers/backend';

const OFFSETS_KEPT = 600;
const QUESTION = encodeCommand(['INFO', 'replication']);

export class Replica {
  /** It has all writes that were answered before this time, monotonic ms. */
  currentAtMs = -Infinity;
  readonly backends = new Map<2 | 3, Backend>();

  constructor(
    private readonly node: ProxyNode,
    readonly member: Member,
    private readonly group: Group,
  ) {}

  /** Null unless it takes commands now: a read never waits for a replica. */
  backendFor(protocol: 2 | 3): Backend | null {
    const { backends, group, member, node } = this;
    // A replica also serves while its group has no master, so it is told no epoch.
    if (!backends.has(protocol))
      backends.set(protocol, new Backend(node, member, { ...group, engine: 'redis', state: 'serving' }, protocol));
    const backend = backends.get(protocol)!;
    if (backend.state === 'idle') backend.open();
    return backend.takesCommands ? backend : null;
  }
}

export class ReplicaGroup {
  readonly zone: string;
  /** Those in the zone of the proxy, and the others. */
  readonly near: readonly Replica[];
  readonly remote: readonly Replica[];
  private readonly offsets: { readonly askedMs: number; readonly stream: string; readonly offset: number }[] = [];
  private readonly asked = new Set<Member>();

  constructor(
    private readonly node: ProxyNode,
    readonly group: Group,
  ) {
    const all = group.members
      .filter(({ role }) => role === 'replica')
      .map((member) => new Replica(node, member, group));
    this.zone = node.settings.values['zone'];
    this.near = all.filter(({ member }) => member.zone === this.zone);
    this.remote = all.filter((replica) => !this.near.includes(replica));
  }

  get backends(): Backend[] {
    return [...this.near, ...this.remote].flatMap(({ backends }) => [...backends.values()]);
  }

  measure(): void {
    const { group, offsets } = this;
    const askedMs = this.node.world.clock.monotonicMs();
    this.ask(group.master!, 'master_repl_offset', (stream, offset) => {
      if (offsets.unshift({ askedMs, stream, offset }) > OFFSETS_KEPT) offsets.pop();
    });
    for (const replica of [...this.near, ...this.remote]) {
      this.ask(replica.member, 'slave_repl_offset', (stream, offset) => {
        replica.currentAtMs =
          offsets.find((each) => each.stream === stream && each.offset <= offset)?.askedMs ?? -Infinity;
      });
      // Its reads go to the master.
      for (const backend of replica.backends.values()) if (backend.isStalled) backend.giveUp('it is slow');
    }
  }

  /** The offset is NaN if the server has not told it. */
  private ask(member: Member, field: string, done: (stream: string, offset: number) => void): void {
    if (this.asked.has(member)) return;
    this.asked.add(member);
    this.node.sideLinks.controlOf(member).request(QUESTION, (reply) => {
      const info = String(reply);
      this.asked.delete(member);
      done(infoField(info, 'master_replid') ?? '', Number(infoField(info, field) || NaN));
    });
  }
}
