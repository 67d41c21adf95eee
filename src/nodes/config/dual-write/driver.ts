/**
 * DualWriteDriver: on the leader, gives one mirror a lease and ends the phases of a dual write. A switch has these steps:
 *
 *   1. The phase becomes `switching`. Proxies hold new commands, and report the view when none is in flight.
 *   2. When each proxy has done so or has lost its lease, the answer to the mirror's renewal says so.
 *   3. The mirror copies the rest, stops writing, and reports the version of its view.
 *   4. The mode changes, unless the view has changed meanwhile: a failover may have lost a copy.
 *
 * At the start the mirror checks both sides, and reports what kind of server the external one is. That is written into the
 * view first, so that the proxies prove that they reach all its masters.
 *
 * A phase that takes too long is abandoned. All progress comes from the state and from renewals, so any later leader
 * continues.
 */
import { jsonOrNull } from '../../../base';
import { LeaseTable } from '../../../failover';
import { addressText } from '../../../net';
import { holdsCommands, isCacheServer, routesOutside, type DualWrite } from '../../../slots';
import { MIRROR_REPORT, reachableReport, writeProxyAnswer, type MirrorReport } from '../../../parts/views';
import { printable } from '../api/config-reply';
import type { ControlHost, ControlPart, LeaseAnswer } from '../control-host';
import type { LeaseManager } from '../leases/lease-manager';
import type { DualWriteBlockers } from './commands';
import { NO_MIRROR } from './report';

const TICK_MS = 50;
const START_MS_MAX = 10_000;
/** The mirror tries one feed after the other, and waits for an event of each. */
const CHECK_MS_MAX = 20_000;
/** Servers that disagree about their peers must not fill the log. */
const SEEDS_KEPT_MS_MIN = 5000;
/** The limit of a hold, in leases: 2 s by default. It must outlast the lease of a dead proxy. */
const HOLD_LEASES_MAX = 2.5;
const LAG_MS_MAX = 2000;
/** A mirror that is busy with a large value is not replaced at once, because its successor must compare all keys. */
const MIRROR_SILENT_MS_MAX = 3000;
const NO_REPORT = 'it has not reported yet';

export class DualWriteDriver implements ControlPart, DualWriteBlockers {
  private readonly leases = new LeaseTable();
  /** The key is the run id of a proxy. */
  private readonly proxyReports = new Map<string, string>();
  private reportedKind: DualWrite['kind'];
  private lastReport: { readonly report: MirrorReport | null; readonly atMs: number } = {
    report: null,
    atMs: -Infinity,
  };
  private anyMirrorMs = -Infinity;
  /** When this leader first saw this version of the dual write. */
  private seen = { version: -1, atMs: 0 };
  isProposing = false;
  private cancelTick: (() => void) | null = null;

  constructor(
    private readonly host: ControlHost,
    private readonly proxies: LeaseManager,
  ) {}

  stop(): void {
    this.cancelTick?.();
    this.cancelTick = null;
  }

  leadershipChanged(): void {
    this.leases.begin(this.nowMs, this.proxies.longestLeaseMs);
    this.lastReport = { report: null, atMs: this.nowMs };
    this.seen.version = -1;
    this.stateChanged();
  }

  stateChanged(): void {
    const { isLeader, state, world } = this.host;
    const isActive = isLeader && this.present !== null;
    // What the proxies have said of one address says nothing about the masters behind it.
    if (this.present?.kind !== this.reportedKind) this.proxyReports.clear();
    this.reportedKind = this.present?.kind;
    const runs = new Set(isActive ? Array.from(state.proxies.values(), ({ runId }) => runId) : []);
    for (const runId of this.proxyReports.keys()) if (!runs.has(runId)) this.proxyReports.delete(runId);
    if (isActive) this.cancelTick ??= world.timers.every(TICK_MS, () => this.advance());
    else this.stop();
  }

  /** The last report of the assigned mirror; null if it is silent. */
  get report(): MirrorReport | null {
    return this.isMirrorSilent ? null : this.lastReport.report;
  }

  /** Returns null while a proxy does right without following the dual write. */
  private refuseProxy(): LeaseAnswer | null {
    if (!routesOutside(this.present) && !holdsCommands(this.present)) return null;
    const { cluster, version } = this.host.state.view;
    const refusal = 'this proxy does not follow the dual write';
    return { values: writeProxyAnswer(version, { leaseMs: 0, refusal, cluster }) };
  }

