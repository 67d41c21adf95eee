/**
 * DeletionEvents: makes events of the mass deletions that the members list in their INFO. It works on the leader only, and
 * needs level 5.
 *
 * One flush shows at each master, so the leader asks them all before it proposes one event for their sum. The state keeps
 * the number of each member's last deletion that has an event. So a new leader neither misses nor repeats one.
 */
import { groupBy } from '../../../base';
import {
  continues,
  deletionText,
  mergeDeletions,
  readDeletions,
  repetitionKey,
  senderText,
} from '../../../parts/views';
import type { Deletion } from '../../../parts/views';
import type { ControlHost, ControlPart } from '../control-host';
import type { Monitor } from '../failover/monitor';

/** The time that the other masters get to run the same command, and to answer. */
const GATHER_MS = 500;

export class DeletionEvents implements ControlPart {
  private cancel: (() => void) | null = null;
  private isProposing = false;
  private lastDrop: Deletion | null = null;
  /** The text in each member's INFO when it was last found to have nothing new. */
  private readonly settled = new Map<string, string>();

  constructor(
    private readonly host: ControlHost,
    private readonly monitor: Monitor,
  ) {
    monitor.listeners.push((memberId) => this.review(memberId));
  }

  stop(): void {
    this.cancel?.();
    this.cancel = null;
  }

  private review(memberId: string): void {
    const { host, monitor } = this;
    if (!host.isLeader || this.cancel !== null || this.isProposing) return;
    if (this.newAt(memberId).length === 0) return;
    const { timers } = host.world;
    this.cancel = timers.after(GATHER_MS / 2, () => {
      this.cancel = timers.after(GATHER_MS / 2, () => {
        this.cancel = null;
        this.propose();
      });
      for (const { master } of host.state.view.groups) if (master !== null) monitor.ask(master.id);
    });
  }

  private newAt(memberId: string): Deletion[] {
    const text = this.monitor.info(memberId)?.deletions;
    const record = this.host.state.members.get(memberId);
    if (text === undefined || record === undefined) this.settled.delete(memberId);
    if (text === undefined || record === undefined || text === this.settled.get(memberId)) return [];
    const deletions = readDeletions(text).filter(({ number }) => number > (record.lastDeletion ?? 0));
    if (deletions.length === 0) this.settled.set(memberId, text);
    return deletions;
  }

  /** A sweep may have begun in a group that has lost only a small share of its keys. The one that began last comes first. */
  private dropsBefore({ prefixes }: Deletion): Deletion[] {
    const small = [...this.host.state.members.keys()]
      .flatMap((id) => readDeletions(this.monitor.info(id)?.deletions ?? ''))
      .filter((each) => each.number === 0 && (each.prefixes?.some((one) => prefixes?.includes(one)) ?? !prefixes));
    return [...small, ...(this.lastDrop === null ? [] : [this.lastDrop])].sort((a, b) => b.atMs - a.atMs);
  }

  /** Proposes the event of the oldest deletion, and then that of the next. */
  private propose(): void {
    const { host } = this;
    const lists = [...host.state.members.keys()].map((id) => ({ id, deletions: this.newAt(id) }));
    const [oldest] = lists.flatMap(({ deletions }) => deletions.slice(0, 1)).sort((a, b) => a.number - b.number);
    if (oldest === undefined || !host.isLeader) return;
    const key = repetitionKey(oldest);
    // A member's number covers all before it, so only the beginning of its list can join.
    const parts = lists.flatMap(({ deletions, id }) => {
      const end = deletions.findIndex((each) => repetitionKey(each) !== key);
      return deletions.slice(0, end < 0 ? undefined : end).map((deletion) => ({ id, deletion }));
    });
    const byMember = [...groupBy(parts, ({ id }) => id)].map(([id, own]) => {
      const all = own.map(({ deletion }) => deletion);
      return { id, number: all.at(-1)!.number, total: all.reduce(mergeDeletions) };
    });
    const totals = byMember.map(({ total }) => total);
    const deletion = { ...totals.reduce(mergeDeletions), times: Math.max(...totals.map(({ times }) => times)) };
    if (deletion.command === 'DEL') {
      for (const earlier of this.dropsBefore(deletion))
        if (continues(deletion, earlier)) deletion.atMs = Math.min(deletion.atMs, earlier.atMs);
      this.lastDrop = deletion;
    }
    const numbers = byMember.map(({ id, number }) => [id, number] as const);
    this.isProposing = true;
    host.propose(
      { does: 'note-deletion', text: deletionText(deletion), numbers },
      senderText(deletion.sender),
      (outcome) => {
        this.isProposing = false;
        if (outcome?.accepted === true) this.propose();
      },
    );
  }
}
