/**
 * Confirmers: the master's part of `write-quorum auto`. It decides whose acknowledgement confirms a write.
 *
 * The *confirmers* are the replicas that keep up, named by the run ids of their processes. One of them is enough for a
 * write, so the loss of another costs no pause. Without any, the master is *alone*, and waits for nobody. The config
 * servers record the confirmers with a *floor*, and a failover relies on this (failover/succession.ts):
 *
 *     Each acknowledged write is below the recorded floor, or one of the recorded confirmers has it, or none is recorded.
 *
 * The master asks for each change itself. Until the answer, it cannot know which record a failover would find, so a
 * write must satisfy all of them, as in the joint consensus of Raft. A write that every replica of the group has is safe
 * under any record. That keeps a whole group serving while the config servers are down.
 *
 * Waking a replica costs more than all other work on a write. So only the *first* confirmer, which has last been the
 * quickest, gets each turn at once. The others get batches, and one of them takes its place by acknowledging more
 * several times in a row.
 */
import { AwakeClock, isFailpointOn } from '../../../base';
import type { ReplicaFeed } from '../../../parts/replication';
import { PROMOTED_ALONE, type ServerLeaseAnswer } from '../../../parts/views';
import type { DataNode } from '../data-node';
import type { Quorum } from '../replication/write-quorum';
import type { ControlPlaneClient } from './control-plane-client';
import { ReplicaLag } from './replica-lag';

/** How long a new master waits for the replicas of its predecessor to connect. */
const CONNECT_MS_MAX = 500;
/** A failover must wait for each confirmer, so one that lags for so long is dropped if another does better. */
const LAG_MS_MAX = 1500;
/** Equally quick replicas would otherwise change places all the time, and each find its processor's caches cold. */
const LEADS_TO_BE_FIRST = 6;
const TICK_GAP_MS_MAX = 250;
const ASK_AGAIN_MS = 100;
/** The config servers answer sooner, at least with an error. */
const ANSWER_MS_MAX = 2000;

/** A record that the state has, or may have by now. `runIds` is null for no record. */
interface Entry {
  readonly number: number;
  readonly runIds: readonly string[] | null;
  readonly stream: string;
}

const NO_RECORD: Entry = { number: 0, runIds: null, stream: '' };
const ALONE: Entry = { number: PROMOTED_ALONE, runIds: [], stream: '' };

export class Confirmers {
  /** The first entry is the last one that is known to be recorded. The others were requested since. */
  private entries = [NO_RECORD];
  private lastNumber = PROMOTED_ALONE;
  /** The replicas that could be promoted; null unless this is a master in a group whose daemons all know `auto`. */
  private candidates: NonNullable<ServerLeaseAnswer['candidates']> | null = null;
  private readonly lags = new Map<string, ReplicaLag>();
  private first: ReplicaFeed | null = null;
  private connectUntilMs = -Infinity;
  private askAtMs = -Infinity;
  private readonly clock: AwakeClock;

  constructor(
    private readonly node: Pick<
      DataNode,
      'areWritesPaused' | 'journal' | 'quorum' | 'replication' | 'runId' | 'settings' | 'world'
    >,
    private readonly plane: ControlPlaneClient,
  ) {
    this.clock = new AwakeClock(node.world.clock, TICK_GAP_MS_MAX);
  }

  /** What a write must wait for. */
  get quorum(): Quorum {
    const entries = isFailpointOn('alone-before-recorded') ? this.entries.slice(-1) : this.entries;
    return this.isOn && entries.some(({ runIds }) => runIds?.length !== 0) ? this : 0;
  }

  /** The number of recorded confirmers; −1 if `auto` is not in force. */
  get count(): number {
    return this.isOn ? (this.entries[0].runIds?.length ?? 0) : -1;
  }

  private get isOn(): boolean {
    const { candidates, node, plane } = this;
    if (candidates === null || node.settings.values['write-quorum'] !== 'auto') return false;
    return candidates.length > 0 || plane.replicaCount > 0;
  }

