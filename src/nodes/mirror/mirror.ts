/**
 * Mirror: keeps the secondary side of one dual write equal to the primary side.
 *
 * The servers themselves report which keys change, because only they know the order of writes from several proxies, and
 * what scripts and expiry do. The mirror queues the names, and copies the current values. One loop does all reading and
 * writing, step by step, so a key at the secondary never returns to an older value.
 *
 * What always holds: a key that differs is queued, or a full copy is running that has not reached it. So whenever changes
 * or copies may have been lost on either side, a new full copy begins. Both sides are followed all the time, so that a
 * switch needs no new connection. Without a feed this holds only while nothing writes, so a switch first makes sure of that.
 */
import { CacheError, pause } from '../../base';
import type { Endpoint, Topology } from '../../parts/external';
import { isExternalPrimary, type ClusterView, type DualWrite } from '../../slots';
import type { MirrorReport } from '../../parts/views';
import { checkSides } from './check';
import { Comparison, NO_VERIFICATION, Verifier } from './comparison';
import { Copier, copyFunctions } from './copier';
import { NoFeed } from './feeds/no-feed';
import { LossGuard } from './loss-guard';
import type { MirrorNode } from './mirror-node';
import { ExternalSide } from './servers/external-side';
import type { MirroredServer } from './servers/mirrored-server';
import { OtherWriters } from './servers/other-writers';
import { allEnded } from './servers/server-client';
import { OwnSide, type Side } from './servers/side';

/** The text of a problem comes from a server, and config servers refuse long requests. */
const PROBLEM_CHARS_MAX = 1000;
/** These errors say nothing about the sides, so the check is repeated. The config servers limit its time. */
const LOST_CONTACT = /the mirror has no lease|no config server/;
const IDLE_MS = 5;
const RETRY_MS = 250;
const REFRESH_EVERY_MS = 1000;
const REFRESH_WHILE_CONNECTING_MS = 100;
const WRITTEN_WITHOUT_FEED =
  'the external server has been written to or has saved, and has no feed, so all keys are compared again; stop all writes and switch again';
const UNKNOWN_WITHOUT_FEED =
  'the external server has no feed and does not count its writes, and has too many keys to compare during a switch; stop all writes, verify, and switch with FORCE';

export class Mirror {
  readonly own: OwnSide;
  readonly external: ExternalSide;
  readonly copier: Copier;
  readonly lossGuard: LossGuard;
  /** The databases that have had keys on either side. */
  readonly databases = new Set([0]);
  /** Differing keys that verifications have found. */
  mismatches = 0;
  private readonly writers: OtherWriters | null;
  private fullCopy: Comparison | null;
  private verifier: Verifier | null = null;
  private check: 'checking' | 'checked' | 'refused' = 'checking';
  private problem = '';
  private functionsProblem = '';
  /** The version of the hold in which everything was copied. */
  private drainedVersion = -1;
  private refreshedMs = -Infinity;
  private followingMs: number;
  private isStopped = false;

  constructor(
    readonly node: MirrorNode,
    public view: ClusterView,
  ) {
    this.own = new OwnSide(this);
    this.external = new ExternalSide(this);
    this.copier = new Copier(this);
    this.lossGuard = new LossGuard(this);
    this.fullCopy = new Comparison(this);
    const isWatched = this.dualWrite.external === 'source' && node.settings.values['mirror-watch-writers'];
    this.writers = isWatched ? new OtherWriters(this) : null;
    this.followingMs = this.nowMs;
    node.world.timers.endOfTurn(() => void this.run());
  }

  get dualWrite(): DualWrite {
    return this.view.dualWrite!;
  }

  get endpoint(): Endpoint {
    return this.external.access;
  }

  /** No step is taken before it is known. */
  get topology(): Topology {
    return this.external.topology!;
  }

  get primary(): Side {
    return isExternalPrimary(this.dualWrite) ? this.external : this.own;
  }

  get secondary(): Side {
    return this.primary === this.own ? this.external : this.own;
  }

  get nowMs(): number {
    return this.node.world.clock.monotonicMs();
  }

