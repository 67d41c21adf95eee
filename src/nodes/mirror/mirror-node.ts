/**
 * MirrorNode: follows the config servers, and runs a Mirror while a dual write is assigned to it.
 *
 * Several may run; one has the lease and the others stand by. It listens on no port and keeps nothing across a restart,
 * because each new Mirror begins by comparing all keys.
 */
import { join } from 'node:path';
import { CacheError, MemoryAccount, sleep, type World } from '../../base';
import { addressOf, networkOf } from '../../net';
import type { Reply } from '../../resp';
import type { ClusterView } from '../../slots';
import { connectAsSet, Lease, ViewLink, type ViewFollower } from '../../parts/views';
import { removeSegments } from './key-queue';
import { Mirror } from './mirror';
import type { MirrorSettings } from './settings';

/** No write begins in the last part of a lease. */
const RESERVED_FRACTION = 1 / 8;
const FIRST_ANSWER_MS_MAX = 2000;
const FINISH_CHECK_MS = 20;

/** @publicMembers constructor start stop hasLease */
export class MirrorNode implements ViewFollower {
  readonly kind = 'MIRROR';
  readonly runId: string;
  readonly addresses = [];
  readonly spoolDirectory: string;
  readonly account: MemoryAccount;
  mirror: Mirror | null = null;
  /** The version of the hold that all proxies obey. */
  heldVersion = -1;
  /** The length of the last lease that was granted. */
  leaseMs = 0;
  private readonly link: ViewLink;
  private readonly lease = new Lease();
  private version = -1;
  /** A view without groups does not set it, because empty config servers may still be given a former id. */
  private cluster = '';
  private onAnswer: (() => void) | null = null;
  private unlock: (() => void) | null = null;

  constructor(
    readonly world: World,
    readonly settings: MirrorSettings,
  ) {
    const { values } = settings;
    this.account = new MemoryAccount(world, { parts: () => ({}) });
    this.runId = world.random.identifier();
    this.spoolDirectory = join(values.dir, 'spool');
    this.link = new ViewLink(
      world,
      values['config-servers'].map(addressOf),
      this,
      connectAsSet(values, networkOf(world)),
    );
  }

  /** @throws CacheError BAD_SETTING (rejects) */
  async start(): Promise<void> {
    if (this.settings.values['config-servers'].length === 0)
      throw new CacheError('BAD_SETTING', 'a mirror needs the setting config-servers');
    this.account.open(this.settings.values['memory-limit']);
    this.openSpool();
    this.link.start();
    // A script may start a dual write as soon as this has resolved.
    await new Promise<void>((resolve) => {
      const cancel = this.world.timers.after(FIRST_ANSWER_MS_MAX, resolve, true);
      this.onAnswer = () => resolve(cancel());
    });
  }

  /** The spool only saves comparisons of all keys, so the mirror can work without it. */
  private openSpool(): void {
    const { files, log } = this.world;
    try {
      files.makeDirectory(this.spoolDirectory);
      this.unlock = files.lock(this.spoolDirectory);
      removeSegments(files, this.spoolDirectory);
    } catch (error) {
      log('warning', `The mirror works without a spool: ${(error as Error).message}`);
    }
  }

  /** What each of these may take of `memory-limit`: the queue, the changes of large values, and one batch. */
  get shareBytes(): number {
    return Math.floor(this.account.limitBytes / 16);
  }

  get spoolBytesMax(): number {
    return this.unlock === null ? 0 : this.settings.values['mirror-spool-bytes'];
  }

  /** Copies the changes so far and ends a switch that has begun, within `shutdown-timeout`, and then stops. */
  async stop(): Promise<void> {
    const { clock, timers } = this.world;
    const beganMs = clock.monotonicMs();
    const untilMs = beganMs + this.settings.values['shutdown-timeout'] * 1000;
    while (this.hasLease && this.mirror?.hasWorkFrom(beganMs) === true && clock.monotonicMs() < untilMs)
      await sleep(timers, FINISH_CHECK_MS);
    await new Promise<void>((done) => this.link.stop(null, done));
    this.endMirror();
    this.account.close();
    this.unlock?.();
    this.unlock = null;
  }

  get hasLease(): boolean {
    return this.lease.isHeld(this.world.clock.monotonicMs());
  }

  reportNow(): void {
    this.link.renewNow();
  }

  /** The run ids of the proxies of this cluster. */
  proxyRunIds(): Promise<unknown[]> {
    return new Promise((resolve, reject) => {
      if (this.link.connectedTo === null) reject(new CacheError('CLOSED', 'no config server is connected'));
      this.link.ask(['PROXY', 'LIST'], (answer) => {
        if (Array.isArray(answer)) resolve(answer.map((each) => each instanceof Map && each.get('run-id')));
        else reject(new CacheError('REPLY', String(answer)));
      });
    });
  }

  knownVersion(): number {
    return this.version;
  }

  knownCluster(): string {
    return this.cluster;
  }

  password(): string {
    return this.settings.values['config-password'];
  }

  introduction(): null {
    return null;
  }

  report(): string | null {
    return this.mirror && JSON.stringify(this.mirror.report());
  }

  view(view: ClusterView): void {
    if (view.version <= this.version) return;
    this.version = view.version;
    if (view.groups.length > 0) this.cluster = view.cluster;
    const assigned = view.dualWrite?.mirror === this.runId ? view.dualWrite : null;
    const running = this.mirror?.dualWrite;
    if (assigned?.id !== running?.id || assigned?.epoch !== running?.epoch) this.endMirror();
    if (assigned !== null) (this.mirror ??= new Mirror(this, view)).follow(view);
    this.link.viewInForce(view.version, assigned !== null);
  }

  renewed(sentMs: number, arrivedMs: number, [leaseMs, , heldVersion]: readonly Reply[]): void {
    if (typeof leaseMs !== 'number' || typeof heldVersion !== 'number') return;
    this.onAnswer?.();
    if (leaseMs > 0) this.leaseMs = leaseMs;
    this.lease.renewed(sentMs, leaseMs * (1 - RESERVED_FRACTION), arrivedMs);
    this.heldVersion = Math.max(this.heldVersion, heldVersion);
  }

  private endMirror(): void {
    this.mirror?.stop();
    this.mirror = null;
    this.lease.lapse(this.world.clock.monotonicMs());
  }
}
