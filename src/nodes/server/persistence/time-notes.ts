/**
 * TimeNotes: writes the times of a member into its stream and its append-only files; see storage/aof/times.ts.
 */
import { SECOND_MS } from '../../../base';
import { encodeCommand } from '../../../resp';
import type { ClusterView } from '../../../slots';
import {
  noteOf,
  placementOf,
  readTimeNote,
  TIME_NOTE,
  timeNoteText,
  type JournalPreface,
  type KeyPlacement,
  type TimeNote,
} from '../../../storage';
import type { DataNode } from '../data-node';
import { BEHIND_SECONDS_MAX } from './noted-times';

export class TimeNotes implements JournalPreface {
  /** The last note in the data, with the placement that holds there. */
  private last: TimeNote | null = null;
  /** The placement in the view of this node, and whether the stream still lacks it. */
  private seen: KeyPlacement | null = null;
  private isPlacementDue = false;

  constructor(private readonly node: DataNode) {}

  /** Must be called with each new view. */
  follow(view: ClusterView, group: number): void {
    this.seen = view.group(group) === null ? null : placementOf(view, group);
    this.comparePlacements();
  }

  /** Takes a note of a file or of the master. */
  take(words: readonly string[]): void {
    const note = readTimeNote(words);
    this.last = { ...note, placement: note.placement ?? this.last?.placement ?? null };
    if (!note.isOwn) this.node.persistence.history.times.note(note.second);
    if (note.placement !== null) this.comparePlacements();
  }

  /** The data do not have the last note: they were replaced, or the note was dropped. */
  forget(): void {
    this.last = null;
    this.comparePlacements();
  }

  due(): Uint8Array | null {
    const { last, node } = this;
    const second = Math.floor(node.keyspace.nowMs / SECOND_MS);
    const isNoted = last !== null && !last.isOwn && second <= last.second && second > last.second - BEHIND_SECONDS_MAX;
    if ((isNoted && !this.isPlacementDue) || node.isReplica || !node.settings.values['appendonly']) return null;
    const placement = this.isPlacementDue ? this.seen : null;
    const note = { second: isNoted ? last.second : second, placement, isOwn: false };
    this.last = { ...note, placement: placement ?? last?.placement ?? null };
    this.isPlacementDue = false;
    node.persistence.history.times.note(note.second);
    return commandOf(note);
  }

  /** The former owner of some slots may leave the cluster before their new one has another write. Runs between commands. */
  readonly tellPlacement = (): void => {
    const { isKeyspaceFrozen, journal, moves } = this.node;
    if (!this.isPlacementDue || isKeyspaceFrozen || !journal.isActive || moves === null || moves.isBehind) return;
    // A group that has never had a key keeps an empty stream.
    if (this.last?.isOwn === false || moves.hasKeys) journal.writePreface();
  };

  /** Returns the head of a new increment. */
  head(): Uint8Array {
    const { last, node } = this;
    if (last?.isOwn === false) return commandOf(last);
    const second = Math.floor(node.clock.wallMs() / SECOND_MS);
    return commandOf({ second, placement: this.seen ?? last?.placement ?? null, isOwn: true });
  }

  private comparePlacements(): void {
    const { seen } = this;
    const noted = this.last?.isOwn === false ? this.last.placement : null;
    this.isPlacementDue = seen !== null && (noted === null || (seen.version > noted.version && differ(seen, noted)));
  }
}

function differ(one: KeyPlacement, other: KeyPlacement): boolean {
  return JSON.stringify({ ...one, version: 0 }) !== JSON.stringify({ ...other, version: 0 });
}

function commandOf(note: TimeNote): Uint8Array {
  return encodeCommand(noteOf(TIME_NOTE, timeNoteText(note)));
}
