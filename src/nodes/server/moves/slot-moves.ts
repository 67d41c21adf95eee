/**
 * SlotMoves: the part of a managed data node in moving slots. docs/internals/control-plane.md has the steps.
 *
 * The node acts by its view alone: it exports or imports the attempts that name its run id, hides what is arriving or
 * has left, and removes its leftovers. So a new master, a restarted process and a new leader all find what to do. The
 * leader only asks how far it is, and says when to seal.
 */
import { isFailpointOn, type Clock } from '../../../base';
import { ClusterView, NEW_CLUSTER_RULES, SlotRules, type SlotMove } from '../../../slots';
import type { LeftoversReport } from '../../../parts/views';
import type { DataNode } from '../data-node';
import { ClusterClients } from '../cluster-clients/cluster-clients';
import { shareUsers } from '../control/rights';
import { Exporter } from './exporter';
import { GateKeeper } from './gate-keeper';
import { Importer } from './importer';
import { LeftoverRemoval } from './leftovers';
import { LoadMeter, Pacer, type PacedJob } from './pacer';
import { Relay } from './relay';
import { ScriptKeys } from './script-keys';
import { StockSweep } from './stock-server';
import type { StockTargetHost, Survey } from './stock-target';
import { Strays } from './strays';

const SLOW_TICK_MS = 250;
/** While this node exports or imports. */
const FAST_TICK_MS = 4;
const NO_GROUP = -1;

export class SlotMoves implements StockTargetHost {
  view = ClusterView.empty;
  /** The slot rules of the view. Before the first, those that new clusters have, so that no key must be moved for them. */
  rules = new SlotRules(NEW_CLUSTER_RULES);
  group = NO_GROUP;
  /** The config servers have told this node of a newer view than it has. */
  isBehind = false;
  /** This node has become a master by a view that it lacks, so it cannot tell which of its keys are leftovers. */
  awaitsView = false;
  exporter: Exporter | null = null;
  importer: Importer | null = null;
  readonly clock: Clock;
  readonly meter: LoadMeter;
  readonly pacer: Pacer;
  readonly leftovers: LeftoverRemoval;
  readonly strays: Strays;
  readonly scriptKeys: ScriptKeys;
  readonly surveys = new Map<number, Survey>();
  /** INFO shows these totals since the start. */
  readonly totals = { keysOut: 0, keysIn: 0, failed: 0 };

  private readonly keeper: GateKeeper;
  /** Everything that `follow` has last acted on. */
  private followed: readonly unknown[] = [];
  private wasServing = false;
  private readonly relay: Relay;
  /** The key is the id of a group. */
  private readonly stockSweeps = new Map<number, StockSweep>();
  private confirmations: { readonly sinceMs: number; readonly done: () => void }[] = [];
  private cancelSlowTick: (() => void) | null = null;
  private cancelFastTick: (() => void) | null = null;
  private readonly reindexing: PacedJob = { isUrgent: false, run: (isTimeUp) => this.reindex(isTimeUp) };
  private readonly runFollow = (): void => this.follow();
  private readonly runSlowTick = (): void => this.slowTick();
  private readonly runFastTick = (): void => this.fastTick();

  constructor(private readonly node: DataNode) {
    this.clock = node.clock;
    this.meter = new LoadMeter(node.keyspace);
    this.pacer = new Pacer(node, this.meter, () => this.jobs);
    this.keeper = new GateKeeper(node, this);
    this.leftovers = new LeftoverRemoval(node, this);
    this.strays = new Strays(node, this);
    this.scriptKeys = new ScriptKeys(node);
    this.relay = new Relay(node);
    node.settings.onChange('client-password', () => {
      if (node.clusterClients !== null || node.directPort !== null)
        shareUsers(node, node.clusterClients?.view ?? this.view);
    });
    node.keyspace.slots.adopt(this.rules, () => false);
  }

  /** Must be called before data are loaded, so that they go into the tables of the rules in the stored view. */
  expectRulesOf(view: ClusterView | null): void {
    if (view !== null) this.node.keyspace.slots.adopt(view.rules, () => false);
    this.reviewClusterClients(view ?? ClusterView.empty, this.node.controlPlane!.identity.group);
  }

  start(): void {
    const { tasks, world } = this.node;
    this.cancelSlowTick = world.timers.every(SLOW_TICK_MS, () => tasks.outsideScripts(this.runSlowTick));
    this.node.directPort?.doubtView();
    this.review();
  }

  stop(): void {
    this.cancelSlowTick?.();
    this.cancelSlowTick = null;
    this.cancelFastTick?.();
    this.node.clusterClients?.stop();
    this.node.directPort?.stop();
    for (const each of [this.exporter, this.importer, this.strays, ...this.stockSweeps.values()]) each?.stop();
    this.exporter = this.importer = null;
  }