  follow(view: ClusterView): void {
    const { mode } = this.dualWrite;
    this.view = view;
    this.own.follow(view);
    if (mode === this.dualWrite.mode) return;
    this.forgetVerification();
    this.lossGuard.switched();
  }

  stop(): void {
    this.isStopped = true;
    this.writers?.stop();
    this.own.close();
    this.external.close();
    this.copier.queue.close();
  }

  /** Whether changes of this side must be queued. Proxies may learn of a switch before the mirror does. */
  listensTo(side: Side): boolean {
    return side === this.primary || this.isDrained;
  }

  /** Whether a JSON command has the same result on both sides. */
  get repeatsJson(): boolean {
    return this.servers.every(({ hasOurJson }) => hasOurJson);
  }

  /** Any key may differ now. */
  copyAll(reason: string): void {
    if (this.fullCopy?.checked !== 0) this.node.world.log('notice', `All keys are compared again: ${reason}`);
    this.fullCopy = new Comparison(this);
    this.external.movedSlots.clear();
    this.copier.large.forgetCopies();
    this.forgetVerification();
  }

  report(): MirrorReport {
    const { copier, dualWrite, isFollowing, nowMs } = this;
    const progress = isFollowing ? 'following' : this.isConnected ? 'copying' : 'connecting';
    if (isFollowing) this.followingMs = nowMs;
    return {
      version: dualWrite.version,
      state: dualWrite.phase === 'starting' ? this.check : progress,
      problem: (this.feedProblem || this.problem || copier.problem || this.functionsProblem).slice(
        0,
        PROBLEM_CHARS_MAX,
      ),
      feed: this.primary.feed,
      drained: this.isDrained && isFollowing ? this.view.version : -1,
      lagMs: Math.round(nowMs - Math.min(this.followingMs, copier.oldestMs)),
      queued: copier.pendingCount,
      spooledBytes: copier.queue.spooledBytes,
      scanned: this.fullCopy?.checked ?? 0,
      ...copier.counts,
      skipped: copier.skipped,
      delay: copier.delay,
      verification: this.verifier?.result ?? NO_VERIFICATION,
      total: this.primary.keyCount,
      ...(this.writers && { writers: this.writers.report }),
      ...(this.external.report && { topology: this.external.report }),
    };
  }

  /** Whether a switch is under way, or changes up to this time are not copied yet, and nothing is in the way. */
  hasWorkFrom(timeMs: number): boolean {
    const { copier, dualWrite, problem } = this;
    return problem === '' && copier.problem === '' && (dualWrite.phase === 'switching' || copier.oldestMs <= timeMs);
  }

  pause(delayMs: number): Promise<void> {
    return pause(this.node.world.timers, delayMs);
  }

  private get servers(): MirroredServer[] {
    return [...this.own.servers, ...this.external.servers];
  }

  private get isConnected(): boolean {
    const { external, feedProblem, servers } = this;
    return external.topology !== null && feedProblem === '' && servers.every(({ feed }) => feed.isConnected);
  }

  /** An external secondary needs no feed. */
  private get feedProblem(): string {
    return this.primary.feedProblem || this.own.feedProblem;
  }

  private get isFollowing(): boolean {
    return this.fullCopy === null && this.isConnected;
  }

  private get isDrained(): boolean {
    return this.drainedVersion === this.dualWrite.version;
  }

  private forgetVerification(): void {
    if (this.verifier?.result.isComplete === false) this.verifier = null;
  }

  private async run(): Promise<void> {
    while (!this.isStopped) {
      try {
        if (!(this.node.hasLease && (await this.step()))) await this.pause(IDLE_MS);
      } catch (error) {
        const { message } = error as Error;
        if (message !== this.problem && !this.isStopped) this.node.world.log('warning', message);
        if (this.dualWrite.phase === 'starting' && !LOST_CONTACT.test(message)) this.check = 'refused';
        this.problem = message;
        this.refreshedMs = -Infinity;
        await this.pause(RETRY_MS);
      }
    }
  }

  /** Returns whether more work is waiting. */
  private async step(): Promise<boolean> {
    if (this.external.topology === null) await this.external.find();
    const { phase, version } = this.dualWrite;
    if (phase === 'running') return this.keepUp();
    if (phase === 'starting' && this.check === 'checking') {
      await checkSides(this);
      await this.checkFeeds();
      this.check = 'checked';
    } else if (phase === 'switching' && !this.isDrained) {
      if (this.node.heldVersion === version) await this.drain(version);
      this.node.reportNow();
    }
    return false;
  }

