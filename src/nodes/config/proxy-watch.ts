/**
 * ProxyWatch: notices proxies that are gone, too old, or take no view of this cluster. It works on the leader only.
 *
 * It removes proxies that have had no lease for ten minutes, because a proxy that was killed cannot deregister
 * itself. One that returns is told to register again.
 * It counts its own checks instead of time, so a pause of this process removes no proxy. A new leader counts anew.
 */
import type { SelfReport } from '../../parts/views';
import { TOO_OLD } from '../../slots';
import { printable, type Operation } from './api/config-reply';
import type { ControlHost, ControlPart } from './control-host';
import type { LeaseManager } from './leases/lease-manager';

const CHECK_MS = 10_000;
const MISSES_MAX = 60;
/** A proxy that has just started reports no view either, but only for a moment. */
const STARTING_RENEWALS_MAX = 10;
/** The first reports of a proxy may have left before the request for its load has reached it. */
const LOADLESS_REPORTS_MAX = 5;
const FOREIGN = "It follows another cluster. If that has lost its config servers, run 'slotcache configs recover'.";

type Renewal = Extract<Operation, { does: 'renew' }>;

export class ProxyWatch implements ControlPart {
  /** How many checks in a row have found no lease, by run id. */
  private misses = new Map<string, number>();
  /** How many renewals in a row have named no view of this cluster, by run id. */
  private readonly viewless = new Map<string, number>();
  /** The last renewal of each proxy, by run id. */
  private readonly renewals = new Map<string, Renewal>();
  /** How many reports have come with neither a version nor the load, by run id. It is null once one has had either. */
  private readonly loadless = new Map<string, number | null>();
  private cancelCheck: (() => void) | null = null;

  constructor(
    private readonly host: ControlHost,
    private readonly leases: LeaseManager,
  ) {}

  start(): void {
    this.cancelCheck = this.host.world.timers.every(CHECK_MS, () => this.check());
  }

  stop(): void {
    this.cancelCheck?.();
  }

  /** A proxy asks for a lease, and acts by the view with the version of this renewal. */
  renewing(renewal: Renewal): void {
    const { runId, version } = renewal;
    this.renewals.set(runId, renewal);
    if (version >= 0 && version <= this.host.state.view.version) this.viewless.delete(runId);
    else this.viewless.set(runId, (this.viewless.get(runId) ?? 0) + 1);
  }

  /**
   * Takes the report of a proxy, and returns whether to ask it for its load.
   *
   * UNTOLD VERSION: a proxy of 0.6.0 tells no version, and sends the same words as one of 0.5.0. But it reports its load
   * when it is asked for it, and no older one does.
   */
  probe(runId: string, { load, version }: SelfReport): boolean {
    const count = this.loadless.get(runId);
    const hasPassed = count === null || version !== undefined || load !== undefined;
    this.loadless.set(runId, hasPassed ? null : (count ?? 0) + 1);
    return !hasPassed;
  }

  isOutdated(runId: string): boolean {
    return this.renewals.get(runId)?.isOutdated === true || (this.loadless.get(runId) ?? 0) >= LOADLESS_REPORTS_MAX;
  }

  /** The version of slotcache that a proxy has told; else ''. */
  releaseOf(runId: string): string {
    return printable(this.renewals.get(runId)?.release ?? '');
  }

  /** What is wrong with a proxy; '' if nothing is known. */
  problemOf(runId: string): string {
    if (this.isOutdated(runId)) return `It ${TOO_OLD}.`;
    return (this.viewless.get(runId) ?? 0) >= STARTING_RENEWALS_MAX ? FOREIGN : '';
  }

  private check(): void {
    const { host, misses: before } = this;
    this.misses = new Map();
    const runs = new Set(Array.from(host.state.proxies.values(), ({ runId }) => runId));
    for (const byRun of [this.viewless, this.renewals, this.loadless]) {
      for (const runId of byRun.keys()) if (!runs.has(runId)) byRun.delete(runId);
    }
    if (!host.isLeader) return;
    for (const { address, runId } of host.state.proxies.values()) {
      const agoMs = Number(this.leases.describe(runId)['renewed-ms-ago']);
      if (agoMs >= 0 && agoMs <= CHECK_MS) continue;
      const count = (before.get(runId) ?? 0) + 1;
      this.misses.set(runId, count);
      if (count >= MISSES_MAX) host.propose({ does: 'deregister-proxy', address }, 'expiry', () => undefined);
    }
  }
}
