/**
 * HandOver: a managed node that is to stop first leaves its group with another master, so that clients notice nothing.
 *
 * It looks at the node again and again, and does what the present state needs:
 *
 *     master                 asks the config servers for a planned switch, after the full sync of its only replica
 *     a change is under way  waits for its end, because this node may be the master then, also if it is a replica now
 *     former master          waits a moment, until the proxies route by the new view, and its other clients have left
 *
 * The request names the epoch at which this node is the master, and has one id for that epoch. So a late or repeated
 * request cannot depose the successor. Config servers below level 1 know only the id. A move of slots does not prevent
 * the switch, because the end of this process would interrupt its copy too.
 *
 * The hand-over is given up as soon as replicas or config servers are missing, so a whole cluster stops quickly. A node
 * that is stopping reports the priority 0, so two such nodes do not pass the role back and forth.
 */
import { AwakeClock } from '../../../base';
import type { DataNode } from '../data-node';
import type { ControlPlaneClient } from './control-plane-client';

const STEP_MS = 20;
/** The time before each request. Replicas that got their signal together with this node have left before the first. */
const ASK_AFTER_MS = 100;
/** Config servers need less time to elect a leader. */
const SILENCE_MS_MAX = 1500;
/** How long replicas may take to connect to a new master, and config servers to notice them. */
const SETTLE_MS_MAX = 1500;
/** A proxy may keep an idle connection, which never shows the new view. */
const PROXIES_MS_MAX = 300;

export class HandOver {
  private readonly clock: AwakeClock;
  private cancelSteps: (() => void) | null = null;
  private isAsking = false;
  private refusal = '';
  /** These times are of `clock`. */
  private askAtMs: number;
  private refusedSinceMs = Infinity;
  private wasMasterMs = -Infinity;
  private wasReplicaMs = -Infinity;
  private readonly endMs: number;
  /** The last answer of the config servers: its monotonic time, and its time on `clock`. */
  private heard: { readonly answeredMs: number | null; readonly atMs: number };

  constructor(
    private readonly node: Pick<
      DataNode,
      'clusterClients' | 'directPort' | 'isReplica' | 'replication' | 'runId' | 'sessions' | 'world'
    >,
    private readonly plane: ControlPlaneClient,
    limitMs: number,
  ) {
    this.clock = new AwakeClock(node.world.clock, 10 * STEP_MS);
    const nowMs = this.clock.nowMs();
    const { answeredMs, configServer } = plane;
    this.askAtMs = nowMs + ASK_AFTER_MS;
    this.endMs = nowMs + limitMs;
    // After a long command the last answer is old, although the config servers are there.
    this.heard = { answeredMs, atMs: configServer === null ? (answeredMs ?? -Infinity) : nowMs };
  }

  /** Returns false if there is nothing to wait for. Otherwise `done` is called later, whatever the outcome. */
  begin(done: () => void): boolean {
    if (!this.step()) return false;
    this.node.world.log('notice', 'Waiting for a change of master before shutting down.');
    this.cancelSteps = this.node.world.timers.every(STEP_MS, () => {
      if (this.step()) return;
      this.cancel();
      done();
    });
    return true;
  }

  /** A switch that was requested already goes on. */
  cancel(): void {
    this.cancelSteps?.();
  }

  /** Returns whether the node must go on waiting. */
  private step(): boolean {
    const { node, plane } = this;
    const nowMs = this.clock.nowMs();
    const group = plane.newestView?.group(plane.group) ?? null;
    if (group === null || group.members.length < 2 || plane.isPending) return false;
    if (plane.answeredMs !== this.heard.answeredMs) this.heard = { answeredMs: plane.answeredMs, atMs: nowMs };
    if (node.isReplica && this.wasMasterMs > -Infinity)
      return nowMs - this.wasMasterMs < PROXIES_MS_MAX && (this.hasUnproxiedClients || this.isAnyProxyBehind);
    if (node.isReplica && group.state !== 'switching') return false;
    if (nowMs >= this.endMs) return this.giveUp('shutdown-handover-timeout has passed');
    if (nowMs - this.heard.atMs >= SILENCE_MS_MAX) return this.giveUp('the config servers do not answer');
    if (!node.isReplica) this.wasMasterMs = nowMs;
    if (node.isReplica || plane.duty === 'follow') this.wasReplicaMs = nowMs;
    if (group.state !== 'serving' || plane.duty !== 'serve' || plane.epoch !== group.epoch) {
      this.refusedSinceMs = Infinity;
      return true;
    }
    const replicas = node.replication.feeds.all.filter(({ isObserver }) => !isObserver);
    if (!replicas.some(({ isServed }) => isServed))
      return replicas.length > 0 || nowMs - this.wasReplicaMs < SETTLE_MS_MAX || this.giveUp('no replica is online');
    if (this.isAsking || nowMs < this.askAtMs || plane.configServer === null) return true;
    if (nowMs - this.refusedSinceMs >= SETTLE_MS_MAX) return this.giveUp(this.refusal);
    this.ask();
    return true;
  }

  private ask(): void {
    const { epoch, group } = this.plane;
    const words = ['ONCE', `stop-${this.node.runId}-${epoch}`, 'GROUP', 'SWITCH', group, 'FORCE', 'EPOCH', epoch];
    this.isAsking = true;
    this.plane.ask(words, (answer) => {
      const nowMs = this.clock.nowMs();
      this.isAsking = false;
      this.askAtMs = nowMs + ASK_AFTER_MS;
      if (!(answer instanceof Error) || !/^(REFUSED|ERR) /.test(answer.message)) return;
      this.refusal = answer.message;
      this.refusedSinceMs = Math.min(this.refusedSinceMs, nowMs);
    });
  }

  private get hasUnproxiedClients(): boolean {
    const { clusterClients, directPort } = this.node;
    return clusterClients !== null || directPort?.clients.some(({ isDismissed }) => isDismissed) === true;
  }

  private get isAnyProxyBehind(): boolean {
    const { viewVersion } = this.plane;
    return [...this.node.sessions.values()].some(({ routedVersion }) => (routedVersion ?? Infinity) < viewVersion);
  }

  private giveUp(reason: string): false {
    this.node.world.log('warning', `Shutting down without a change of master: ${reason}`);
    return false;
  }
}
