/**
 * ModelData: the data of a model server, as the control plane sees them: a sequence of tokens, and a replication ID
 * and offset.
 *
 * Each write adds a unique token, so it is known which writes each node has. The offset grows by ten per token.
 *
 * A promoted node starts a new replication history and remembers the ID and the end of the former one (PSYNC2). A
 * node that restarts with its data does the same. A master also starts a new history when its first replica connects.
 * It then forgets the former one, because no replica can have followed it there.
 *
 * A replica that can continue from its offset gets only the missing tokens. Any other replica gets a full
 * synchronization and loses its own data.
 */

export const BYTES_PER_TOKEN = 10;

export class ModelData {
  formerStream = '';
  formerOffset = -1;
  /** Whether writes are kept for replicas: there was a replica, or there are data from before the last start. */
  private hasBacklog = false;

  constructor(
    public stream: string,
    public tokens: number[],
  ) {}

  get offset(): number {
    return this.tokens.length * BYTES_PER_TOKEN;
  }

  /** Starts a new replication history at the current offset. */
  fork(stream: string): void {
    this.formerStream = this.stream;
    this.formerOffset = this.offset;
    this.stream = stream;
    this.hasBacklog = true;
  }

  /** Called when a replica connects. For the first one, starts a new replication history that it can follow. */
  createBacklog(newStream: () => string): void {
    if (this.hasBacklog) return;
    this.hasBacklog = true;
    this.stream = newStream();
    this.formerStream = '';
    this.formerOffset = -1;
  }

  /** Takes over the history of the master. Other replicas can continue from it. */
  adopt(stream: string): void {
    this.stream = stream;
    this.hasBacklog = true;
  }

  /** Whether a replica with this replication ID and offset can continue with the data of this node. */
  canContinue(stream: string, offset: number): boolean {
    if (offset > this.offset) return false;
    return stream === this.stream || (stream === this.formerStream && offset <= this.formerOffset);
  }

  /** The tokens after an offset. */
  after(offset: number): number[] {
    return this.tokens.slice(offset / BYTES_PER_TOKEN);
  }

  /** The data as fields of INFO. */
  describe(isReplica: boolean): string[] {
    return [
      `master_replid:${this.stream}`,
      `${isReplica ? 'slave_repl_offset' : 'master_repl_offset'}:${this.offset}`,
      `master_replid2:${this.formerStream === '' ? '0'.repeat(40) : this.formerStream}`,
      `second_repl_offset:${this.formerStream === '' ? -1 : this.formerOffset + 1}`,
    ];
  }
}
