/**
 * Availability: which errors, delays and failovers the faults of the current episode excuse.
 *
 * Each fault says whom it harms. That counts from its start until the cluster is well again, and only for that group or
 * proxy. Harm to config servers alone excuses nothing, and neither does harm to a replica alone, a pause of everything, a
 * busy master, a slow machine or an operation. The rules:
 *
 * - available: a client of an unharmed proxy gets no error and no long delay for a key of a healthy group.
 * - needless: no failover begins in a healthy group.
 * - F3: a lost master is replaced in time, if nothing else has happened to its group or to the config servers.
 */
import type { ConfigState } from '../../../../src/nodes/config';
import { demand } from '../../models/violation';
import { routesOutside } from '../../../../src/slots';
import { GROUPS, type Cluster } from '../cluster';
import { hasDefaultQuorum, Server, type Process } from '../process';

/** A switch, or the hold of a move, may keep a command back for this long. */
const HELD_MS_MAX = 4000;
const REPLY_MS_MAX = 1000;
const PROMOTION_MS_MAX = 1000;
/** A config server that has stalled tolerates up to twice `down-after-ms` more silence. That fades at this rate. */
const PATIENCE_FADE_MS = 4000;
/** A proxy closes its clients after three seconds without a turn. Its clock may be fast, and it may have been idle before. */
const LONG_STALL_MS = 2650;

/** `stop` is SIGTERM of a master that has a replica, and `change` a switch or a change of the members. */
type Trouble = 'master' | 'replica' | 'stop' | 'change' | 'delay';

export class Availability {
  /** The proxies that reach the data nodes, but no config server. */
  readonly uninformed = new Set<Process>();
  private readonly troubles = new Map<number, Trouble[]>(GROUPS.map((group) => [group, []]));
  private readonly harmed = new Set<Process>();
  /** By tag, the groups between which it may be moving. */
  private readonly routes = new Map<string, number[]>();
  /** By process, the sum of the harmless pauses. */
  private readonly delaysMs = new Map<Process, number>();
  private hasDualWrite = false;
  private hasChangedSides = false;
  /** When a config server was last seen paused. */
  private stalledMs = -Infinity;
  /** The proxies that have not run for LONG_STALL_MS. */
  private readonly stalledProxies = new Set<Process>();

  constructor(private readonly cluster: Cluster) {
    const awakeMs = cluster.proxies.map(() => cluster.time.nowMs);
    cluster.afterEvent = () => {
      for (const { machine } of cluster.configs) if (machine.isPaused) this.stalledMs = cluster.time.nowMs;
      for (const [i, proxy] of cluster.proxies.entries()) {
        if (cluster.time.nowMs - awakeMs[i] >= LONG_STALL_MS) this.stalledProxies.add(proxy);
        if (!proxy.machine.isPaused) awakeMs[i] = cluster.time.nowMs;
      }
    };
  }

  /** The cluster is well, and all commands of the time before have their replies. */
  clear(): void {
    for (const group of GROUPS) this.troubles.set(group, []);
    for (const each of [this.uninformed, this.harmed, this.routes, this.delaysMs, this.stalledProxies]) each.clear();
    this.hasChangedSides = false;
    this.hasDualWrite = this.cluster.view.dualWrite !== null;
  }

  harm(victim: Process): void {
    this.harmed.add(victim);
    if (victim instanceof Server && victim !== this.cluster.external)
      this.note(victim.group, victim === this.cluster.masterOf(victim.group) ? 'master' : 'replica');
  }

  stop(master: Server): void {
    this.harmed.add(master);
    this.note(master.group, 'stop');
  }

  delay(victim: Process, durationMs: number): void {
    this.delaysMs.set(victim, (this.delaysMs.get(victim) ?? 0) + durationMs);
    if (victim instanceof Server && victim !== this.cluster.external) this.note(victim.group, 'delay');
  }

  note(group: number, trouble: Trouble): void {
    this.troubles.get(group)!.push(trouble);
  }

  move(tag: string, target: number): void {
    this.routes.set(tag, [...this.groupsOf(tag), target]);
  }

  /** Whether the leader could ask this server at any time. */
  isUndisturbed(server: Server): boolean {
    return !this.harmed.has(server) && !this.delaysMs.has(server) && !this.isControlHarmed;
  }

  /** @param error null for a reply that is not an error */
  checkReply(proxy: Process, tag: string, error: string | null, waitedMs: number): void {
    const { cluster } = this;
    if ((error === null && waitedMs <= REPLY_MS_MAX) || this.excuses(proxy, tag)) return;
    if (error?.includes('a closed connection') === true && this.mayCloseClients(proxy)) return;
    const client = `a client of ${proxy.name} for {${tag}} in group ${cluster.ownerOf(tag)}`;
    demand(error === null, 'available', () => `${client} gets ${error}`);
    const groups = this.hasDualWrite ? GROUPS : this.groupsOf(tag);
    // Commands for other slots share a connection with those that a move holds.
    const isMoving = [...this.routes.values()].some((route) => route.includes(groups[0]));
    const isHeld = this.hasDualWrite || isMoving || this.countOf(groups[0], 'change', 'stop') > 0;
    const delays = [...this.delaysMs].filter(([each]) => !(each instanceof Server) || groups.includes(each.group));
    const limitMs =
      (isHeld ? HELD_MS_MAX : REPLY_MS_MAX) +
      Math.max(0, ...delays.map(([, delayMs]) => delayMs)) +
      Math.max(...groups.map((group) => this.confirmationMsOf(group)));
    demand(waitedMs <= limitMs, 'available', () => `${client} waits ${Math.round(waitedMs)} ms`);
  }

