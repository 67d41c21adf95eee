/**
 * Takeovers: the only moments at which acknowledged writes may be lost.
 *
 * In a takeover, another process becomes the master of a group, by a promotion or after a restart. The memory of the two
 * processes is compared at that moment, and each value that the new one lacks is judged on its own. Its loss is excused
 * if every copy was destroyed in a way that docs/reference/guarantees.md allows. With `write-quorum 0`, it is also excused
 * if it is a recent write that the best reachable replica did not have. Otherwise it breaks one of these rules:
 *
 * - durability: the new master had it, and had to keep it across its restart.
 * - M2: a move brought it here, so it would not have been lost without the move.
 * - F4: all members had it before the faults, or the change of master was planned.
 * - F5: `write-quorum` or WAIT has confirmed it for more replicas than had it. With the default, any copy is left.
 * - F6: an undisturbed replica has it, and does not have a worse priority.
 *
 * A recovery of the config servers gives a slot back to its former group if no disk knows of the move. That is judged as a
 * takeover too, so it breaks M2 unless the target has lost all its copies.
 */
import type { ConfigState } from '../../../../src/nodes/config';
import type { DataNode } from '../../../../src/nodes/server';
import { demand, Violation } from '../../models/violation';
import { routesOutside } from '../../../../src/slots';
import { GROUPS, type Cluster } from '../cluster';
import { hasDefaultQuorum, type Server } from '../process';
import type { Availability } from './availability';
import type { Ledger, Write } from './ledger';

/** A loss of power may lose the writes of so long under `appendfsync everysec`. */
const UNSYNCED_MS_MAX = 2000;

interface Run {
  readonly server: Server;
  readonly node: DataNode;
}

export class Takeovers {
  /** By group, the only process that may acknowledge writes. */
  readonly masters = new Map<number, Run>();
  /** It also has those that were removed from their groups. */
  private readonly servers = new Set<Server>();

  constructor(
    private readonly cluster: Cluster,
    private readonly ledgers: readonly Ledger[],
    private readonly availability: Availability,
  ) {
    for (const server of GROUPS.map((group) => cluster.masterOf(group)))
      this.masters.set(server.group, { server, node: server.node });
    this.stateChanged(cluster.state);
  }

  /** The node whose data clients see. */
  primaryOf({ tag }: Ledger): DataNode {
    const { cluster } = this;
    return routesOutside(cluster.view.dualWrite) ? cluster.external.node : this.masters.get(cluster.ownerOf(tag))!.node;
  }

  stateChanged(before: ConfigState): void {
    const { cluster } = this;
    const hasReturned = routesOutside(before.view.dualWrite) && !routesOutside(cluster.view.dualWrite);
    for (const server of cluster.servers) this.servers.add(server);
    const isRecovery = cluster.state.events.some(
      ({ text, version }) => version > before.view.version && text.startsWith('CLUSTER RECOVER'),
    );
    for (const ledger of this.ledgers) {
      const [from, to] = [before.view.ownerOf(cluster.slotOf(ledger.tag))!.id, cluster.ownerOf(ledger.tag)];
      if (!hasReturned && from === to) continue;
      if (isRecovery && from !== to) this.compare(ledger, this.masters.get(from)!, this.masters.get(to)!, false);
      for (const write of ledger.writesAt(this.primaryOf(ledger))) {
        write.arrival = hasReturned ? 'mirror' : 'move';
        if (hasReturned) write.settledMs = Infinity;
      }
    }
    for (const group of GROUPS) this.follow(group, before.failovers.get(group)?.kind === 'planned');
  }

  /** Notes the writes that all members have. The caller then lets those without an append-only file save. */
  settle(): void {
    const { cluster } = this;
    for (const ledger of this.ledgers) {
      const members = cluster.servers.filter(({ group }) => group === cluster.ownerOf(ledger.tag));
      const copies = members.map(({ node }) => new Set(ledger.writesAt(node)));
      for (const write of copies[0])
        if (copies.every((copy) => copy.has(write))) write.settledMs = Math.min(write.settledMs, cluster.time.nowMs);
    }
  }

