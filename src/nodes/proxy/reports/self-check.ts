/**
 * SelfCheck: finds out whether this proxy works, and tells the leader of the config servers once a second.
 *
 * It keeps a connection to each master open even without clients, so that a wrong password or a missing route is known
 * before the first client comes. If it cannot reach a master, it cannot tell whether the master or the proxy is at fault.
 * The leader can, and says so in its answer. So a dead group takes no proxy out, but a broken proxy takes itself out.
 */
import { diagnose } from '../../../net';
import { certificateEndOf, NOTHING_TO_REPORT, REPORT_ANSWER, type SelfReport } from '../../../parts/views';
import { loadReportOf } from '../../../parts/sessions';
import { unreachable } from '../error-replies';
import { usageOf } from './usage';
import type { ProxyNode } from '../proxy-node';
import type { Backend } from '../servers/backend';

/** These errors say that the cluster has failed, and not that a client has made a mistake. */
const FAILURES = ['CLUSTERDOWN', 'UNKNOWNOUTCOME', 'OOM', 'READONLY', 'MISCONF', 'NOREPLICAS', 'LOADING', 'BUSY'];
/** Errors form one series while no pause is longer. A held command gets its error after `hold-timeout`, by default 5 s. */
const ERROR_PAUSE_MS_MAX = 6500;
/** An ordinary failover may cause a shorter series. */
const ERROR_SERIES_MS_MIN = 1500;
/** Refused logins in so many of the last seconds come from a program, and not from a person who has mistyped. */
const REFUSALS = { seconds: 4, ofSeconds: 10 };
/** A cut link gives no error. A master that is this silent on two connections counts as unreachable, unless it is busy. */
const SILENT_MS_MAX = 1000;
const SETTINGS = { password: 'server-password', tls: 'tls-servers' };

export class SelfCheck {
  /** Whether each master has been reached, or found to be at fault, since the start. */
  private hasServed = false;
  /** The masters that were unreachable at the last check. */
  private failedBefore: readonly Backend[] = [];
  /** The leader's answer about the masters that fail now; null if there is none. */
  private isOutdone: boolean | null = null;
  private wantsLoad = false;
  private readonly errorCounts = new Map<string, number>();
  /** The count of refused logins at each of the last ticks. */
  private refusalCounts: number[] = [];
  private errors = { firstMs: -Infinity, lastMs: -Infinity, text: '' };

  constructor(private readonly node: ProxyNode) {}

  /** Whether clients are as well off here as at another proxy. It is for a proxy that has its lease, or needs none. */
  get isServing(): boolean {
    const masters = this.connectToMasters();
    const failed = masters.filter(this.isBroken);
    if (failed.length === 0) {
      this.hasServed ||= masters.every(({ state }) => state === 'open');
      return this.hasServed || !this.node.isFollower;
    }
    const isRejected = failed.some(({ failure }) => diagnose(failure, SETTINGS)?.isRejection);
    if (isRejected && failed.length === masters.length) return false;
    const isOutdone = this.node.isFollower ? this.isOutdone : false;
    this.hasServed ||= isOutdone === false;
    return this.hasServed && isOutdone !== true;
  }

  /** Whether it reaches no master, although the leader knows a proxy that does better. */
  get isCutOff(): boolean {
    return this.isOutdone === true && this.connectToMasters().every(this.isBroken);
  }

  /** Without this, a new proxy would not be ready before its next tick. */
  viewChanged(): void {
    if (!this.hasServed && this.node.isFollower) this.connectToMasters();
  }

  /** Must be called once a second. */
  tick(): void {
    if (!this.node.isFollower) return;
    this.node.requiredMiddleware.tick();
    const failed = this.connectToMasters().filter(this.isBroken);
    const lasting = failed.filter((each) => this.failedBefore.includes(each));
    this.failedBefore = failed;
    if (lasting.length === 0) this.isOutdone = null;
    this.send({
      ...NOTHING_TO_REPORT,
      unreachable: lasting.map(({ failure, id }) => ({ id, reason: failure || 'no answer' })),
      clientError: this.lastingError() || this.comingError(),
      refusal: this.lastingRefusal(),
      certificateEnd: certificateEndOf(this.node.serverSockets),
      ...this.node.requiredMiddleware.report,
    });
  }

  private readonly isBroken = (backend: Backend): boolean => {
    const { lastHeardMs, owed, state } = backend;
    if (state !== 'open') return state === 'broken' || this.failedBefore.includes(backend);
    const { delays, world } = this.node;
    const silentMs = owed === 0 ? 0 : Math.min(delays.silentMs(backend), world.clock.monotonicMs() - lastHeardMs);
    return silentMs >= SILENT_MS_MAX && !backend.mayBeBusy(silentMs);
  };

  private send(report: SelfReport): void {
    const { controlPlane, load, tracing } = this.node;
    const hasLoad = this.wantsLoad;
    controlPlane?.sendReport(
      hasLoad ? { ...report, load: loadReportOf(load, tracing.slowLog, usageOf(this.node)) } : report,
      (answer) => {
        const bits = typeof answer === 'number' ? answer : 0;
        this.wantsLoad = (bits & REPORT_ANSWER.wantsLoad) !== 0;
        if (report.unreachable.length > 0) this.isOutdone = (bits & REPORT_ANSWER.isOutdone) !== 0;
        // An operator is waiting for it.
        if (this.wantsLoad && !hasLoad) this.send(report);
      },
    );
  }

  /** Returns the connections to the masters that should take commands now. */
  private connectToMasters(): Backend[] {
    const masters = this.node.backends.owners(2).filter(({ isAllowed }) => isAllowed);
    for (const backend of masters) if (backend.state === 'idle') backend.open();
    return masters;
  }

  private lastingError(): string {
    const { statistics, world } = this.node;
    const nowMs = world.clock.monotonicMs();
    const note = (name: string, count: number, text: string): void => {
      const isNew = count > (this.errorCounts.get(name) ?? 0);
      this.errorCounts.set(name, count);
      // A team that has reached its own limit is no fault of the cluster.
      if (!isNew || text.startsWith('OOM the limit ')) return;
      const { firstMs, lastMs } = this.errors;
      this.errors = { firstMs: nowMs - lastMs > ERROR_PAUSE_MS_MAX ? nowMs : firstMs, lastMs: nowMs, text };
    };
    note('maxclients', statistics.rejections.maxclients, 'ERR max number of clients reached');
    for (const [source, { byCode, lastTexts }] of [statistics.errors, statistics.serverErrors].entries())
      for (const code of FAILURES) note(`${source} ${code}`, byCode.get(code) ?? 0, lastTexts.get(code) ?? code);
    const { firstMs, lastMs, text } = this.errors;
    return nowMs - lastMs <= ERROR_PAUSE_MS_MAX && lastMs - firstMs >= ERROR_SERIES_MS_MIN ? text : '';
  }

  /** Clients that wait on a dead connection have no error yet, but the cluster must not be called healthy meanwhile. */
  private comingError(): string {
    const nowMs = this.node.world.clock.monotonicMs();
    for (const backend of this.node.backends.all) if (backend.isOverdue(nowMs)) return unreachable(backend.id);
    return '';
  }

  private lastingRefusal(): string {
    const counts = [...this.refusalCounts.slice(-REFUSALS.ofSeconds), this.node.statistics.deniedAuthentications];
    this.refusalCounts = counts;
    return new Set(counts).size > REFUSALS.seconds ? 'wrong user or password' : '';
  }
}
