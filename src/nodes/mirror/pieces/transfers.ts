/**
 * Transfers: the keys that are being copied in pieces, or wait for that. A few advance together, one piece in each step.
 *
 * A key is *restless* if its last transfer became stale. It may never be equal while clients write, but it is copied
 * once more while a switch holds them. So it counts for the lag with the time that its copy takes.
 */
import { NameMap, NameSet } from '../../../base';
import type { KeyName } from '../key-name';
import type { Mirror } from '../mirror';
import { allEnded } from '../servers/server-client';
import { WHOLE_BYTES_MAX, type Value } from '../values';
import type { Steps } from './kind';
import { kindOf } from './kinds';
import { Transfer } from './transfer';

/** Each draft takes memory at the secondary besides the value that it replaces. */
const DRAFTS_MAX = 4;
/** So many small values, which go in pieces only because their payloads are refused, count as one draft. */
const SMALL_PER_DRAFT = 32;
/** A key rests for this multiple of the time that its copy took. */
const REST_FACTOR = 2;
const REST_MS_MIN = 100;

export class Job {
  transfer: Transfer | null = null;
  steps: Steps | null = null;
  spentMs = 0;
  /** Whether the key was queued after the transfer began. */
  isQueuedAgain = false;
  isOver = false;

  constructor(readonly value: Value) {}

  /** Whether the secondary has a whole value, which the transfer only brings up to date. */
  get isPublished(): boolean {
    return this.transfer?.draft === null;
  }

  get sinceMs(): number {
    return this.isPublished ? this.transfer!.readMs : this.value.sinceMs;
  }
}

export class Transfers {
  readonly jobs = new NameMap<KeyName, Job>();
  /** How long the copy of each restless key takes. */
  readonly restlessMs = new NameMap<KeyName, number>();
  /** Drafts that must be deleted. */
  private readonly litter = new NameSet();

  /** @param ended gets each value whose transfer is over, with its error */
  constructor(
    private readonly mirror: Mirror,
    private readonly ended: (value: Value, restMs: number) => void,
  ) {}

  get pendingCount(): number {
    return this.jobs.size + this.litter.size;
  }

  jobOf(name: KeyName): Job | undefined {
    return this.jobs.size > 0 ? this.jobs.get(name) : undefined;
  }

  add(value: Value): void {
    this.remove(value.name);
    this.jobs.set(value.name, new Job(value));
  }

  /** The key does not go in pieces any more. */
  cancel(name: KeyName): void {
    this.remove(name);
    if (this.restlessMs.size > 0) this.restlessMs.delete(name);
  }

  isBuilding(draft: KeyName): boolean {
    return [...this.jobs.values()].some(({ transfer }) => transfer?.draft === draft);
  }

  /** @param isUrgent whether stale transfers begin again at once */
  async step(isUrgent = false): Promise<void> {
    const { mirror } = this;
    for (const { transfer, value } of isUrgent ? [...this.jobs.values()] : [])
      if (transfer?.isStale === true) this.add(value);
    if (this.litter.size > 0) await mirror.secondary.run([...this.litter], (key) => [['UNLINK', key]]);
    this.litter.clear();
    const chosen: Job[] = [];
    let drafts = 0;
    for (const job of this.jobs.values()) {
      if (drafts >= DRAFTS_MAX) break;
      if (!job.isPublished) drafts += job.value.sizeBytes > WHOLE_BYTES_MAX ? 1 : 1 / SMALL_PER_DRAFT;
      // Some types are read whole, so such a value goes alone.
      if (!job.isPublished && job.value.sizeBytes > mirror.node.shareBytes / DRAFTS_MAX) drafts = DRAFTS_MAX;
      chosen.push(job);
    }
    await allEnded(chosen.map((job) => this.advance(job, 1 / chosen.length)));
  }

  private async advance(job: Job, shareOfTime: number): Promise<void> {
    const { mirror } = this;
    const beganMs = mirror.nowMs;
    mirror.node.account.check(beganMs);
    job.transfer ??= new Transfer(mirror, job.value, kindOf(job.value.type)!);
    job.steps ??= job.transfer.run();
    try {
      job.isOver = (await job.steps.next()).done === true;
    } catch (error) {
      job.isOver = true;
      job.transfer.loseTrack();
      if (!job.transfer.isAbandoned) job.value.error = error as Error;
      mirror.copier.large.based.delete(job.value.name);
    }
    job.spentMs += (mirror.nowMs - beganMs) * shareOfTime;
    if (job.isOver) this.finish(job, job.transfer);
  }

  private finish({ isQueuedAgain, spentMs, value }: Job, { isStale, kind, readsAll }: Transfer): void {
    const { copier, nowMs, primary } = this.mirror;
    const { large, queue } = copier;
    const { name, sizeBytes } = value;
    const nextCopyMs = kind.catchesUp && !readsAll && large.based.has(name) ? 0 : spentMs;
    const restMs = Math.max(REST_MS_MIN, isStale || primary.isTracked ? REST_FACTOR * nextCopyMs : 0);
    this.cancel(name);
    if (sizeBytes > WHOLE_BYTES_MAX) large.pace(name, nowMs + restMs);
    else large.measured(name, sizeBytes, nowMs);
    this.ended(value, restMs);
    if (value.error !== null) return;
    if (isStale) this.restlessMs.set(name, nextCopyMs);
    if (isStale || isQueuedAgain) queue.add(name, nowMs);
  }

  private remove(name: KeyName): void {
    const job = this.jobOf(name);
    if (job === undefined) return;
    const draft = job.transfer?.draft ?? null;
    if (draft !== null) this.litter.add(draft);
    job.isOver = true;
    this.jobs.delete(name);
  }
}
