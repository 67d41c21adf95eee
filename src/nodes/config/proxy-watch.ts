/**
 * ProxyWatch: notices proxies that are gone, too old, or take no view of this cluster. It works on the leader only.
 *
 * It removes proxies that have had no lease for ten minutes, because a proxy that was killed cannot deregister
 * itself. One that returns is told to register again.
 * It counts its own checks instead of time, so a pause of this process removes no proxy. A new leader counts anew.
 *
 * A proxy does not name its version. Up to 0.2.0 it lists no capabilities in its renewals, and up to 0.4.0 its reports
 * have no `settingsVersion`.
 */
import type { SelfReport } from '../../parts/views';
import { TOO_OLD } from '../../slots';
import type { ControlHost, ControlPart } from './control-host';
import type { LeaseManager } from './leases/lease-manager';

const CHECK_MS = 10_000;
const MISSES_MAX = 60;
/** A proxy that has just started reports no view either, and one of 0.5.0 no capabilities, but only for a moment. */
const STARTING_RENEWALS_MAX = 10;
const FOREIGN = "It follows another cluster. If that has lost its config servers, run 'slotcache configs recover'.";

export class ProxyWatch implements ControlPart {
  /** How many checks in a row have found no lease, by run id. */
  private misses = new Map<string, number>();
  /** How many renewals in a row have named no view of this cluster, by run id. */
  private readonly viewless = new Map<string, number>();
  /** How many renewals in a row have listed no capabilities, by run id. */
  private readonly unlisted = new Map<string, number>();
  private cancelCheck: (() => void) | null = null;

  constructor(
    private readonly host: ControlHost,
    private readonly leases: LeaseManager,
    private readonly reportOf: (runId: string) => SelfReport | null,
  ) {}

  start(): void {
    this.cancelCheck = this.host.world.timers.every(CHECK_MS, () => this.check());
  }

  stop(): void {
    this.cancelCheck?.();
  }

  /** A proxy asks for a lease, and acts by the view with this version. */
  renewing(runId: string, version: number, listsCapabilities: boolean): void {
    if (listsCapabilities || version < 0) this.unlisted.delete(runId);
    else this.unlisted.set(runId, (this.unlisted.get(runId) ?? 0) + 1);
    if (version >= 0 && version <= this.host.state.view.version) this.viewless.delete(runId);
    else this.viewless.set(runId, (this.viewless.get(runId) ?? 0) + 1);
  }

  isOutdated(runId: string): boolean {
    const report = this.reportOf(runId);
    if (report !== null) return report.settingsVersion === undefined;
    return (this.unlisted.get(runId) ?? 0) >= STARTING_RENEWALS_MAX;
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
    for (const counts of [this.viewless, this.unlisted]) {
      for (const runId of counts.keys()) if (!runs.has(runId)) counts.delete(runId);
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
