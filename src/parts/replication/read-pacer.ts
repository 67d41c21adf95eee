/**
 * ReadPacer: decides when a replica leaves its stream unread for a moment.
 *
 * A master without pipelines sends a few commands in each turn, and waking the replica costs more than applying them. The
 * bytes that wait are in the socket of the replica, so the death of the master loses none of them. A sparse stream, a
 * heavy one, and one for which somebody waits are read at once.
 */
const REST_MS = { min: 2, max: 10 };
/**
 * A rest is longer than the minimum only until about so many commands have come. TCP may not acknowledge small packets that
 * nobody reads, and the master's kernel then holds back all after the tenth (measured with large frames).
 */
const COMMANDS_PER_REST = 7;
const THIN_CHUNK_BYTES_MAX = 8 * 1024;
/** The weight of the past in the rate of commands, from one chunk to the next. */
const FADING = 0.75;
const DENSE_GAP_MS_MAX = 3;
/** A longer chunk may have filled the socket, and then the master has more. */
const CHUNK_BYTES_MAX = 60 * 1024;
const HEAVY_MS = 5;
const AWAITED_MS = 1000;

export class ReadPacer {
  private recentCommands = 0;
  private recentMs = 0;
  private chunkMs = 0;
  private denseUntilMs = -Infinity;
  private eagerUntilMs = -Infinity;

  /** The master wants acknowledgements, or clients read here. */
  noteAwaited(nowMs: number): void {
    this.eagerUntilMs = nowMs + AWAITED_MS;
  }

  noteCommands(count: number): void {
    this.recentCommands += count;
  }

  /** Must be called for each chunk. Returns after how long the next one should be read. */
  restMsAfter(bytes: number, nowMs: number): number {
    if (bytes > CHUNK_BYTES_MAX) this.eagerUntilMs = Math.max(this.eagerUntilMs, nowMs + HEAVY_MS);
    const rests = nowMs < this.denseUntilMs && nowMs >= this.eagerUntilMs;
    this.recentMs = rests ? this.recentMs + nowMs - this.chunkMs : 0;
    const fittingMs =
      bytes > THIN_CHUNK_BYTES_MAX ? 0 : (COMMANDS_PER_REST * this.recentMs) / Math.max(1, this.recentCommands);
    const restMs = rests ? Math.min(REST_MS.max, Math.max(REST_MS.min, Math.floor(fittingMs))) : 0;
    this.recentMs *= FADING;
    this.recentCommands *= rests ? FADING : 0;
    this.chunkMs = nowMs;
    this.denseUntilMs = nowMs + DENSE_GAP_MS_MAX + restMs;
    return restMs;
  }
}