  private follow(group: number, isPlanned: boolean): void {
    const { cluster } = this;
    const { master, state } = cluster.view.group(group)!;
    const former = this.masters.get(group)!;
    const { runId } = cluster.state.members.get(master!.id)!;
    const next = [...this.servers].flatMap(runsOf).find(({ node }) => node.runId === runId);
    // A recovery records an id that no process has if it finds no master at work.
    if (state !== 'serving' || next === undefined || next.node === former.node) return;
    demand(next.server.group === group, 'identity', () => `${next.server.name} is the master of group ${group}`);
    this.masters.set(group, next);
    cluster.probes.saw(
      next.server === former.server ? 'master returned' : isPlanned ? 'switches done' : 'failovers done',
    );
    if (routesOutside(cluster.view.dualWrite)) return;
    for (const ledger of this.ledgers)
      if (cluster.ownerOf(ledger.tag) === group) this.compare(ledger, former, next, isPlanned);
  }

  private compare(ledger: Ledger, former: Run, next: Run, wasPlanned: boolean): void {
    const { cluster } = this;
    const isPlanned = wasPlanned && next.server !== former.server;
    const runs = [...this.servers].filter(({ group }) => group === former.server.group).flatMap(runsOf);
    const copies = new Map([...runs, next].map(({ node }) => [node, new Set(ledger.writesAt(node))]));
    for (const write of copies.get(former.node)!) {
      if (!isPlanned) for (const { repeatable } of [ledger.queue, ledger.stream]) repeatable.add(write);
      if (copies.get(next.node)!.has(write) || write.loss !== null) continue;
      const holders = new Set(runs.filter(({ node }) => copies.get(node)!.has(write)).map(({ server }) => server));
      const keepers = cluster.servers.filter(
        (server) =>
          holders.has(server) &&
          cluster.state.members.has(server.address) &&
          mustKeep(server, write, (node) => copies.get(node)!.has(write)),
      );
      const rule = isPlanned ? 'F4' : this.brokenRule(write, keepers, former.server, next.server);
      const names = [...holders].map(({ name }) => name).join(', ');
      const text = `${next.server.name} takes over without ${write.id} of ${ledger.list}, which was at ${names}`;
      const isOwn = write.arrival === null;
      write.loss = () => {
        const confirmations = Math.max(write.confirmations, Number(next.server.layout.hasQuorum));
        if (isOwn && confirmations >= holders.size) return new Violation('F5', text);
        return rule === null ? null : new Violation(rule, text);
      };
      cluster.probes.saw('writes lost');
      write.checkLoss();
    }
    if (!isPlanned) ledger.count.least -= Math.max(0, ledger.countAt(former.node) - ledger.countAt(next.node));
  }

  private brokenRule(write: Write, keepers: readonly Server[], former: Server, next: Server): string | null {
    if (keepers.length === 0) return null;
    if (write.arrival === 'move') return 'M2';
    if (keepers.includes(next)) return 'durability';
    // A loss of power may have taken the last writes of the new master. Then only the choice of it is judged.
    const end = next.ended.at(-1);
    const wasUnsynced = end?.ending === 'power' && Math.abs(next.awakeMs(write.settledMs, end.atMs)) < UNSYNCED_MS_MAX;
    if (write.settledMs < Infinity && (!wasUnsynced || keepers.includes(former))) return 'F4';
    if (hasDefaultQuorum(next.layout)) return 'F5';
    const isBetter = (server: Server): boolean =>
      server !== former &&
      this.availability.isUndisturbed(server) &&
      (next === former || server.priority <= next.priority);
    return keepers.some(isBetter) ? 'F6' : null;
  }
}

function runsOf(server: Server): Run[] {
  return [...server.ended, server].map(({ node }) => ({ server, node }));
}

/** Whether a server that once had a write must still have it, in memory or on its disk. */
function mustKeep(server: Server, write: Write, has: (node: DataNode) => boolean): boolean {
  const { ended, layout, machine, node } = server;
  if (machine.isUp && has(node)) return true;
  const lastHolder = ended.map((run) => has(run.node)).lastIndexOf(true);
  return ended.slice(lastHolder).every(({ atMs, ending }) => {
    if (ending === 'disk' || layout.files === 'none') return false;
    if (ending === 'exit' || layout.files === 'always' || write.arrival === 'move') return true;
    if (layout.files === 'rdb') return write.settledMs <= atMs;
    return ending === 'process' || server.awakeMs(write.settledMs, atMs) >= UNSYNCED_MS_MAX;
  });
}
