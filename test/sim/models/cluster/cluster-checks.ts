/**
 * ClusterChecks: checks the promises of failover from outside while the cluster runs.
 *
 * - F1: at any time, at most one master of a group acknowledges writes. After a new master has acknowledged a write, no
 *   former master does. When a server is promoted, no other server has a lease, and no proxy still trusts another one.
 *   Only a master that was wrongly attested while it refused the config servers may still have a lease.
 * - F2: nothing is acknowledged after the end of the lease. The lease counts from the sending of its renewal, in
 *   simulated time.
 * - F3: a healthy master is not replaced, and a group does not change its master twice in quick succession. The epoch
 *   increases with each change of master.
 * - F4, F5: every acknowledged write is accounted for. It still exists, or no healthy server had it when the master
 *   changed. A write that a quorum had is never lost.
 * - F6: the new master has all writes that other healthy servers have.
 * - C2: a request of an operator with a name (ONCE) is applied once.
 * - C5: all config servers agree on every version of the view.
 *
 * Also, a master that comes back with less data must not remove the data of its replicas (engine slotcache).
 */
import type { ConfigState } from '../../../../src/nodes/config';
import type { SimulatedTime } from '../simulated-time';
import { demand, Probes } from '../violation';
import type { ConfigMember } from './config-member';
import type { ClusterSwarm } from './cluster-swarm';
import type { ModelProxy } from './model-proxy';
import type { ModelServer } from './model-server';

/** How long a fault affects a server after its end, for example by a lost connection or a synchronization. */
const AFTEREFFECT_MS = 2000;
const CLOCK_ROUNDING_MS = 0.01;
const DEAD_FOR_MS = 100;
/** Within this time the config servers have asked every server for its replication offset. */
const POLLED_WITHIN_MS = 500;

interface Acknowledger {
  readonly memberId: string;
  readonly epoch: number;
  /** Servers that acknowledged earlier in this epoch and then handed over to another master. */
  readonly formers: readonly string[];
}

export class ClusterChecks {
  servers: readonly ModelServer[] = [];
  proxies: readonly ModelProxy[] = [];
  readonly probes = new Probes();
  /** Processes that were attested as ended while they ran and their firewall rejected the config servers. */
  readonly misjudgedRunIds = new Set<string>();
  private newest: ConfigState | null = null;
  private readonly acknowledgers = new Map<number, Acknowledger>();
  /** By group, the tokens that were acknowledged and not lost in an allowed way, and when they were acknowledged. */
  private readonly tokens = new Map<number, Map<number, number>>();
  /** Tokens that may be lost. Their acknowledgements may still be in transit. */
  private readonly allowedLosses = new Set<number>();
  /** By server or config server, when the effect of its last fault ends. */
  private readonly faultsEndMs = new Map<object, number>();
  private readonly deaths = new Map<ModelServer, number>();
  /** When the lease that a server had at its last death would have ended. */
  private readonly deadLeasesEndMs = new Map<ModelServer, number>();
  /** Until when the firewall of a server rejects the config servers. */
  private readonly rejections = new Map<ModelServer, number>();
  private readonly texts = new Map<number, string>();
  private readonly namedRequests = new Map<string, number>();
  /** By group, the term in which the last change of master started. */
  private readonly begunInTerm = new Map<number, number>();
  /** By group, when and why its master changed last. */
  private readonly changed = new Map<number, { readonly atMs: number; readonly kind: string }>();

  constructor(
    private readonly time: SimulatedTime,
    private readonly swarm: ClusterSwarm,
  ) {}

  /** The newest state that any config server has. */
  get state(): ConfigState | null {
    return this.newest;
  }

  /** Records a fault of a machine or its network that lasts until `untilMs`. */
  noteFault(target: object, untilMs: number): void {
    this.faultsEndMs.set(target, Math.max(this.faultsEndMs.get(target) ?? 0, untilMs));
  }