  /** Must be called when the view, the group, the role or the newest known version may have changed. */
  review(): void {
    this.node.tasks.outsideScripts(this.runFollow);
  }

  /** Must be called when a hold has been sealed. */
  updateGate(): void {
    this.keeper.update();
  }

  /** A renewal that was sent at this time has shown that there is no newer view. */
  viewConfirmed(sentMs: number): void {
    if (this.confirmations.length === 0) return;
    const due = this.confirmations.filter(({ sinceMs }) => sinceMs <= sentMs);
    this.confirmations = this.confirmations.filter((each) => !due.includes(each));
    for (const { done } of due) done();
  }

  confirmView(done: () => void): void {
    this.confirmations.push({ sinceMs: this.clock.monotonicMs(), done });
    this.node.controlPlane!.renewNow();
  }

  get hasKeys(): boolean {
    return this.node.keyspace.usedDatabases().some(({ size }) => size > 0);
  }

  isHoldOver({ hold: present }: SlotMove, hold: number): boolean {
    return this.view.version >= hold && present !== hold;
  }

  countKeys(slots: readonly number[]): number {
    const { keyspace } = this.node;
    let count = 0;
    for (const database of keyspace.usedDatabases()) count += keyspace.placement.countKeys(database, slots);
    return count;
  }

  /** For a group of stock servers, this begins the removal. @param runId that of its master; '' if it is unknown */
  reportLeftovers(groupId: number, runId: string): LeftoversReport {
    const { node, stockSweeps, view } = this;
    const group = view.group(groupId);
    if (groupId === this.group) return this.leftovers.report();
    if (group?.engine !== 'redis' || view.leftoversOf(groupId).length === 0)
      return { cleared: '', keys: -1, problem: '' };
    if (stockSweeps.get(groupId)?.isOver !== false)
      stockSweeps.set(groupId, new StockSweep(node, this, view, group, runId));
    return stockSweeps.get(groupId)!.report;
  }

  private get jobs(): PacedJob[] {
    const { exporter, importer, leftovers, node, reindexing, rules } = this;
    if (this.cancelSlowTick === null) return [];
    const jobs = [
      exporter,
      importer,
      leftovers.hasWork && leftovers,
      !node.keyspace.slots.follows(rules) && reindexing,
    ];
    return jobs.filter((job) => job !== null && job !== false);
  }

  private follow(): void {
    const { node, stockSweeps } = this;
    const { duty, group: toldGroup, identity, lastView, newestView, viewVersion } = node.controlPlane!;
    if (this.cancelSlowTick === null) return;
    // A view from before a restart is good enough to refuse and hide, but it counts as behind, so nothing is removed.
    const view = lastView ?? ClusterView.empty;
    // The config servers tell a restarted node its group only when they have found the new process.
    const group = toldGroup === NO_GROUP && isMemberIn(view, identity) ? identity.group : toldGroup;
    const { sweepMark } = node.persistence;
    this.view = view;
    this.rules = lastView?.rules ?? this.rules;
    // Without keys this takes no time, and the first mark of the data must not wait for it.
    if (!node.keyspace.slots.follows(this.rules) && !this.hasKeys) this.reindex(() => false);
    this.group = group;
    this.isBehind = viewVersion > view.version || lastView !== newestView;
    this.awaitsView = duty === 'serve' && this.isBehind && sweepMark !== null && (this.awaitsView || !this.wasServing);
    this.wasServing = duty === 'serve';
    this.reviewClusterClients(view, group);
    node.directPort?.review(view, group);
    const inputs = [
      view,
      group,
      duty,
      this.isBehind,
      sweepMark,
      node.isReplica,
      node.keyspace.slots.follows(this.rules),
    ];
    if (inputs.some((input, i) => input !== this.followed[i])) {
      this.followed = inputs;
      for (const [id, sweep] of stockSweeps) if (!sweep.fits(view) && stockSweeps.delete(id)) sweep.stop();
      this.followView(view);
    }
    this.leftovers.tendMark();
    if (this.leftovers.hasWork) this.pacer.wake();
  }

  private reviewClusterClients(view: ClusterView, group: number): void {
    const { node } = this;
    const { hasClusterClients } = view.rules;
    // New config servers send a view without groups before they have recovered the cluster.
    if (hasClusterClients || (node.settings.values['cluster-clients'] && view.group(group) === null)) {
      node.clusterClients ??= new ClusterClients(node);
      node.clusterClients.review(hasClusterClients ? view : ClusterView.empty, group);
    } else if (node.clusterClients !== null) {
      node.clusterClients.stop();
      node.clusterClients = null;
      shareUsers(node, node.directPort === null ? ClusterView.empty : view);
    }
  }