  /** Rejects if the external server has no feed, although it is the source or the user has named one. */
  private async checkFeeds(): Promise<void> {
    const { external } = this;
    if (external !== this.primary && this.dualWrite.feed === undefined) return;
    await external.refresh();
    while (!external.servers.every(({ choice }) => choice.isDecided)) {
      await this.pause(REFRESH_WHILE_CONNECTING_MS);
      await external.refresh();
    }
    if (external.feedProblem !== '') throw new CacheError('REPLY', external.feedProblem);
  }

  private async keepUp(): Promise<boolean> {
    const isConnecting = this.external.servers.some(({ feed }) => !feed.isConnected);
    if (this.nowMs - this.refreshedMs > (isConnecting ? REFRESH_WHILE_CONNECTING_MS : REFRESH_EVERY_MS))
      await this.refresh();
    const hasMore = await this.copier.copyBatch();
    const hasCompared = this.isConnected && (await this.compare());
    this.problem = '';
    return hasMore || hasCompared;
  }

  private async compare(): Promise<boolean> {
    const { dualWrite, fullCopy } = this;
    if (fullCopy !== null) {
      if (!fullCopy.isComplete) await fullCopy.step();
      if (this.fullCopy!.isComplete) await this.external.queueMovedKeys();
      if (this.fullCopy!.isComplete) {
        this.fullCopy = null;
        this.node.world.log('notice', `All ${fullCopy.checked} keys are compared`);
      }
      return true;
    }
    if ((this.verifier?.result.number ?? 0) < dualWrite.verification) {
      this.verifier = new Verifier(this, dualWrite.verification);
    }
    // The verifier must know which keys are queued.
    if (this.verifier === null || this.verifier.isComplete || this.copier.queue.spooledBytes > 0) return false;
    await this.verifier.step();
    return true;
  }

  /** Connects the feeds, and looks for changes that they do not report. */
  private async refresh(): Promise<void> {
    await allEnded([this.own.refresh(), this.external.refresh()]);
    this.functionsProblem = await copyFunctions(this.primary, this.secondary);
    this.refreshedMs = this.nowMs;
  }

  /** Copies all that is left, while no proxy sends commands any more. */
  private async drain(version: number): Promise<void> {
    const { copier, primary, secondary } = this;
    await this.refresh();
    await primary.sync();
    if (primary.feed === 'none' && !(await this.compareIfWritten(version))) return;
    await copier.queueUnreported(true);
    while (copier.pendingCount > 0) {
      await copier.copyBatch(true);
      if (copier.problem !== '' || this.dualWrite.version !== version) return;
    }
    // The mirror's own writes must not be taken for those of clients.
    await secondary.sync();
    await secondary.refresh();
    await takeWrites(secondary);
    this.problem = '';
    copier.drained();
    this.drainedVersion = version;
  }

  /**
   * Compares all keys, unless a primary without a feed shows that nothing has written. Returns false if the switch is
   * abandoned meanwhile. The comparison then goes on, so the next switch need not repeat it.
   */
  private async compareIfWritten(version: number): Promise<boolean> {
    for (let isFirst = true; ; isFirst = false) {
      const writes = await takeWrites(this.primary).catch((error: unknown) => {
        this.copyAll('the writes of some masters could not be counted');
        throw error;
      });
      if (!writes.includes(true) && !(isFirst && writes.includes(null))) return true;
      this.problem = writes.includes(null) ? UNKNOWN_WITHOUT_FEED : WRITTEN_WITHOUT_FEED;
      this.copyAll('a server without a feed may have been written to');
      while (this.fullCopy !== null) {
        if (this.dualWrite.version !== version) return false;
        await this.compare();
      }
    }
  }
}

/** Returns for each server whether it was written to without a report since the last call; null if it does not tell. */
function takeWrites({ servers }: Side): Promise<(boolean | null)[]> {
  return allEnded(servers.map(async ({ feed }) => feed instanceof NoFeed && feed.takeWrites()));
}
