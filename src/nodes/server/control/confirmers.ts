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
 * This class only keeps the record in step with the config servers. The rules are in failover/confirmation.ts.
 */
import { assert, AwakeClock, isFailpointOn } from '../../../base';
import { confirmedByRecords, wantedConfirmers } from '../../../failover';
import type { ReplicaFeed } from '../../../parts/replication';
import { PROMOTED_ALONE, type ServerLeaseAnswer } from '../../../parts/views';
import type { DataNode } from '../data-node';
import type { Quorum } from '../replication/write-quorum';
import type { ControlPlaneClient } from './control-plane-client';
import { FirstConfirmer } from './first-confirmer';
import { KEEP_UP_MS, ReplicaLag } from './replica-lag';

/** How long a new master waits for the replicas of its predecessor to connect. */
const CONNECT_MS_MAX = 500;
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
  private readonly first = new FirstConfirmer();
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
    const { entries, first, node } = this;
    const offset = confirmedByRecords(entries, node.replication.feeds.all);
    return entries.length === 1 && first.feed !== null ? offset : Math.max(offset, this.offsetOfAll());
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
    const lag = feed === this.first.feed ? undefined : this.lags.get(feed.runId);
    if (lag === undefined) return;
    const isConfirmer = this.entries.at(-1)!.runIds?.includes(feed.runId) === true;
    if (isConfirmer && this.first.isOvertakenBy(feed, lag)) this.putFirst(feed);
    else if (!isConfirmer && !lag.isPassedOver) this.review();
  }

  private putFirst(wanted: ReplicaFeed | null): void {
    const { candidates, entries, first, node } = this;
    const confirmers = this.isOn && entries.length === 1 ? entries[0].runIds : null;
    first.choose(wanted, node.replication.feeds.all, confirmers ?? [], candidates ?? []);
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
    this.putFirst(this.first.feed);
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
    this.putFirst(this.first.feed);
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
    const replicas = this.candidates!.map(({ isInOtherZone, isInSync, runId }) => {
      const feed = feeds.all.findLast((each) => each.runId === runId && each.state === 'online');
      const known = this.lags.get(runId);
      const isPresent = present?.includes(runId) ?? isInSync;
      const mayConnect = known === undefined && feeds.isMasterStream && nowMs < this.connectUntilMs;
      if (feed === undefined) return { runId, isInOtherZone, lagMs: isPresent && mayConnect ? 0 : Infinity };
      const lag = known !== undefined && known.feed === feed ? known : new ReplicaLag(feed, feeds.changedOffset, nowMs);
      this.lags.set(runId, lag);
      return {
        runId,
        isInOtherZone,
        lagMs: isPresent || lag.isPassedOver || lag.keepsUp(nowMs) ? lag.ms(nowMs) : Infinity,
      };
    });
    const runIds = wantedConfirmers(replicas, patienceMs);
    for (const { lagMs, runId } of replicas) {
      const lag = this.lags.get(runId);
      if (lag !== undefined) lag.isPassedOver = lagMs <= KEEP_UP_MS && !runIds.includes(runId);
    }
    return runIds;
  }

  checkInvariants(): void {
    const { entries, first, lastNumber } = this;
    const numbers = entries.map(({ number }) => number);
    assert(numbers.length > 0 && numbers.at(-1)! <= lastNumber, 'a record is known, and each request has a new number');
    assert(
      numbers.every((number, i) => i === 0 || number > numbers[i - 1]),
      'the requests are in their order',
    );
    if (first.feed === null) return;
    assert(entries.length === 1, 'while the record changes, all replicas get each turn');
    assert(entries[0].runIds!.includes(first.feed.runId), 'the first replica is a recorded confirmer');
    assert(!first.feed.takesBatches, 'the first confirmer gets each turn at once');
  }
}
