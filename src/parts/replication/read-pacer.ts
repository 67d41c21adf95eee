/**
 * ReadPacer: decides when a replica leaves its stream unread for a moment.
 *
 * A master without pipelines sends a few commands in each turn, and waking the replica costs more than applying them. The
 * bytes that wait are in the socket of the replica, so the death of the master loses none of them. A sparse stream, a
 * heavy one, and one for which somebody waits are read at once.
 */
const REST_MS = 2;
/** A thin stream needs longer to collect some commands, and is far from filling the socket. */
const THIN = { restMs: 10, chunkBytesMax: 8 * 1024 };
const DENSE_GAP_MS_MAX = 3;
/** A longer chunk may have filled the socket, and then the master has more. */
const CHUNK_BYTES_MAX = 60 * 1024;
const HEAVY_MS = 5;
const AWAITED_MS = 1000;

export class ReadPacer {
  private restMs = 0;
  private denseUntilMs = -Infinity;
  private eagerUntilMs = -Infinity;

  /** The master wants acknowledgements, or clients read here. */
  noteAwaited(nowMs: number): void {
    this.eagerUntilMs = nowMs + AWAITED_MS;
  }

  /** Must be called for each chunk. Returns after how long the next one should be read. */
  restMsAfter(bytes: number, nowMs: number): number {
    if (bytes > CHUNK_BYTES_MAX) this.eagerUntilMs = Math.max(this.eagerUntilMs, nowMs + HEAVY_MS);
    const rests = nowMs < this.denseUntilMs && nowMs >= this.eagerUntilMs;
    // Only a chunk that has collected during a rest shows that the stream is thin.
    const isThin = this.restMs > 0 && bytes <= THIN.chunkBytesMax;
    if (rests) this.restMs = isThin ? THIN.restMs : REST_MS;
    else this.restMs = 0;
    this.denseUntilMs = nowMs + DENSE_GAP_MS_MAX + this.restMs;
    return this.restMs;
  }
}