  private followView(view: ClusterView): void {
    const { group, node } = this;
    const { placement } = node.keyspace;
    const hasNewHomes = placement.modes.signature !== view.databases.signature;
    if (hasNewHomes) this.surveys.clear();
    if (!isFailpointOn('whole-moves-by-key')) placement.modes = view.databases;
    if (hasNewHomes) node.keyspace.ledger?.contentsReplaced();
    node.persistence.times?.follow(view, group);
    node.persistence.tail.want(view.moves.some(({ target }) => target === group));
    if (view.moves.some(({ source }) => source === group)) node.persistence.saveWithMark();
    this.followExport(view.moves.find(({ exporter }) => exporter === node.runId));
    this.followImport(view.moves.find(({ importer }) => importer === node.runId));
    this.leftovers.follow();
    this.keeper.update();
    node.userQuotas.review();
    node.quotas?.usage.follow();
    this.strays.follow();
    this.scriptKeys.follow(view, group);
    this.setFastTick(this.exporter !== null || this.importer !== null);
    this.fastTick();
  }

  private followExport(move: SlotMove | undefined): void {
    const { exporter, view } = this;
    if (exporter !== null && exporter.move.attempt !== move?.attempt) {
      if (view.ownerOf(exporter.slots[0])?.id === exporter.move.target)
        this.totals.keysOut += this.countKeys(exporter.slots);
      exporter.stop();
      this.exporter = null;
    }
    if (move === undefined) return;
    const present = (this.exporter ??= new Exporter(this.node, this, move));
    present.move = move;
    if (this.isHoldOver(move, present.closedHold)) present.closedHold = 0;
    this.pacer.latencyPercent = move.latencyPercent;
  }

  private followImport(move: SlotMove | undefined): void {
    const { importer, view } = this;
    if (importer !== null && importer.move.attempt !== move?.attempt) {
      if (view.ownerOf(importer.slots[0])?.id === importer.move.target)
        this.totals.keysIn += this.countKeys(importer.slots);
      importer.stop();
      this.importer = null;
    }
    // The slots are hidden only when this node knows its group.
    if (move?.target !== this.group) return;
    const present = (this.importer ??= new Importer(this.node, this, move));
    present.move = move;
    if (this.isHoldOver(move, present.sealedHold)) present.sealedHold = 0;
    this.pacer.latencyPercent = move.latencyPercent;
  }

  private setFastTick(isOn: boolean): void {
    const { tasks, world } = this.node;
    if (!isOn) this.cancelFastTick?.();
    this.cancelFastTick = isOn
      ? (this.cancelFastTick ?? world.timers.every(FAST_TICK_MS, () => tasks.outsideScripts(this.runFastTick)))
      : null;
  }

  private fastTick(): void {
    const { exporter } = this;
    exporter?.tick(this.exportBlocker(exporter));
    this.importer?.tick();
  }

  private exportBlocker(exporter: Exporter): string {
    const { group, node, relay, rules, view } = this;
    const source = view.group(exporter.move.source)!;
    if (!node.keyspace.slots.follows(rules)) return 'the source is applying new slot rules';
    if (node.directPort?.isServing === true) return 'the source is sending its direct clients to the proxies';
    if (this.leftovers.areIn(exporter.slots)) return 'the source is removing former keys';
    if (group === source.id) return node.isReplica || node.controlPlane!.isPending ? 'the source is not a master' : '';
    if (source.engine !== 'redis' || node.controlPlane!.duty !== 'unassigned')
      return 'the exporter is not in its group, or is a relay in a group';
    if (relay.isRelaying || !this.hasKeys) return relay.follow(source.master!);
    if (exporter.report().phase !== 'refused')
      exporter.end('refused', 'the relay has keys; start it with an empty directory');
    return '';
  }

  private slowTick(): void {
    const nowMs = this.clock.monotonicMs();
    this.meter.age(nowMs);
    this.pacer.adjust();
    this.relay.age(nowMs, this.group !== NO_GROUP);
    this.follow();
    this.keeper.tick();
    this.strays.tick();
    this.scriptKeys.uses.repeat();
    if (isFailpointOn('source-reopens-by-timer') && this.exporter !== null) {
      this.exporter.closedHold = 0;
      this.keeper.update();
    }
    if (this.jobs.length > 0) this.pacer.wake();
  }

  private reindex(isTimeUp: () => boolean): boolean {
    const { keyspace, states } = this.node;
    return !states.isLoading && keyspace.ownsArena && !keyspace.slots.adopt(this.rules, isTimeUp);
  }
}

function isMemberIn(view: ClusterView, { group, node }: { readonly group: number; readonly node: string }): boolean {
  return view.group(group)?.members.some((member) => member.node === node) === true;
}