  /**
   * The process of a server has ended. `tokensTorn` were only in its memory and are lost there.
   *
   * Such tokens may be lost, unless a replica was seen to have them. With stock Redis servers they may always be
   * lost, because their replicas do not guarantee to keep their data.
   */
  died(server: ModelServer, tokensTorn: readonly number[], isPowerLost: boolean): void {
    const { group, engine } = server.plan;
    this.deaths.set(server, this.time.nowMs);
    if (server.link !== null) this.deadLeasesEndMs.set(server, server.link.grantedSentMs + server.link.grantedForMs);
    this.wasMaster.delete(server);
    if (!isPowerLost && engine === 'slotcache') return;
    for (const token of tokensTorn) {
      if (engine === 'slotcache' && this.isReplicated(server, token)) continue;
      this.allowedLosses.add(token);
      this.tokensOf(group).delete(token);
    }
  }

  /** A firewall rejects the config servers, which cannot tell that from the end of the process. */
  noteRejection(server: ModelServer, untilMs: number): void {
    this.noteFault(server, untilMs);
    this.rejections.set(server, untilMs);
  }

  /** Whether no fault has affected the target for `forMs`. */
  isUndisturbed(target: object, forMs = AFTEREFFECT_MS): boolean {
    return (this.faultsEndMs.get(target) ?? -Infinity) + forMs < this.time.nowMs;
  }

  // ── writes ───────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * A server acknowledges a write. For a server with a lease, this moment counts. How late the reply arrives depends
   * on the network.
   */
  acknowledgedByServer(server: ModelServer, token: number): void {
    const { link, id, plan, epoch } = server;
    if (link === null) return;
    const endsMs = link.grantedSentMs + link.grantedForMs;
    demand(
      this.time.nowMs <= endsMs + CLOCK_ROUNDING_MS,
      'F2',
      () => `${id} acknowledges ${token} ${(this.time.nowMs - endsMs).toFixed(1)} ms after the end of its lease`,
    );
    if (!this.isFencedByProxies(server)) this.noteAcknowledged(plan.group, token, id, epoch);
  }

  /** Whether the server may be replaced in spite of its lease, because no proxy forwards its answers any more. */
  private isFencedByProxies({ runId, id, plan }: ModelServer): boolean {
    if (!this.misjudgedRunIds.has(runId)) return false;
    const { state, master } = this.newest!.view.group(plan.group)!;
    const isReplaced = state === 'failing-over' || master!.id !== id;
    return isReplaced && !this.proxies.some((proxy) => proxy.trusts(plan.group, id));
  }

  /**
   * A proxy forwards an acknowledgement. For stock Redis servers, this moment counts, because the lease belongs to
   * the proxies.
   */
  acknowledgedByProxy(
    group: number,
    token: number,
    memberId: string,
    epoch: number,
    { link, state }: ModelProxy,
  ): void {
    const endsMs = link.grantedSentMs + link.grantedForMs;
    demand(
      this.time.nowMs <= endsMs + CLOCK_ROUNDING_MS,
      'F2',
      () => `a proxy forwards the acknowledgement of ${token} after the end of its lease`,
    );
    const { plan, runId } = this.serverOf(memberId);
    if (plan.engine === 'redis') {
      // A stock master serves as soon as it has restarted. The config servers may then prefer a replica's older data.
      if (runId !== '' && runId !== this.newest!.members.get(memberId)!.runId) this.allowedLosses.add(token);
      return this.noteAcknowledged(group, token, memberId, epoch);
    }
    const known = state!.view.group(group)!;
    const isFit = known.epoch <= epoch || known.state === 'switching';
    demand(
      isFit,
      'F1',
      () => `a proxy in epoch ${known.epoch} forwards the acknowledgement of ${token} from epoch ${epoch}`,
    );
  }

  private noteAcknowledged(group: number, token: number, memberId: string, epoch: number): void {
    const last = this.acknowledgers.get(group);
    const { engine } = this.serverOf(memberId).plan;
    // The former master may still serve at the beginning of an epoch, as long as no other server does.
    const isNext = engine === 'slotcache' && epoch === last?.epoch && !last.formers.includes(memberId);
    const isFit = last === undefined || epoch > last.epoch || memberId === last.memberId || isNext;
    demand(
      isFit,
      'F1',
      () => `${memberId} acknowledges in epoch ${epoch} after ${last!.memberId} did in epoch ${last!.epoch}`,
    );
    const isSame = last !== undefined && last.epoch >= epoch;
    const formers = isSame ? last.formers : [];
    this.acknowledgers.set(group, {
      memberId,
      epoch: Math.max(epoch, last?.epoch ?? 0),
      formers: isSame && last.memberId !== memberId ? [...formers, last.memberId] : formers,
    });
    if (!this.allowedLosses.has(token)) this.tokensOf(group).set(token, this.time.nowMs);
  }