  /** @param report null from a proxy that does not know of the dual write, and would use the wrong side */
  renewProxy(runId: string, version: number, report: string | null): LeaseAnswer {
    const refusal = report === null ? this.refuseProxy() : null;
    if (refusal !== null) return refusal;
    const answer = this.proxies.renewProxy(runId, version);
    if (report !== null && 'values' in answer && this.present !== null && version >= this.present.version)
      this.proxyReports.set(runId, printable(report));
    return answer;
  }

  /** The answer has the lease, the version of the view, and the version of the hold that all proxies obey, or -1. */
  renewMirror(runId: string, version: number, report: string | null): LeaseAnswer {
    const { host, nowMs, present } = this;
    if (!host.isLeader) return { error: 'NOQUORUM this config server does not lead' };
    if (!/^\w{1,64}$/.test(runId)) return { error: 'ERR a run id has at most 64 letters and digits' };
    const none = this.mirrorAnswer(0, -1);
    this.anyMirrorMs = nowMs;
    if (present === null || present.phase === 'forcing' || present.phase === 'stopping') return none;
    if (present.mirror !== runId) {
      this.considerMirror(present, runId);
      return none;
    }
    if (this.isProposing || version < present.version) return none;
    const leaseMs = host.state.settings['lease-ms'];
    this.leases.grant('mirror', leaseMs, nowMs);
    this.lastReport = { report: jsonOrNull(MIRROR_REPORT, report ?? ''), atMs: nowMs };
    this.advance();
    return this.mirrorAnswer(leaseMs, this.isHeld(present) ? present.version : -1);
  }

  private mirrorAnswer(leaseMs: number, heldVersion: number): LeaseAnswer {
    const { cluster, version } = this.host.state.view;
    return { values: [leaseMs, version, heldVersion, ...(cluster === '' ? [] : [cluster])] };
  }

  startBlocker(): string {
    return this.nowMs - this.anyMirrorMs <= MIRROR_SILENT_MS_MAX ? '' : NO_MIRROR;
  }

  holdBlocker(): string {
    if (routesOutside(this.present)) return '';
    for (const { address, runId } of this.host.state.proxies.values()) {
      const report = this.proxyReports.get(runId) ?? NO_REPORT;
      if (report !== reachableReport(this.present!) && Number(this.proxies.describe(runId)['lease-left-ms']) > 0)
        return `proxy ${address} cannot use ${addressText(this.present!)}: ${report}`;
    }
    return '';
  }

  /** Whether a switch would be refused because the last probe of a proxy has failed. */
  get isBlockedByProbe(): boolean {
    const blocker = this.present === null ? '' : this.holdBlocker();
    return blocker !== '' && !blocker.endsWith(NO_REPORT);
  }

  switchBlocker(): string {
    const { report } = this;
    const unsettled = this.host.state.view.groups.find(({ state }) => state !== 'serving');
    if (unsettled !== undefined) return `group ${unsettled.id} is ${unsettled.state}`;
    if (report === null) return NO_MIRROR;
    if (report.problem !== '') return report.problem;
    if (report.state !== 'following') return `the mirror is still ${report.state}`;
    return report.lagMs > LAG_MS_MAX ? `the mirror is ${report.lagMs} ms behind${this.delayNote}` : '';
  }

  private get delayNote(): string {
    return this.report?.delay ? `: ${this.report.delay}` : '';
  }

  private get present(): DualWrite | null {
    return this.host.state.view.dualWrite;
  }

  private get nowMs(): number {
    return this.host.world.clock.monotonicMs();
  }

  private get isMirrorSilent(): boolean {
    return this.present?.mirror === '' || this.nowMs - this.lastReport.atMs > MIRROR_SILENT_MS_MAX;
  }

  private get isMirrorFenced(): boolean {
    return this.nowMs >= this.leases.mayHoldUntilMs('mirror');
  }

  private isHeld(present: DualWrite): boolean {
    if (!holdsCommands(present) || this.proxies.proxiesBehind(present.version) > 0) return false;
    // The masters hold the commands of cluster clients. A forced switch does not wait for them, because they may be lost.
    const hasClusterWrites = this.host.state.view.rules.hasClusterClients && present.phase === 'switching';
    return !hasClusterWrites || this.fenceBlocker(present) === '';
  }