  // ── acknowledgements ─────────────────────────────────────────────────────────────────────────────────────────

  /** The offset up to which no failover can lose a write. */
  get confirmedOffset(): number {
    const { entries } = this;
    const { all } = this.node.replication.feeds;
    let least = Infinity;
    for (let i = 0; i < entries.length; i++) {
      const { runIds } = entries[i];
      let highest = runIds?.length === 0 ? Infinity : 0;
      for (let k = 0; k < all.length; k++)
        if (all[k].ackedOffset > highest && runIds?.includes(all[k].runId) === true) highest = all[k].ackedOffset;
      least = Math.min(least, highest);
    }
    return entries.length === 1 && this.first !== null ? least : Math.max(least, this.offsetOfAll());
  }

  private offsetOfAll(): number {
    const { group, identity, newestView, viewVersion } = this.plane;
    const { all } = this.node.replication.feeds;
    const replicas = newestView?.group(group)?.members.filter(({ node }) => node !== identity.node) ?? [];
    const offsets = replicas.map(({ node }) => all.findLast((feed) => feed.nodeId === node)?.ackedOffset ?? 0);
    return offsets.length === 0 || newestView!.version < viewVersion ? 0 : Math.min(...offsets);
  }

  /** Must be called when a replica has acknowledged, before that releases any reply. */
  acknowledged(feed: ReplicaFeed): void {
    const lag = feed === this.first ? undefined : this.lags.get(feed.runId);
    if (lag === undefined) return;
    if (this.entries.at(-1)!.runIds?.includes(feed.runId) !== true) return this.review();
    lag.leads = feed.takesBatches && feed.ackedOffset > this.first!.ackedOffset ? lag.leads + 1 : 0;
    if (lag.leads < LEADS_TO_BE_FIRST) return;
    lag.leads = 0;
    this.putFirst(feed);
  }

  /** A replica that a failover would prefer takes no batches either, so that it has as much as the first. */
  private putFirst(wanted: ReplicaFeed | null): void {
    const { all } = this.node.replication.feeds;
    const { runIds } = this.entries[0];
    const isSettled = this.isOn && this.entries.length === 1;
    const linked = all.filter(({ runId, state }) => isSettled && state === 'online' && runIds?.includes(runId));
    const rankOf = (feed: ReplicaFeed): number =>
      this.candidates!.find(({ runId }) => runId === feed.runId)?.rank ?? Infinity;
    const first = (this.first = linked.find((feed) => feed === wanted) ?? linked.at(0) ?? null);
    for (const feed of all)
      feed.takesBatches = first !== null && feed !== first && feed.runId !== '' && rankOf(feed) >= rankOf(first);
  }

  // ── the record ───────────────────────────────────────────────────────────────────────────────────────────────

  /** Must be called with each duty to serve, before its lease counts. */
  follow({ candidates, confirmersNumber = 0 }: ServerLeaseAnswer): void {
    if (this.candidates === null) this.connectUntilMs = this.clock.nowMs() + CONNECT_MS_MAX;
    this.candidates = candidates ?? null;
    if (confirmersNumber === PROMOTED_ALONE && this.entries.at(-1) === NO_RECORD) this.record(ALONE);
    // A recovery of the config servers has lost the record, or a request has arrived after it was taken back.
    const { number, runIds } = this.entries[0];
    const isChanged = this.entries.length === 1 && confirmersNumber !== (runIds === null ? 0 : number);
    if (isChanged) this.entries = [NO_RECORD, ALONE];
    this.apply();
    this.review();
  }

  /** This node is no longer the master. The state drops its record with that role. */
  forget(): void {
    this.candidates = null;
    this.entries = [NO_RECORD];
    this.lags.clear();
    this.askAtMs = -Infinity;
    this.putFirst(null);
  }

  /** Must be called ten times a second. */
  tick(): void {
    const { feeds } = this.node.replication;
    const nowMs = this.clock.nowMs();
    this.review();
    const lagging = [...this.lags.values()].filter((lag) => lag.probe(feeds.changedOffset, nowMs));
    if (lagging.length > 0 && !this.node.areWritesPaused) feeds.requestAcknowledgements();
  }

