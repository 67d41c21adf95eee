/**
 * History: identifies the replication stream that has led to a node's data. (Redis' replid, replid2 and
 * second_repl_offset.)
 *
 * A stream has an ID, forty hexadecimal digits, chosen at random by the master that began it. Nodes with the same ID
 * and the same offset have the same data. A replica has the ID of its master. When it is promoted, it continues under
 * a new ID, because from then on the two streams may differ, and remembers the former ID and the offset of the fork.
 * So a replica that followed the same former master, up to the fork at most, can continue with this node.
 *
 * An offset is the number of bytes of the stream up to a position. (PSYNC sends the number of the next byte instead,
 * counted from 1.)
 */
import type { Random } from '../../base';

/** The ID that stands for no stream. */
export const NO_STREAM = '0'.repeat(40);
/** `formerEnd` if there is no former stream. */
export const NO_OFFSET = -1;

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

  constructor(private readonly random: Random) {
    this.id = random.identifier();
  }

  /** Whether data at `offset` of the stream `id` are an earlier state of this node's data, or the same. */
  covers(id: string, offset: number): boolean {
    return id === this.id || (id === this.formerId && offset <= this.formerEnd);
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
  }

  /** Forks the stream at `offset`. It continues as `id`, or under a new ID of this node. */
  part(offset: number, id = this.random.identifier()): void {
    this.formerId = this.id;
    this.formerEnd = offset;
    this.id = id;
  }
}
