/**
 * History: identifies the replication stream that has led to a node's data. (Redis' replid, replid2 and
 * second_repl_offset.)
 *
 * A stream has an ID, forty hexadecimal digits, chosen at random by the master that began it. Nodes with the same ID
 * and the same offset have the same data. A replica has the ID of its master. When it is promoted, it continues under
 * a new ID, because from then on the two streams may differ, and remembers the former ID and the offset of the fork.
 * So a replica that followed the same former master, up to the fork at most, can continue with this node. Unlike Redis, a node also
 * remembers the forks before that one, because a group that stops member by member changes its master several times.
 *
 * An offset is the number of bytes of the stream up to a position. (PSYNC sends the number of the next byte instead,
 * counted from 1.)
 */
import type { Random } from '../../base';

/** The ID that stands for no stream. */
export const NO_STREAM = '0'.repeat(40);
/** `formerEnd` if there is no former stream. */
export const NO_OFFSET = -1;

const FORKS_MAX = 16;
const ID = /^[0-9a-f]{40}$/;

/** Whether the text has the form of a stream ID. */
export function isStreamId(text: string): boolean {
  return ID.test(text);
}

export class History {
  id: string;
  /** The stream from which this one forked, and the offset of the fork. */
  formerId = NO_STREAM;
  formerEnd = NO_OFFSET;
  /** The earlier streams and how far these data share them, the newest first. Unlike `formerId`, they outlast a restart. */
  forks: readonly { readonly id: string; readonly end: number }[] = [];

  constructor(private readonly random: Random) {
    this.id = random.identifier();
  }

  /** Whether data at `offset` of the stream `id` are an earlier state of this node's data, or the same. */
  covers(id: string, offset: number): boolean {
    return id === this.id || this.forks.some((fork) => fork.id === id && offset <= fork.end);
  }

  /** Begins a new stream that is unrelated to all earlier ones. */
  begin(): void {
    this.follow(this.random.identifier());
  }

  /** The node's data now belong to the stream of another node. */
  follow(id: string): void {
    this.id = id;
    this.formerId = NO_STREAM;
    this.formerEnd = NO_OFFSET;
    this.forks = [];
  }

  /** Forks the stream at `offset`. It continues as `id`, or under a new ID of this node. */
  part(offset: number, id = this.random.identifier()): void {
    const earlier = this.forks.map((fork) => ({ id: fork.id, end: Math.min(fork.end, offset) }));
    this.forks = [{ id: this.id, end: offset }, ...earlier].slice(0, FORKS_MAX);
    this.formerId = this.id;
    this.formerEnd = offset;
    this.id = id;
  }
}
