/**
 * Absence: what happens to the clients when the proxy itself was away. They may have given up meanwhile, and have sent newer
 * writes to another proxy.
 *
 * A *stall* is a time in which the process did not run. After a short one, which a garbage collection or a loaded machine
 * can cause, the sessions are only in doubt (presence.ts). After a long one they are closed unread. Connections that are
 * accepted just after a stall are in doubt too, because they may have waited in the backlog of the port.
 *
 * A proxy is *isolated* if it has no lease, the masters do not take its writes (reports/readiness.ts), and a sibling may
 * do better. With a lease, it is isolated if it reaches no master while others do. It closes its clients, so that they look for that sibling, and names no master (discovery/sentinel.ts).
 * If the config servers are down, the masters of whole groups take writes without them. While any does, nobody is closed.
 */
import { isFailpointOn, MIB } from '../../../base';
import { GONE, HEALTHY } from '../discovery/card';
import type { ProxyNode } from '../proxy-node';
import { DOUBT_MS, LATE_MS } from './presence';
import type { Session } from './session';

/** An idle proxy wakes four times a second, so a gap of this length has a stall of at least 650 ms. */
export const STALL_MS = 900;
const LONG_STALL_MS = 3000;
/** The backlog of a port is accepted within this time. */
const BACKLOG_MS = 1000;
/** A turn that has copied more for a server may have been slow for that reason, and would be so again. */
const QUICK_TURN_BYTES_MAX = MIB;
/** With the lease and the misses of Readiness, a proxy is isolated about three seconds after it was cut off. */
const UNREADY_CHECKS_MIN = 5;

export class Absence {
  isIsolated = false;
  /** When the process was last known to run, monotonic ms; Infinity until it has regular checks. */
  private awakeMs = Infinity;
  private backlogUntilMs = -Infinity;
  private unreadyChecks = 0;

  constructor(private readonly node: ProxyNode) {}

  /** The regular checks begin. */
  start(nowMs: number): void {
    this.awakeMs = nowMs;
  }

  /** Must be called before the first event of a turn is handled. */
  turnBegins(nowMs: number): void {
    const { sessions, world } = this.node;
    const gapMs = this.noteAwake(nowMs);
    // In the test kit, a breakpoint stops the clients too.
    if (gapMs < LONG_STALL_MS || world.trustsClock === true) return;
    this.close([...sessions.values()], `The proxy has not run for ${Math.round(gapMs)} ms`, closeAfterStall);
  }

  /** Takes back the commands of a turn in which the process has stalled. Retries sends them if their clients are still there. */
  beforeSending(nowMs: number): void {
    const gapMs = this.noteAwake(nowMs);
    if (gapMs === 0) return;
    for (const backend of this.node.backends.all) {
      const { length } = backend.out;
      if (length > 0 && length <= QUICK_TURN_BYTES_MAX && (gapMs >= LONG_STALL_MS || backend.losesNoReply))
        backend.sever();
    }
  }

  /** Returns the length of the stall that has just ended, or 0. */
  noteAwake(nowMs: number): number {
    const gapMs = nowMs - this.awakeMs;
    if (gapMs > 0) this.awakeMs = nowMs;
    if (gapMs < STALL_MS || isFailpointOn('stalled-proxy-reads-on')) return 0;
    this.doubtBacklog();
    for (const { presence } of this.node.sessions.values()) presence.doubt(nowMs + DOUBT_MS);
    return gapMs;
  }

  /** The process that accepts the connections has stalled. */
  doubtBacklog(): void {
    this.backlogUntilMs = this.node.world.clock.monotonicMs() + BACKLOG_MS;
  }

  accepted({ createdMs, presence }: Session): void {
    if (createdMs < this.backlogUntilMs) presence.doubt(this.backlogUntilMs);
  }

  /** The network may have kept the bytes of silent clients back too, for too short a time to isolate the proxy. */
  leaseReturned(): void {
    const nowMs = this.node.world.clock.monotonicMs();
    this.check();
    if (isFailpointOn('stalled-proxy-reads-on')) return;
    for (const { lastActiveMs, presence } of this.node.sessions.values())
      if (nowMs - lastActiveMs >= LATE_MS) presence.doubt(nowMs + DOUBT_MS);
  }

  /** Must be called every CHECK_EVERY_MS. */
  check(): void {
    const { knownVersion, mayServe, selfCheck, sentinel, sessions, siblings } = this.node;
    const wasIsolated = this.isIsolated;
    const isCutOff = mayServe && selfCheck.isCutOff;
    const isUnready = (!mayServe || isCutOff) && knownVersion >= 0 && siblings.others.length > 0 && !sentinel.isReady();
    this.unreadyChecks = isUnready && !sentinel.readiness.areConfigServersDown ? this.unreadyChecks + 1 : 0;
    if (isUnready) siblings.watch();
    this.isIsolated =
      this.unreadyChecks >= (isCutOff ? 1 : UNREADY_CHECKS_MIN) &&
      siblings.others.some(({ health }) => health === GONE || health >= HEALTHY);
    if (!this.isIsolated || isFailpointOn('stalled-proxy-reads-on')) return;
    // Later connections stay until they want data, so that operators and siblings can still ask this proxy.
    const leaving = [...sessions.values()].filter(
      (each) => each.role !== 'sentinel' && (!wasIsolated || usesData(each)),
    );
    this.close(
      leaving,
      wasIsolated ? null : `The proxy is cut off from ${isCutOff ? 'all' : 'the config servers and from'} masters`,
    );
    if (wasIsolated) return;
    // Their commands in flight would otherwise reach the masters when the network returns.
    for (const backend of this.node.backends.all) if (backend.owed > 0) backend.sever();
    for (const link of this.node.pinned.all) if (link.owed > 0) link.close();
  }

  private close(sessions: readonly Session[], reason: string | null, end = kill): void {
    if (reason !== null && sessions.length > 0)
      this.node.world.log('warning', `${reason}, so it closes ${sessions.length} clients`);
    for (const session of sessions) end(session);
  }
}

function kill(session: Session): void {
  session.kill();
}

/** A job of BLMOVE or XREADGROUP would otherwise stay taken until the application looks for abandoned ones. */
function closeAfterStall(session: Session): void {
  if (session.blocked?.isIrrevocable === true) session.closeWhenAnswered();
  else session.kill();
}

function usesData({ isSubscriber, lastSpec, transaction }: Session): boolean {
  return isSubscriber || transaction !== null || (lastSpec !== null && (lastSpec.firstKey > 0 || lastSpec.movableKeys));
}
