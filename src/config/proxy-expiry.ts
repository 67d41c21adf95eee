/**
 * ProxyExpiry: removes proxies that have had no lease for ten minutes, because a proxy that was killed cannot deregister
 * itself. One that returns is told to register again. It works on the leader only.
 *
 * It counts its own checks instead of time, so a pause of this process removes no proxy. A new leader counts anew.
 */
import type { ControlHost, ControlPart, LeaseManagerPart } from './control-host';

const CHECK_MS = 10_000;
const MISSES_MAX = 60;

export class ProxyExpiry implements ControlPart {
  /** How many checks in a row have found no lease, by run id. */
  private misses = new Map<string, number>();
  private cancelCheck: (() => void) | null = null;

  constructor(
    private readonly host: ControlHost,
    private readonly leases: LeaseManagerPart,
  ) {}

  start(): void {
    this.cancelCheck = this.host.world.timers.every(CHECK_MS, () => this.check());
  }

  stop(): void {
    this.cancelCheck?.();
  }

  private check(): void {
    const { host, misses: before } = this;
    this.misses = new Map();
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
