/**
 * Judge: decides about lost writes as a user does. It knows what clients were told, what was done to the machines, and
 * which keys each server has had. It reads no state, report or log of the product.
 *
 * - lost: an acknowledged write may be missing only if every copy of it was destroyed, or if an operator accepted the loss.
 *   With `write-quorum 1`, two servers must have had it. With `write-quorum 0`, it may also be missing if a crash or a
 *   partition struck while it was being replicated.
 * - overwritten: a server that gives up an acknowledged write for the data of its master must have it in a `lost-` file.
 * - refused: a write whose errors said that it did not run must not exist.
 */
import { readWhole } from '../../../../src/base';
import { demand } from '../../models/violation';
import type { Cluster } from '../cluster';
import { valueAt, type Ending, type Server } from '../process';
import type { Outcome } from '../system/ledger';

/** A write counts as being replicated for so long. That covers a replica that is just reconnecting. */
const REPLICATION_MS = 500;
/** Nobody can tell a silent link from a slow one before `down-after-ms` and a few questions have passed. */
const DETECTION_MS = 4500;
const LOOK_EVERY_MS = 50;

export class Write {
  outcome: Outcome = 'unknown';
  answeredMs = Infinity;
  /** A copy counts as destroyed from a crash on, unless the next start loads it. */
  readonly copies = new Map<Server, 'had' | 'destroyed'>();

  constructor(
    readonly key: string,
    readonly sentMs: number,
  ) {}

  isAt({ node }: Server): boolean {
    return valueAt(node, 0, this.key) !== null;
  }
}

export class Judge {
  readonly writes: Write[] = [];
  private readonly faults: { readonly fromMs: number; readonly toMs: number }[] = [];
  private readonly accepted = new Set<Write>();

  constructor(private readonly cluster: Cluster) {
    for (const server of cluster.servers) this.watch(server);
  }

  begin(): Write {
    this.writes.push(new Write(`<write ${this.writes.length}>`, this.cluster.time.nowMs));
    return this.writes.at(-1)!;
  }

  watch(server: Server): void {
    let seenChanges = -1;
    this.cluster.outside.machine.timers.every(LOOK_EVERY_MS, () => {
      if (!server.isReady || server.node.changes === seenChanges) return;
      seenChanges = server.node.changes;
      this.look(server);
    });
    server.onEnd = (ending) => this.ended(server, ending);
    server.onReady = () => this.look(server);
  }

  /** A server is cut off or frozen from now on. */
  partitioned(): void {
    const { nowMs } = this.cluster.time;
    this.faults.push({ fromMs: nowMs - REPLICATION_MS, toMs: nowMs + DETECTION_MS });
  }

  /** The machine of a stopped server loses its disk, or never returns. */
  destroyed(server: Server): void {
    for (const { copies } of this.writes) if (copies.has(server)) copies.set(server, 'destroyed');
  }

  /** An operator gives up what this server lacks. */
  accept(server: Server): void {
    for (const write of this.writes) if (!write.isAt(server)) this.accepted.add(write);
  }

  /** @param isPresent whether a client finds each write at the end */
  pass(isPresent: readonly boolean[]): void {
    for (const [i, write] of this.writes.entries()) {
      const { answeredMs, copies, key, outcome } = write;
      demand(outcome !== 'refused' || !isPresent[i], 'refused', () => `${key} was refused, and exists`);
      this.cluster.probes.saw(`writes ${outcome}`);
      if (outcome !== 'acknowledged' || isPresent[i]) continue;
      const keepers = [...copies.keys()].filter((server) => copies.get(server) === 'had');
      const excuse = this.excuseOf(write, keepers);
      const text = `${key} of ${Math.round(answeredMs)} ms is missing, and was at ${keepers.map(({ name }) => name).join(', ')}`;
      demand(excuse !== null, 'lost', () => text);
      this.cluster.probes.saw(`lost ${excuse}`);
      for (const server of keepers.filter(({ layout }) => layout.files !== 'none')) {
        demand(lostFilesOf(server).includes(key), 'overwritten', () => `${text}; ${server.name} has not saved it`);
        this.cluster.probes.saw('lost and saved');
      }
    }
  }

  private excuseOf(write: Write, keepers: readonly Server[]): string | null {
    const { hasQuorum, isAsynchronous } = this.cluster.layout.groups[0];
    if (hasQuorum && write.copies.size < 2) return null;
    if (keepers.length === 0) return 'with all copies';
    if (this.accepted.has(write)) return 'by force';
    const wasStruck = this.faults.some(({ fromMs, toMs }) => write.answeredMs >= fromMs && write.sentMs <= toMs);
    return wasStruck && !hasQuorum && isAsynchronous === true ? 'in replication' : null;
  }

  private look(server: Server): void {
    for (const write of this.writes)
      if (write.copies.get(server) !== 'had' && write.isAt(server)) write.copies.set(server, 'had');
  }

  private ended(server: Server, ending: Ending): void {
    const { nowMs } = this.cluster.time;
    if (ending !== 'exit') this.faults.push({ fromMs: nowMs - REPLICATION_MS, toMs: nowMs });
    const isSafe = ending === 'exit' && server.layout.files !== 'none';
    for (const write of this.writes) if (write.isAt(server)) write.copies.set(server, isSafe ? 'had' : 'destroyed');
  }
}

function lostFilesOf({ disk, node }: Server): string {
  const { dir } = node.settings.values;
  const names = disk.list(dir).filter((name) => /^lost-.*\.(aof|rdb)$/.test(name));
  return names.map((name) => readWhole(disk, `${dir}/${name}`).toString('latin1')).join();
}
