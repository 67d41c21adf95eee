/**
 * Reports: sends what this config server knows about itself to the leader, and on the leader keeps the last report of each
 * proxy, config server and machine (parts/views/self-report.ts). They are in memory only, because the next leader gets its own within
 * a second.
 */
import {
  NOTHING_TO_REPORT,
  REPORT_ANSWER,
  REPORT_EVERY_MS,
  type MachineReport,
  type SelfReport,
} from '../../../parts/views';
import { NOBODY, type NodeId } from '../../../raft';
import type { ControlPart } from '../control-host';
import type { ControlPlane } from '../control-plane';
import { StopWatch, type ReservedStop } from '../machines/stops';
import type { Clocks } from './clocks';

/** A node that is silent for longer is not known to work. */
export const SILENT_MS_MAX = 3000;
/** A proxy is at fault only if the leader has heard the master since the proxy last failed to. */
const ALIVE_MS_MAX = 1000;
const LOAD_WANTED_MS = 10_000;

export const REPORTERS = ['PROXY', 'CONFIG', 'MACHINE'] as const;
export type Reporter = (typeof REPORTERS)[number];

export class Reports implements ControlPart {
  private readonly reports = new Map<string, { readonly report: SelfReport; readonly atMs: number }>();
  private readonly stops: StopWatch;
  private loadWantedMs = -Infinity;
  private cancelTick: (() => void) | null = null;

  /** @param ownFacts returns what only the process around the control plane knows */
  constructor(
    private readonly plane: ControlPlane,
    private readonly ownFacts: () => Partial<SelfReport> = () => ({}),
  ) {
    this.stops = new StopWatch(plane.world.clock);
  }

  start(): void {
    this.cancelTick = this.plane.world.timers.every(REPORT_EVERY_MS, () => this.tick());
  }

  stop(): void {
    this.cancelTick?.();
  }

  /** Reports at once, because a new leader needs the clocks before it lets a restarted master serve. */
  leaderKnown(): void {
    if (this.plane.leader !== NOBODY) this.tick();
  }

  get reservedStop(): ReservedStop | null {
    return this.stops.holding(this.plane.state);
  }

  get clocks(): Clocks {
    return this.plane.parts.monitor.clocks;
  }

  /** Returns the bits of REPORT_ANSWER. */
  take(reporter: Reporter, id: string, report: SelfReport): number {
    const { nowMs, plane } = this;
    const isKnown = {
      PROXY: () => [...plane.state.proxies.values()].some(({ runId }) => runId === id),
      CONFIG: () => plane.state.configs.some((config) => String(config.id) === id),
      MACHINE: () => plane.state.machines?.some(({ host }) => host === id),
    };
    if (isKnown[reporter]()) {
      this.reports.set(`${reporter} ${id}`, { report, atMs: nowMs });
      if (report.wallMs !== undefined) this.clocks.noteReport(reporter === 'CONFIG' ? Number(id) : id, report.wallMs);
    }
    const isProbed = reporter === 'PROXY' && plane.proxyWatch.probe(id, report);
    const wantsLoad = isProbed || nowMs - this.loadWantedMs < LOAD_WANTED_MS;
    return (this.isOutdone(report) ? REPORT_ANSWER.isOutdone : 0) | (wantsLoad ? REPORT_ANSWER.wantsLoad : 0);
  }

  /** Returns null if there is no fresh report. */
  ofProxy(runId: string): SelfReport | null {
    return this.fresh(`PROXY ${runId}`);
  }

  ofConfig(id: NodeId): SelfReport | null {
    return id === this.plane.id ? this.own() : this.fresh(`CONFIG ${id}`);
  }

  ofMachine(host: string): MachineReport | null {
    return this.fresh(`MACHINE ${host}`)?.machine ?? null;
  }

  /** The proxies report their load for a while after this call. It is '' for one that has not done so yet. */
  loadsOfProxies(): { node: string; report: string }[] {
    this.loadWantedMs = this.nowMs;
    const proxies = [...this.plane.state.proxies.values()];
    return proxies.map(({ address, runId }) => ({ node: address, report: this.ofProxy(runId)?.load ?? '' }));
  }

  isConnected(id: NodeId): boolean {
    return id === this.plane.id || (this.plane.peers.connected?.includes(id) ?? true);
  }

  /** Whether a majority can count on this config server. */
  keepsUp(id: NodeId): boolean {
    return this.isConnected(id) && this.plane.raft.lagMsOf(id) <= SILENT_MS_MAX;
  }

  get isNewLeader(): boolean {
    return this.nowMs - this.plane.leaderSinceMs < SILENT_MS_MAX;
  }

  /** The unreachable nodes of a report, without those that the leader finds down itself. */
  ownFaultsOf({ unreachable }: SelfReport): SelfReport['unreachable'] {
    const { state, status } = this.plane;
    return unreachable.filter(({ id }) => {
      const seen = state.members.has(id) ? status.observation(id) : undefined;
      return seen === undefined || seen.ageMs <= ALIVE_MS_MAX || seen.health === 'unobserved';
    });
  }

  /** If all proxies miss one group, none is taken out, because then the other groups would be lost too. */
  private isOutdone(report: SelfReport): boolean {
    const faults = this.ownFaultsOf(report).length;
    if (faults === 0) return false;
    const { view } = this.plane.state;
    const owners = view.groups.filter(({ id }) => view.slotsOf(id).length > 0).length;
    return faults >= owners || this.ofProxies.some((other) => this.ownFaultsOf(other).length < faults);
  }

  private get ofProxies(): SelfReport[] {
    return [...this.plane.state.proxies.values()].flatMap(({ runId }) => this.ofProxy(runId) ?? []);
  }

  private fresh(key: string): SelfReport | null {
    const kept = this.reports.get(key);
    return kept !== undefined && this.nowMs - kept.atMs <= SILENT_MS_MAX ? kept.report : null;
  }

  private own(): SelfReport {
    const { state, status, world } = this.plane;
    const unreachable = [...state.members.keys()].flatMap((id) => {
      const seen = status.observation(id);
      return seen?.info === null && seen.health !== 'busy' ? { id, reason: seen.failure } : [];
    });
    return { ...NOTHING_TO_REPORT, unreachable, wallMs: Math.floor(world.clock.wallMs()), ...this.ownFacts() };
  }

  private tick(): void {
    const { plane } = this;
    for (const key of this.reports.keys()) if (this.fresh(key) === null) this.reports.delete(key);
    this.stops.holding(plane.state);
    if (plane.isElected) return;
    const words = ['NODE', 'REPORT', 'CONFIG', String(plane.id), JSON.stringify(this.own())];
    plane.request(words, `config server ${plane.id}`, () => undefined);
  }

  private get nowMs(): number {
    return this.plane.world.clock.monotonicMs();
  }
}