  /** Asks for another record if that is due. Must also be called when a replica connects or disconnects. */
  review(): void {
    const { entries, node, plane } = this;
    const nowMs = this.clock.nowMs();
    const runIds = this.isOn ? this.wanted(nowMs) : null;
    if (runIds === null) this.lags.clear();
    this.putFirst(this.first);
    // A floor in a stream that no replica has followed could not be compared with their offsets.
    const stream = runIds?.length ? node.replication.history.id : '';
    const isSame = (entry: Entry): boolean => entry.stream === stream && entry.runIds?.join() === runIds?.join();
    if (entries.length === 1 && isSame(entries[0])) return;
    if (nowMs < this.askAtMs || plane.duty !== 'serve' || plane.configServer === null || node.replication.isReplica)
      return;
    const entry = { number: ++this.lastNumber, runIds, stream };
    this.entries = [entries[0], ...entries.slice(1).filter((each) => !isSame(each)), entry];
    this.askAtMs = nowMs + ANSWER_MS_MAX;
    this.apply();
    this.ask(entry);
  }

  /** All writes that are confirmed from now on satisfy the entry, so the floor has to cover only the earlier ones. */
  private ask(entry: Entry): void {
    const { node, plane } = this;
    const floor = Math.min(node.quorum?.confirmedOffset ?? Infinity, node.journal.offset);
    const record = entry.runIds === null ? [] : [node.replication.history.id, floor, ...entry.runIds];
    plane.ask(['GROUP', 'CONFIRMERS', plane.group, plane.epoch, node.runId, entry.number, ...record], (reply) => {
      if (this.entries.at(-1) !== entry) return;
      this.askAtMs = reply instanceof Error ? this.clock.nowMs() + ASK_AGAIN_MS : -Infinity;
      if (reply instanceof Error) return;
      this.record(entry);
      this.apply();
      this.review();
    });
  }

  private apply(): void {
    this.putFirst(this.first);
    this.node.replication.quorumChanged();
  }

  private record(entry: Entry): void {
    const { log } = this.node.world;
    const { runIds } = entry;
    this.entries = [entry];
    if (runIds === null) return;
    if (runIds.length === 0) log('warning', 'No replica is in sync: this master acknowledges writes alone');
    else log('notice', `Writes wait for one of the replicas that are in sync, which are ${runIds.length}`);
  }

  /** The run ids of the replicas that should be confirmers now. */
  private wanted(nowMs: number): string[] {
    const { feeds } = this.node.replication;
    const present = this.entries.at(-1)!.runIds;
    const downAfterMs = this.plane.newestView?.settings['down-after-ms'] ?? Infinity;
    const patienceMs = Math.min(downAfterMs, this.node.settings.values['write-quorum-timeout']);
    for (const runId of this.lags.keys())
      if (!this.candidates!.some((each) => each.runId === runId)) this.lags.delete(runId);
    const replicas = this.candidates!.map(({ isInSync, runId }) => {
      const feed = feeds.all.findLast((each) => each.runId === runId && each.state === 'online');
      const known = this.lags.get(runId);
      const isPresent = present?.includes(runId) ?? isInSync;
      const mayConnect = known === undefined && feeds.isMasterStream && nowMs < this.connectUntilMs;
      if (feed === undefined) return { runId, lagMs: isPresent && mayConnect ? 0 : Infinity };
      const lag = known !== undefined && known.feed === feed ? known : new ReplicaLag(feed, feeds.changedOffset, nowMs);
      this.lags.set(runId, lag);
      return { runId, lagMs: isPresent || lag.keepsUp(nowMs) ? lag.ms(nowMs) : Infinity };
    });
    const within = (limitMs: number): string[] =>
      replicas.flatMap(({ lagMs, runId }) => (lagMs < limitMs ? runId : []));
    const quick = within(Math.min(LAG_MS_MAX, patienceMs));
    return quick.length > 0 ? quick : within(patienceMs);
  }
}