  // ── roles ────────────────────────────────────────────────────────────────────────────────────────────────────

  /** A replica becomes a master because of a command. */
  promoted(server: ModelServer): void {
    const { group, engine } = server.plan;
    const present = this.newest?.view.group(group);
    // The command can be in transit until the change of master is over and another server is the master. The server
    // then gets a new command to follow that master. Meanwhile no proxy sends it requests, and a slotcache server has
    // no lease.
    if (present?.state === 'serving' && present.master!.id !== server.id) return;
    for (const other of this.servers) {
      if (other.plan.group !== group || other === server) continue;
      if (engine === 'slotcache') {
        const isLive = other.runId !== '' && other.isMaster && other.link?.hasLease === true && !other.areWritesPaused;
        const isFenced = !isLive || this.isFencedByProxies(other);
        demand(isFenced, 'F1', () => `${server.id} is promoted while ${other.id} holds a lease`);
        if (isLive) this.probes.saw('short fence after a wrong attestation');
        const isEarly = this.time.nowMs < (this.deadLeasesEndMs.get(other) ?? 0);
        if (isEarly && this.newest?.failovers.get(group)?.kind === 'automatic') this.probes.saw('short fence');
      } else {
        const trusting = this.proxies.find((proxy) => proxy.runId !== '' && proxy.trusts(group, other.id));
        demand(trusting === undefined, 'F1', () => `${server.id} is promoted while a proxy trusts ${other.id}`);
      }
    }
    this.checkLostWrites(server);
  }

  /** A full synchronization replaces the data of a replica. */
  resynchronized(server: ModelServer, tokens: readonly number[]): void {
    const { group, engine } = server.plan;
    const isFormerMaster = this.formerMasters.has(server);
    if (
      isFormerMaster &&
      server.data.tokens.length > 0 &&
      server.data.tokens.at(-1) !== tokens[server.data.tokens.length - 1]
    )
      this.probes.saw('former master came back with more');
    const isInnocent = engine === 'slotcache' && this.isUndisturbed(server, 5000) && !this.wasMaster.has(server);
    if (!isInnocent) return;
    const left = new Set(tokens);
    const known = this.tokensOf(group);
    const lost = server.data.tokens.find((token) => known.has(token) && !left.has(token));
    demand(
      lost === undefined,
      'F4',
      () => `${server.id} loses the acknowledged write ${lost} in a full synchronization`,
    );
  }

  /** Servers that have been masters since their last start. */
  readonly wasMaster = new Set<ModelServer>();

  private readonly formerMasters = new Set<ModelServer>();

  // ── decisions ────────────────────────────────────────────────────────────────────────────────────────────────

  /** A config server has applied a new state. `bootedAtMs`: when a config server was last started. */
  stateChanged({ plane }: ConfigMember, bootedAtMs: number, configs: readonly ConfigMember[]): void {
    const { state } = plane!;
    const { view } = state;
    const known = this.texts.get(view.version);
    const text = JSON.stringify(view);
    demand(known === undefined || known === text, 'C5', () => `two different views have version ${view.version}`);
    this.texts.set(view.version, text);
    const before = this.newest;
    if (before !== null && view.version <= before.view.version) return;
    this.newest = state;
    if (before === null) return;
    this.checkGroups(before, state);
    this.checkNamedRequests(before, state);
    this.countRareEvents(before, state, plane!.raft.term);
    for (const change of state.failovers.values()) {
      if (before.failovers.get(change.group)?.epoch === change.epoch) continue;
      this.probes.saw(`${change.kind} change`);
      // A config server that is being added has no say yet.
      const voters = configs.filter(({ id }) => plane!.voters.includes(id));
      if (change.kind === 'automatic') this.checkCause(change.group, change.formerMaster, state, bootedAtMs, voters);
    }
  }

