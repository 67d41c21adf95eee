/**
 * Tracing: the features that look at each command: MONITOR, HOTKEYS, tracking of reads, and a slow log with a low
 * threshold. While none is in use, Dispatch checks one field for all of them.
 */
import {
  FLAG_ADMIN,
  FLAG_READONLY,
  FLAG_RUNS_SCRIPT,
  FLAG_SKIP_MONITOR,
  FLAG_SKIP_SLOWLOG,
  hostIn,
  type CommandArguments,
  type CommandSpec,
} from '../../../commands';
import type { ReceivedCommand } from '../../../resp';
import { LoadSampler, monitorLine, SlowCommands, type StartedCommand } from '../../../parts/sessions';
import { isDirectClient, isOfCluster } from '../control/rights';
import type { DataNode } from '../data-node';
import type { Session } from '../session';
import type { HotKeys } from './hot-keys';
import { LatencyMonitor } from './latency-monitor';
import { Tracking, type TrackingHost } from './tracking';

/** O(1) commands are timed one by one only for a slow log with a lower threshold; see Statistics. */
const BRIEF_COMMAND_MS_MAX = 1;

type TracingHost = TrackingHost & Pick<DataNode, 'clusterClients' | 'statistics' | 'users' | 'world'>;

/** How a command came to run; a Call is one. */
interface Circumstances {
  readonly mayBlock: boolean;
  readonly isInScript: boolean;
  readonly retried: object | null;
}

export class Tracing {
  isActive = false;
  timesAllCommands = false;
  readonly load: LoadSampler;
  readonly slowLog: SlowLog;
  readonly latency: LatencyMonitor;
  readonly tracking: Tracking;
  /** The last measurement of HOTKEYS, which may have stopped. */
  hotKeys: HotKeys | null = null;
  private readonly monitors = new Set<Session>();

  constructor(private readonly node: TracingHost) {
    this.load = new LoadSampler(node.world.clock);
    this.slowLog = new SlowLog(node);
    this.latency = new LatencyMonitor(node);
    node.statistics.keepsHistograms = node.settings.values['latency-tracking'];
    node.settings.onChange('latency-tracking', (isOn) => (node.statistics.keepsHistograms = isOn));
    this.tracking = new Tracking(node, () => this.update());
    node.settings.onChange('slowlog-log-slower-than', () => this.update());
    this.update();
  }

  addMonitor(session: Session): void {
    session.isMonitor = true;
    this.monitors.add(session);
    this.update();
  }

  setHotKeys(hotKeys: HotKeys | null): void {
    this.hotKeys = hotKeys;
    this.update();
  }

  forget(session: Session): void {
    session.isMonitor = false;
    this.monitors.delete(session);
    this.tracking.stop(session);
    this.update();
  }

  before(call: Circumstances, session: Session, spec: CommandSpec, args: CommandArguments): void {
    this.tracking.beforeCommand(session, spec, call.mayBlock && call.retried === null);
    // A script is shown before its commands.
    if ((spec.flags & FLAG_SKIP_MONITOR) !== 0) this.show(call, session, spec, args);
    if (this.hotKeys?.isActive && !call.isInScript) this.hotKeys.beforeCommand(session);
  }

  after(call: Circumstances, session: Session, spec: CommandSpec, args: ReceivedCommand): void {
    if (this.hotKeys?.isActive === false) this.update();
    else if (!call.isInScript && spec.name !== 'EXEC')
      this.hotKeys?.afterCommand(session, spec, args, call.retried !== null);
    if ((spec.flags & (FLAG_READONLY | FLAG_RUNS_SCRIPT)) === FLAG_READONLY)
      this.tracking.afterRead(session, spec, args);
    if ((spec.flags & (FLAG_SKIP_MONITOR | FLAG_ADMIN)) === 0) this.show(call, session, spec, args);
  }

  /** A proxy shows its own clients itself. What the daemons tell each other is not for the users of the cluster. */
  private show(call: Circumstances, session: Session, spec: CommandSpec, args: CommandArguments): void {
    if (this.monitors.size === 0 || call.retried !== null) return;
    const { node } = this;
    const client = call.isInScript ? 'lua' : session.connection.remoteAddress || 'master';
    const line = monitorLine(node, `${session.database.index} ${client}`, spec, args);
    for (const monitor of this.monitors) {
      const isHidden = monitor.isLink
        ? !isDirectClient(node, session) && !isFromOtherProxy(monitor, session, spec)
        : spec.name.startsWith('SLOTCACHE') && isOfCluster(node.users, monitor);
      const writer = isHidden ? null : node.pushes.to(monitor, line.length);
      if (monitor.isLink) writer?.push(1);
      writer?.simple(line);
    }
  }

  private update(): void {
    this.timesAllCommands = this.slowLog.thresholdMs < BRIEF_COMMAND_MS_MAX;
    this.isActive =
      this.timesAllCommands ||
      this.monitors.size > 0 ||
      this.tracking.clients.size > 0 ||
      this.hotKeys?.isActive === true;
  }
}

/**
 * Whether a command has come through a proxy on another host than that of the monitor. A proxy also asks its own questions, so
 * only commands about data count. The workers of a proxy have nothing in common here but their host.
 */
function isFromOtherProxy(monitor: Session, session: Session, spec: CommandSpec): boolean {
  const isAboutData = spec.isWrite || (spec.flags & (FLAG_READONLY | FLAG_RUNS_SCRIPT)) !== 0;
  if (!session.isLink || !isAboutData) return false;
  return hostIn(session.connection.remoteAddress) !== hostIn(monitor.connection.remoteAddress);
}

/** The slow commands of a data node, including scripts that run in several slices. */
export class SlowLog extends SlowCommands {
  private suspended: StartedCommand | null = null;

  constructor(private readonly host: TracingHost) {
    super(host);
  }

  /** For a command that has reached the threshold, or is suspended. A blocked one is recorded when it runs again. */
  record(session: Session, spec: CommandSpec, args: CommandArguments, startMs: number, endMs: number): void {
    if ((spec.flags & FLAG_SKIP_SLOWLOG) !== 0 || session.parked !== null) return;
    const described = this.describe(session, spec, args, startMs);
    const command = isDirectClient(this.host, session) ? described : { ...described, user: null };
    if (session.isSuspended) this.suspended = command;
    else this.add(command, endMs);
  }

  suspendedScriptEnded(endMs: number): void {
    if (this.suspended !== null && endMs - this.suspended.startMs >= this.thresholdMs) this.add(this.suspended, endMs);
    this.suspended = null;
  }
}
