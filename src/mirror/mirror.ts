/**
 * Mirror: keeps the secondary side of one dual write equal to the primary side.
 *
 * The servers themselves report which keys change, because only they know the order of writes from several proxies, and
 * what scripts and expiry do. The mirror queues the names, and copies the current values. One loop does all reading and
 * writing, step by step, so a key at the secondary never returns to an older value.
 *
 * What always holds: a key that differs is queued, or a full copy is running that has not reached it. So whenever changes
 * or copies may have been lost on either side, a new full copy begins. Both sides are followed all the time, so that a
 * switch needs no new connection.
 */
import { pause } from '../base';
import { ClusterView, isExternalPrimary, spread, type DualWrite } from '../slots';
import type { MirrorReport } from '../views';
import { checkSides } from './check';
import { Comparison, NO_VERIFICATION, Verifier } from './comparison';
import { Copier, copyFunctions } from './copier';
import type { MirrorNode } from './mirror-node';
import type { MirroredServer } from './servers/mirrored-server';
import { allEnded } from './servers/server-client';
import { Side } from './servers/side';

/** The text of a problem comes from a server, and config servers refuse long requests. */
const PROBLEM_CHARS_MAX = 256;
const IDLE_MS = 5;
const RETRY_MS = 250;
const REFRESH_EVERY_MS = 1000;

export class Mirror {
  readonly own: Side;
  readonly external: Side;
  readonly copier: Copier;
  /** The databases that have had keys on either side. */
  readonly databases = new Set([0]);
  /** Differing keys that verifications have found. */
  mismatches = 0;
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
    private view: ClusterView,
  ) {
    this.own = new Side(this);
    this.external = new Side(this);
    this.copier = new Copier(this);
    this.fullCopy = new Comparison(this);
    this.followingMs = this.nowMs;
    node.world.timers.endOfTurn(() => void this.run());
  }

  get dualWrite(): DualWrite {
    return this.view.dualWrite!;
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
    this.external.follow(new ClusterView({ version: 0, groups: [view.external!], slots: spread([view.external!.id]) }));
    if (mode !== this.dualWrite.mode) this.forgetProgress();
  }

  stop(): void {
    this.isStopped = true;
    for (const server of this.servers) server.close();
    this.copier.queue.close();
  }

  /** Whether changes of this side must be queued. Proxies may learn of a switch before the mirror does. */
  listensTo(side: Side): boolean {
    return side === this.primary || this.isDrained;
  }

  /** Any key may differ now. */
  copyAll(reason: string): void {
    if (this.fullCopy?.checked !== 0) this.node.world.log('notice', `All keys are compared again: ${reason}`);
    this.fullCopy = new Comparison(this);
    this.forgetProgress();
  }

  report(): MirrorReport {
    const { copier, dualWrite, isFollowing, nowMs } = this;
    const progress = isFollowing ? 'following' : this.isConnected ? 'copying' : 'connecting';
    if (isFollowing) this.followingMs = nowMs;
    return {
      version: dualWrite.version,
      state: dualWrite.phase === 'starting' ? this.check : progress,
      problem: (this.problem || copier.problem || this.functionsProblem).slice(0, PROBLEM_CHARS_MAX),
      feed: this.primary.isTracked ? 'tracking' : 'replication',
      drained: this.isDrained && isFollowing ? this.view.version : -1,
      lagMs: Math.round(nowMs - Math.min(this.followingMs, copier.oldestMs)),
      queued: copier.pendingCount,
      spooledBytes: copier.queue.spooledBytes,
      scanned: this.fullCopy?.checked ?? 0,
      ...copier.counts,
      verification: this.verifier?.result ?? NO_VERIFICATION,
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
    return this.servers.every(({ feed }) => feed.isConnected);
  }

  private get isFollowing(): boolean {
    return this.fullCopy === null && this.isConnected;
  }

  private get isDrained(): boolean {
    return this.drainedVersion === this.dualWrite.version;
  }

  private forgetProgress(): void {
    this.copier.large.forgetCopies();
    if (this.verifier?.result.isComplete === false) this.verifier = null;
  }

  private async run(): Promise<void> {
    while (!this.isStopped) {
      try {
        if (!(this.node.hasLease && (await this.step()))) await this.pause(IDLE_MS);
      } catch (error) {
        const { message } = error as Error;
        if (message !== this.problem && !this.isStopped) this.node.world.log('warning', message);
        if (this.dualWrite.phase === 'starting') this.check = 'refused';
        this.problem = message;
        this.refreshedMs = -Infinity;
        await this.pause(RETRY_MS);
      }
    }
  }

  /** Returns whether more work is waiting. */
  private async step(): Promise<boolean> {
    const { phase, version } = this.dualWrite;
    if (phase === 'running') return this.keepUp();
    if (phase === 'starting' && this.check === 'checking') {
      await checkSides(this);
      this.check = 'checked';
    } else if (phase === 'switching' && !this.isDrained) {
      if (this.node.heldVersion === version) await this.drain(version);
      this.node.reportNow();
    }
    return false;
  }

  private async keepUp(): Promise<boolean> {
    if (this.nowMs - this.refreshedMs > REFRESH_EVERY_MS) await this.refresh();
    const hasMore = await this.copier.copyBatch();
    const hasCompared = this.isConnected && (await this.compare());
    this.problem = '';
    return hasMore || hasCompared;
  }

  private async compare(): Promise<boolean> {
    const { dualWrite, fullCopy } = this;
    if (fullCopy !== null) {
      await fullCopy.step();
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
    await allEnded(this.servers.map((server) => server.refresh()));
    this.functionsProblem = await copyFunctions(this.primary, this.secondary);
    this.refreshedMs = this.nowMs;
  }

  /** Copies all that is left, while no proxy sends commands any more. */
  private async drain(version: number): Promise<void> {
    const { copier, primary, secondary } = this;
    await this.refresh();
    await primary.sync();
    copier.queueStreams();
    while (copier.pendingCount > 0) {
      await copier.copyBatch(true);
      if (copier.problem !== '' || this.dualWrite.version !== version) return;
    }
    // The mirror's own writes must not be taken for those of clients.
    await secondary.sync();
    await allEnded(secondary.servers.map((server) => server.refresh()));
    this.problem = '';
    this.drainedVersion = version;
  }
}