  /** At the end, the masters must have all tokens that were acknowledged and not lost in an allowed way. */
  checkTokens(): void {
    for (const { id, master } of this.newest!.view.groups) {
      const server = this.serverOf(master!.id);
      const has = new Set(server.data.tokens);
      const missing = [...this.tokensOf(id).keys()].find((token) => !has.has(token));
      demand(
        missing === undefined,
        'F4',
        () => `the acknowledged write ${missing} of group ${id} is missing on ${server.id}`,
      );
    }
  }

  serverOf(memberId: string): ModelServer {
    return this.servers.find(({ id }) => id === memberId)!;
  }

  private checkGroups(before: ConfigState, state: ConfigState): void {
    for (const group of state.view.groups) {
      const former = before.view.group(group.id)!;
      demand(group.epoch >= former.epoch, 'F3', () => `the epoch of group ${group.id} decreases`);
      const master = this.serverOf(group.master!.id);
      if (group.master!.id !== former.master!.id) {
        demand(
          group.epoch > former.epoch || former.state !== 'serving',
          'F3',
          () => `group ${group.id} changes its master without a new epoch`,
        );
        this.formerMasters.add(this.serverOf(former.master!.id));
        const kind = state.reports.filter((report) => report.group === group.id).at(-1)?.kind ?? '';
        this.changed.set(group.id, { atMs: this.time.nowMs, kind });
        this.checkPromoted(master);
        this.checkLostWrites(master);
      }
      const [runBefore, run] = [before, state].map(({ members }) => members.get(master.id)?.runId);
      // A restarted master may continue with the data that it still has, if no other server has more.
      const isAccepted = group.master!.id === former.master!.id && run === master.runId;
      if (runBefore !== run) this.checkLostWrites(master, isAccepted && master.plan.engine === 'slotcache');
    }
  }

  /** The state names this server as the master, so it must already act as one. */
  private checkPromoted(server: ModelServer): void {
    // A stock server can receive an old command that was still in transit. It will get a new one.
    if (!this.isUndisturbed(server, 500) || server.plan.engine === 'redis') return;
    demand(server.isMaster, 'F3', () => `${server.id} is the master in the state, but acts as a replica`);
  }

  /**
   * Counts rare situations that a long run must contain. `term` is the term of the first config server with this
   * state.
   */
  private countRareEvents(before: ConfigState, state: ConfigState, term: number): void {
    for (const group of before.failovers.keys()) {
      if (state.failovers.has(group)) continue;
      if (this.begunInTerm.get(group) !== term) this.probes.saw('change of master ended by another leader');
    }
    for (const group of state.failovers.keys()) if (!before.failovers.has(group)) this.begunInTerm.set(group, term);
    const [had, has] = [before, state].map(({ configs }) => configs.map(({ id }) => id));
    this.probes.saw('config server joins', has.filter((id) => !had.includes(id)).length);
    this.probes.saw('config server leaves', had.filter((id) => !has.includes(id)).length);
    if (had.join() !== has.join() && state.failovers.size > 0)
      this.probes.saw('config servers changed during a change of master');
  }

  /** A request of an operator with a name (ONCE) is applied once. */
  private checkNamedRequests(before: ConfigState, state: ConfigState): void {
    for (const { version, text } of state.events) {
      if (version <= before.view.version || !text.toLowerCase().includes('switch-timeout-ms')) continue;
      const first = this.namedRequests.get(text);
      demand(
        first === undefined || first === version,
        'C2',
        () => `"${text}" is applied twice, in versions ${first} and ${version}`,
      );
      this.namedRequests.set(text, version);
    }
  }