  private considerMirror(present: DualWrite, runId: string): void {
    if (this.isProposing || holdsCommands(present) || !this.isMirrorSilent || !this.isMirrorFenced) return;
    this.lastReport = { report: null, atMs: this.nowMs };
    this.propose({ ...present, mirror: runId, epoch: present.epoch + 1 }, `MIRROR ${runId}`);
  }

  private advance(): void {
    const { nowMs, present } = this;
    if (present === null || this.isProposing) return;
    if (this.seen.version !== present.version) this.seen = { version: present.version, atMs: nowMs };
    if (present.phase === 'starting') this.advanceStart(present, nowMs - this.seen.atMs);
    else if (present.phase !== 'running') this.advanceHold(present, nowMs - this.seen.atMs);
    else if (nowMs - this.seen.atMs > SEEDS_KEPT_MS_MIN) this.updateSeeds(present);
  }

  /** A proxy that starts later must find the external server, even if the nodes of the start are gone. */
  private updateSeeds(present: DualWrite): void {
    const { kind, seeds = [] } = this.report?.topology ?? {};
    if (kind === present.kind && seeds.length > 0 && seeds.join() !== present.seeds?.join())
      this.propose({ ...present, seeds }, `SEEDS ${seeds.join(' ')}`);
  }

  private advanceStart(present: DualWrite, elapsedMs: number): void {
    const report = this.report?.version === present.version ? this.report : null;
    if (report?.state === 'checked' && report.topology?.kind !== undefined && present.kind === undefined)
      return this.propose({ ...present, ...report.topology }, `KIND ${report.topology.kind}`);
    // A mirror that ended just before the start will not come back, and cachectl can start another.
    const isAlone = present.mirror === '' && this.startBlocker() !== '';
    const limitMs = isAlone ? MIRROR_SILENT_MS_MAX : report?.state === 'checking' ? CHECK_MS_MAX : START_MS_MAX;
    const obstacle =
      report?.state === 'checked'
        ? this.holdBlocker() || this.fenceBlocker(present)
        : (report?.problem ?? NO_MIRROR) || 'a server does not answer';
    if (obstacle === '') this.propose({ ...present, phase: 'running' }, `MODE ${present.mode}`);
    else if (report?.state === 'refused' || elapsedMs > limitMs) this.propose(null, `ABANDON (${obstacle})`);
  }

  /** A proxy that has missed the start goes on without a lease. Only a master that knows of the start refuses it. */
  private fenceBlocker({ version }: DualWrite): string {
    const { members, view } = this.host.state;
    for (const { id, master } of view.groups) {
      if (master === null || !isCacheServer(master) || view.slotsOf(id).length === 0) continue;
      if (Number(this.proxies.describe(members.get(master.id)?.runId ?? '')['version']) < version)
        return `${master.id} has not confirmed the view`;
    }
    return '';
  }

  private advanceHold(present: DualWrite, elapsedMs: number): void {
    const { settings, view } = this.host.state;
    const mode = present.mode === 'source-first' ? 'target-first' : 'source-first';
    const isHeld = this.isHeld(present);
    if (
      isHeld &&
      present.phase === 'switching' &&
      this.report?.drained === view.version &&
      this.switchBlocker() === ''
    ) {
      this.propose({ ...present, phase: 'running', mode }, `MODE ${mode}`, view.version);
    } else if (isHeld && present.phase === 'forcing' && this.isMirrorFenced) {
      this.propose({ ...present, phase: 'running', mode, mirror: '' }, `MODE ${mode}`);
    } else if (isHeld && present.phase === 'stopping' && this.isMirrorFenced) {
      this.propose(null, 'MODE off');
    } else if (elapsedMs > HOLD_LEASES_MAX * settings['lease-ms']) {
      const reason = isHeld
        ? this.switchBlocker() || `the mirror did not finish in time${this.delayNote}`
        : 'a proxy did not hold its commands in time';
      this.propose({ ...present, phase: 'running' }, `ABANDON (${reason})`);
    }
  }

  private propose(after: DualWrite | null, text: string, viewVersion: number | null = null): void {
    const command = { does: 'set-dual-write', before: this.present!.version, viewVersion, after, text } as const;
    this.isProposing = true;
    this.host.propose(command, `config server ${this.host.id}`, () => (this.isProposing = false));
  }
}