  stateChanged(before: ConfigState): void {
    const { state } = this.cluster;
    this.hasDualWrite ||= state.view.dualWrite !== null;
    this.hasChangedSides ||= routesOutside(state.view.dualWrite) !== routesOutside(before.view.dualWrite);
    for (const { epoch, group, kind, reason } of state.failovers.values()) {
      if (before.failovers.get(group)?.epoch === epoch) continue;
      const isAsked = kind === 'planned' && this.countOf(group, 'change', 'stop') > 0;
      demand(isAsked || !this.isHealthy(group), 'needless', () => `group ${group} fails over: ${reason}`);
    }
  }

  /** The victim has just been harmed for `durationMs`, in a way that must be noticed within `detectionMs`. */
  expectFailover(victim: Process, detectionMs: number, durationMs: number): void {
    const { cluster } = this;
    const calmMs = cluster.time.nowMs + detectionMs - this.stalledMs;
    const patienceMs = 2 * cluster.state.settings['down-after-ms'] * Math.exp(-calmMs / PATIENCE_FADE_MS);
    const limitMs = (detectionMs + patienceMs) * (1 + cluster.layout.clockSpread) + PROMOTION_MS_MAX;
    const group = GROUPS.find((each) => cluster.masterOf(each) === victim);
    if (group === undefined || durationMs < limitMs || cluster.membersOf(group, 'replica').length === 0) return;
    cluster.time.after(limitMs, () => {
      const isControlLate = this.isControlHarmed || cluster.configs.some((each) => this.delaysMs.has(each));
      if (isControlLate || this.troubles.get(group)!.length > 1) return;
      demand(cluster.masterOf(group) !== victim, 'F3', () => `${victim.name} is not replaced within ${limitMs} ms`);
      cluster.probes.saw('failover in time');
    });
  }

  /** By default, a master that has lost its last replica holds replies until it may go on alone. */
  private confirmationMsOf(group: number): number {
    const { cluster } = this;
    const isLastLost =
      this.countOf(group, 'replica', 'stop') > 0 &&
      cluster.membersOf(group, 'replica').every((each) => this.harmed.has(each));
    return isLastLost && hasDefaultQuorum(cluster.layout.groups[group - 1])
      ? cluster.state.settings['down-after-ms']
      : 0;
  }

  private get isControlHarmed(): boolean {
    return this.cluster.configs.some((each) => this.harmed.has(each));
  }

  excuses(proxy: Process, tag: string): boolean {
    const groups = this.groupsOf(tag);
    if (this.harmed.has(proxy) || !groups.every((group) => this.isHealthy(group))) return true;
    // Only the config servers can end a hold, and a proxy needs its lease during a dual write.
    const lacksViews = this.isControlHarmed || this.uninformed.has(proxy);
    if (lacksViews && (groups.length > 1 || this.hasDualWrite || this.countOf(groups[0], 'change', 'stop') > 0))
      return true;
    // A change of sides does not wait for a proxy whose lease has ended. The mirror may have missed its last writes.
    const isLate = this.delaysMs.has(proxy) || groups.some((group) => this.countOf(group, 'delay') > 0);
    if (this.hasChangedSides && isLate) return true;
    // A proxy whose lease has ended closes each waiting client that has ever written to a group that has a new master.
    const hasNewMaster = GROUPS.some((group) => this.countOf(group, 'master', 'change', 'stop') > 0);
    if (this.hasDualWrite && this.delaysMs.has(proxy) && hasNewMaster) return true;
    return this.hasDualWrite && this.harmed.has(this.cluster.external);
  }

  /** A proxy without config servers sends its clients to a sibling once its view has become too old for a master. */
  private mayCloseClients(proxy: Process): boolean {
    const isViewOld =
      this.routes.size > 0 || GROUPS.some((group) => this.countOf(group, 'master', 'change', 'stop') > 0);
    return this.stalledProxies.has(proxy) || (this.uninformed.has(proxy) && isViewOld);
  }

  private isHealthy(group: number): boolean {
    const absences = this.countOf(group, 'replica', 'stop');
    const changes = this.countOf(group, 'change');
    if (this.countOf(group, 'master') > 0) return false;
    // The lease of a group needs all its members, and a change needs the config servers.
    if (this.isControlHarmed && absences + changes > 0) return false;
    if (absences > 0 && this.cluster.layout.groups[group - 1].hasQuorum) return false;
    // The absent replica may be the one that is to take over.
    return absences === 0 || absences + changes === 1 || this.countOf(group, 'change', 'stop') === 0;
  }

  private countOf(group: number, ...kinds: Trouble[]): number {
    return this.troubles.get(group)!.filter((each) => kinds.includes(each)).length;
  }

  private groupsOf(tag: string): number[] {
    return this.routes.get(tag) ?? [this.cluster.ownerOf(tag)];
  }
}