  /** A master is replaced only for a reason. */
  private checkCause(
    group: number,
    formerMaster: string,
    state: ConfigState,
    bootedAtMs: number,
    configs: readonly ConfigMember[],
  ): void {
    const { nowMs } = this.time;
    const server = this.serverOf(formerMaster);
    const graceMs = 3 * this.swarm.downAfterMs + AFTEREFFECT_MS;
    // If most config servers were disconnected a short time ago, they cannot tell which servers are down.
    const blind = configs.filter((config) => !this.isUndisturbed(config, graceMs)).length;
    // A process with an unknown run ID is a new one and may lack data.
    const isOther = state.members.get(formerMaster)?.runId !== server.runId;
    const isSound = this.isUndisturbed(server, graceMs) && blind * 2 < configs.length;
    demand(!isSound || isOther, 'F3', () => `group ${group} replaces its healthy master ${formerMaster}`);
    const last = this.changed.get(group);
    const goneMs = Math.max(this.deaths.get(server) ?? -Infinity, this.rejections.get(server) ?? -Infinity);
    const isGone = last === undefined || goneMs >= last.atMs - AFTEREFFECT_MS;
    // A config server that started after the last change does not know that it should wait.
    if (isGone || isOther || bootedAtMs >= last.atMs) return;
    const sinceMs = nowMs - last.atMs;
    // The interval protects a master that is slow, and not one that has answered no config server.
    const isSlow = state.failovers.get(group)!.detectedAfterMs < this.swarm.downAfterMs / 2;
    const intervalMs = last.kind === 'automatic' && isSlow ? state.settings['failover-interval-ms'] : 0;
    const patienceMs = 0.9 * Math.max(intervalMs, 2 * this.swarm.downAfterMs);
    demand(sinceMs >= patienceMs, 'F3', () => `group ${group} changes its master again after ${sinceMs.toFixed(0)} ms`);
  }

  /**
   * A server continues as master with the data that it has. Checks that the writes lost by this were allowed to be
   * lost.
   */
  private checkLostWrites(server: ModelServer, isRestarted = false): void {
    const { group, replicasToAck } = server.plan;
    const known = this.tokensOf(group);
    const has = new Set(server.data.tokens);
    const lost = [...known.keys()].filter((token) => !has.has(token));
    for (const token of lost) known.delete(token);
    if (lost.length === 0) return;
    this.probes.saw('writes lost', lost.length);
    // A server that died after it was chosen may have lost data that it had at that moment.
    const hasDied = this.time.nowMs - (this.deaths.get(server) ?? -Infinity) < POLLED_WITHIN_MS;
    if (hasDied && !isRestarted) return;
    const others = this.servers.filter((one) => one.plan.group === group && one !== server);
    const former = this.newest?.view.group(group)?.master?.id;
    const missing = others.filter((one) => one.id !== former && !this.isUndisturbed(one, 5000)).length;
    const isSafe =
      replicasToAck > 0 && missing < replicasToAck && this.isUndisturbed(server, 5000) && !this.wasMaster.has(server);
    demand(!isSafe, 'F5', () => `${server.id} lacks ${lost[0]}, which ${replicasToAck} replicas had`);
    if (!isRestarted && !others.some((one) => this.isLongDead(one))) return;
    for (const other of this.healthyReplicasOf(server)) {
      const better = lost.find((token) => other.data.tokens.includes(token));
      demand(
        better === undefined,
        'F6',
        () => `${server.id} is chosen as master, but lacks ${better}, which ${other.id} has`,
      );
    }
  }

  /** Whether the server has been dead for so long that none of its messages are still in transit. */
  private isLongDead(server: ModelServer): boolean {
    return !server.machine.isUp && this.time.nowMs - (this.deaths.get(server) ?? this.time.nowMs) > DEAD_FOR_MS;
  }

  /** Whether a healthy replica has this token, and has had it long enough for the config servers to see it. */
  private isReplicated(server: ModelServer, token: number): boolean {
    const atMs = this.tokensOf(server.plan.group).get(token) ?? Infinity;
    return (
      this.time.nowMs - atMs > POLLED_WITHIN_MS &&
      this.healthyReplicasOf(server).some(({ data: { tokens } }) => tokens.includes(token))
    );
  }

  /** The other members of the group that have been healthy for long and were only replicas since their start. */
  private healthyReplicasOf(server: ModelServer): ModelServer[] {
    return this.servers.filter(
      (one) =>
        one.plan.group === server.plan.group &&
        one !== server &&
        one.machine.isWell &&
        this.isUndisturbed(one, 5000) &&
        !this.wasMaster.has(one),
    );
  }

  private tokensOf(group: number): Map<number, number> {
    let tokens = this.tokens.get(group);
    if (tokens === undefined) this.tokens.set(group, (tokens = new Map()));
    return tokens;
  }
}
