/**
 * ModelS3Fifo: the rules of storage/victims/s3fifo.ts, with its numbers and its ghosts, for the entries of a model.
 *
 * The queue and the main part are circular lists. The hand is the head of the second.
 */
import {
  Ghosts,
  BURST_EPOCHS,
  creditAfterUse,
  EPOCHS_PER_TURNOVER,
  PROMOTED_CREDIT_MAX,
  QUEUE_SLACK_SHARE,
  rentFor,
  roundsPaid,
  STAYING_CREDIT,
  STEPS_MAX,
  USE_CREDIT,
} from '../../../storage';
import type { ModelContext, ModelPolicy } from './model-policies';
import { ENTRIES } from './sampled-keys';

/** The heads of the lists follow the entries. */
const QUEUE = ENTRIES;
const MAIN = ENTRIES + 1;

export class ModelS3Fifo implements ModelPolicy {
  private readonly next = new Uint16Array(ENTRIES + 2);
  private readonly previous = new Uint16Array(ENTRIES + 2);
  private readonly credits = new Uint8Array(ENTRIES);
  private readonly epochs = new Uint16Array(ENTRIES);
  private readonly isQueued = new Uint8Array(ENTRIES);
  private readonly ghosts = new Ghosts();
  private epoch = 0;
  private count = 0;
  private bytes = 0;
  private queuedCount = 0;
  private queuedBytes = 0;

  constructor(private readonly context: ModelContext) {
    for (const head of [QUEUE, MAIN]) this.next[head] = this.previous[head] = head;
  }

  add(entry: number): void {
    this.ghosts.fit(this.count);
    const isBack = this.ghosts.recall(this.ghostHash(entry));
    this.link(entry, QUEUE);
    this.epoch += EPOCHS_PER_TURNOVER / this.count;
    this.credits[entry] = isBack ? USE_CREDIT : 0;
    this.epochs[entry] = this.epoch;
    for (let i = 0; i < 2 && this.isQueueLong(QUEUE_SLACK_SHARE); i++) this.moveToMain(this.next[QUEUE]);
  }

  use(entry: number): void {
    this.credits[entry] = creditAfterUse(this.credits[entry], this.ageOf(entry));
    if (this.isQueued[entry] === 0) this.epochs[entry] = this.epoch;
  }

  overwrite(entry: number): void {
    if (this.ageOf(entry) > BURST_EPOCHS) this.use(entry);
  }

  grow(entry: number, bytes: number): void {
    this.bytes += bytes;
    this.queuedBytes += this.isQueued[entry] * bytes;
  }

  remove(entry: number): void {
    this.next[this.previous[entry]] = this.next[entry];
    this.previous[this.next[entry]] = this.previous[entry];
    this.count--;
    this.queuedCount -= this.isQueued[entry];
    this.grow(entry, -this.context.keys.bytes[entry]);
  }

  victim(): number {
    if (this.count === 0) return 0;
    const victim = this.takeQueued() || this.sweep();
    this.ghosts.add(this.ghostHash(victim), this.isQueued[victim] === 1);
    return victim;
  }

  /** If it returns 0, the main part is not empty. */
  private takeQueued(): number {
    while (this.isQueueLong(0) || this.queuedCount === this.count) {
      const entry = this.next[QUEUE];
      if (this.credits[entry] < STAYING_CREDIT) return entry;
      this.credits[entry] = Math.min(PROMOTED_CREDIT_MAX, this.credits[entry]);
      this.epochs[entry] = this.epoch;
      this.moveToMain(entry);
    }
    return 0;
  }

  private sweep(): number {
    const meanBytes = Math.max(1, this.bytes - this.queuedBytes) / (this.count - this.queuedCount);
    let victim = 0;
    let fewestRounds = Infinity;
    for (let i = 0; i < STEPS_MAX && fewestRounds >= 1; i++) {
      const entry = this.next[MAIN];
      const rent = rentFor(this.context.keys.bytes[entry], meanBytes);
      const rounds = roundsPaid(this.credits[entry], rent, this.ageOf(entry));
      this.credits[entry] = Math.max(0, this.credits[entry] - rent);
      this.moveToMain(entry);
      if (rounds >= fewestRounds) continue;
      fewestRounds = rounds;
      victim = entry;
    }
    return victim;
  }

  private moveToMain(entry: number): void {
    this.remove(entry);
    this.link(entry, MAIN);
  }

  private link(entry: number, head: number): void {
    this.next[entry] = head;
    this.previous[entry] = this.previous[head];
    this.next[this.previous[head]] = entry;
    this.previous[head] = entry;
    this.isQueued[entry] = head === QUEUE ? 1 : 0;
    this.count++;
    this.queuedCount += this.isQueued[entry];
    this.grow(entry, this.context.keys.bytes[entry]);
  }

  private isQueueLong(slackShare: number): boolean {
    return this.queuedCount > 1 && this.queuedBytes > this.bytes * (this.ghosts.queueShare + slackShare);
  }

  private ageOf(entry: number): number {
    return (this.epoch - this.epochs[entry]) & 0xffff;
  }

  /** The upper bits of a sampled hash are 0, so they are mixed anew. */
  private ghostHash(entry: number): number {
    const { hashes, tables } = this.context.keys;
    return Math.imul(hashes[entry] ^ (tables[entry] << 18), 0x9e3779b1);
  }
}
