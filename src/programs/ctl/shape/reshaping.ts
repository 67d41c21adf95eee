/**
 * Reshaping: brings a cluster to a number of groups and replicas.
 *
 * Each round reads the cluster and does the first thing that is missing:
 *
 *   1. Check that the change is possible, and record the shape. From then on, what is removed does not join again.
 *   2. Move the slots of the groups that go, and delete those groups.
 *   3. Remove the members that go from the other groups. `--prepare` ends here.
 *   4. Wait for the new groups, give them their slots, and wait until all members are in sync.
 *
 * All progress is in the config servers. So a run may be killed anywhere, and the next one may have another goal. The
 * config servers refuse to remove a master or an owner of slots, so a round that acts on old facts does no harm.
 */
import { groupBy, SECOND_MS, sum } from '../../../base';
import type { DatabaseListRow, MoveListReply, RebalancePlanReply, ShapeReply } from '../../../nodes/config';
import { isRefusal, Refusal } from '../../../operations/control/refusal';
import type { ChangeRequest } from '../../../operations/control/requests';
import { refuseStrays } from '../../../operations/control/strays';
import { capacityOf, whyShapeFails } from '../../../operations/machines/capacity';
import { readFacts, wantedLayoutOf } from '../../../operations/machines/facts';
import { bytesText } from '../../../parts/documents';
import { whyDivided, type ClusterView } from '../../../slots';
import { historyLossOfGroups, type MemberRow } from '../../../parts/views';
import { EXIT, Failure } from '../failure';
import { planText, progressLine } from '../move-texts';
import { whyNotMoved } from '../move-verbs';
import { progressOf, type VerbContext } from '../verb';
import { firstProblem, nextRemoval, type Removal } from './members';

const POLL_MS = 250;
/** The pause after an error is longer, because each refused change is an entry of the Raft log. */
const RETRY_MS = 1000;
const FAILED_PLANS_MAX = 3;
/** Machines need some rounds to give their nodes the memory of a smaller shape. */
const MEMORY_ARRIVES_MS = 10_000;

export interface Goal {
  readonly groups: number;
  /** Null keeps the recorded number. */
  readonly replicas: number | null;
  readonly onlyPrepares: boolean;
  readonly usesOrdinals: boolean;
  /** A whole database may get less room than it has. */
  readonly mayShrinkRoom?: boolean;
  /** The `maxmemory` that the nodes are about to get; 0 if it is unknown or no limit. */
  readonly maxBytes: number;
  readonly limitMs: number;
  /** The nodes share the memory of their machines, and those that stay get more of it when the shape is recorded. */
  readonly sharesMemory?: boolean;
}

export interface ReshapingContext extends Pick<VerbContext, 'control' | 'say' | 'signal'> {
  nowMs(): number;
  sleep(ms: number): Promise<void>;
}

type Shape = Pick<ShapeReply, 'groups' | 'replicas'>;

interface Facts {
  readonly shape: ShapeReply;
  readonly wanted: Shape;
  readonly list: MoveListReply;
  readonly view: ClusterView;
  /** The key is the id of a group. */
  readonly members: ReadonlyMap<number, readonly MemberRow[]>;
}

/** The result of a step that has changed the cluster. */
const CHANGED = Symbol('changed');
/** A text says what the step waits for. Null means that it has nothing left to do. */
type Outcome = string | typeof CHANGED | null;

export class Reshaping {
  private lastShape: Shape | null = null;
  /** The purpose of the moves that this run has queued, until it has seen their end. */
  private queued: 'drain' | 'rebalance' | null = null;
  private failedPlans = 0;
  private isBalanced = false;
  private hasWarned = false;
  private firstPlanMs: number | null = null;

  constructor(
    private readonly context: ReshapingContext,
    private readonly goal: Goal,
  ) {}

  /** Rejects with an error for `failureOf`. */
  async run(): Promise<Shape> {
    const { context } = this;
    const endMs = context.nowMs() + this.goal.limitMs;
    const sayProgress = progressOf(context, () => context.nowMs());
    for (;;) {
      context.signal?.throwIfAborted();
      const outcome = await this.round().catch(passingFailure);
      if (outcome === null) return this.lastShape!;
      if (outcome === CHANGED) continue;
      const isFailure = outcome instanceof Refusal;
      const reason = isFailure ? outcome.reason : outcome;
      if (context.nowMs() >= endMs) {
        const code = isRefusal(outcome, 'unreachable') ? EXIT.unreachable : EXIT.unfinished;
        const remedy = 'Repeat the command to go on, or run it with the former shape to go back.';
        throw new Failure(code, `not finished after ${this.goal.limitMs / SECOND_MS} s: ${reason}\n${remedy}`);
      }
      sayProgress(`waiting: ${reason}`);
      await context.sleep(isFailure ? RETRY_MS : POLL_MS);
    }
  }

  /** Says what a run would do, and rejects like a run that is refused at its start. */
  async preview(): Promise<string[]> {
    const facts = await this.readFacts();
    const { members, shape, view, wanted } = facts;
    const capacity = await this.check(facts);
    const leaving = this.leavingOf(view);
    const empty = this.wantedGroups.filter((id) => view.group(id) === null || view.slotsOf(id).length === 0);
    const lacks = this.wantedGroups.map((id) => 1 + (wanted.replicas ?? 0) - (members.get(id)?.length ?? 0));
    const added = sum(lacks, (count) => Math.max(0, count));
    const removed = wanted.replicas === null ? 0 : added - sum(lacks);
    const starter = shape.configs === undefined ? 'the change waits until they have joined' : 'the machines start them';
    return [
      `the shape becomes ${shapeText(wanted)}${capacity}`,
      leaving.length > 0 && `the keys of group ${leaving.join(', ')} move to the others, and its members leave`,
      await this.historyLoss(view),
      removed > 0 && `the groups that stay give up ${removed} of their replicas`,
      added > 0 && `the number of new data nodes is ${wanted.replicas === null ? 'at least ' : ''}${added}; ${starter}`,
      empty.length > 0 && `a share of the keys moves to group ${empty.join(', ')}, while the cluster serves`,
    ].filter((line) => typeof line === 'string');
  }

  private async round(): Promise<Outcome> {
    const facts = await this.readFacts();
    await this.warn(facts);
    const outcome =
      (await this.record(facts)) ??
      (await this.followMoves(facts)) ??
      (await this.drain(facts)) ??
      (await this.deleteGroup(facts)) ??
      (await this.removeMember(facts));
    if (outcome !== null || this.goal.onlyPrepares) return outcome;
    return (await this.rebalance(facts)) ?? whyIncomplete(facts, this.wantedGroups);
  }

  private async readFacts(): Promise<Facts> {
    // The moves are read first: if they have ended, the view has their result.
    const list = await this.context.control.read('MOVE LIST');
    const shape = await this.context.control.read('SHAPE GET');
    const view = await this.context.control.view();
    const rows = await this.context.control.read('NODE LIST');
    const wanted = { groups: this.goal.groups, replicas: this.goal.replicas ?? shape.replicas };
    if (!isSame(shape, wanted) && !isSame(shape, this.lastShape ?? shape))
      throw new Failure(EXIT.refused, `somebody else has changed the shape to ${shapeText(shape)}`);
    this.lastShape = { groups: shape.groups, replicas: shape.replicas };
    return { shape, wanted, list, view, members: groupBy(rows, ({ group }) => group) };
  }

  /** Says once, before the first change, what cannot be taken back. */
  private async warn({ view }: Facts): Promise<void> {
    if (this.hasWarned) return;
    const loss = await this.historyLoss(view);
    if (loss !== null) this.context.say(loss);
    this.hasWarned = true;
  }

  /** Null if no group leaves, or if the cluster keeps no history. */
  private async historyLoss(view: ClusterView): Promise<string | null> {
    const leaving = this.leavingOf(view);
    if (leaving.length === 0) return null;
    const status = await this.context.control.read('STATUS');
    return status['history-since'] === 0 ? null : historyLossOfGroups(leaving);
  }

  private leavingOf(view: ClusterView): number[] {
    return view.groups.map(({ id }) => id).filter((id) => id > this.goal.groups);
  }

  private async record(facts: Facts): Promise<Outcome> {
    const { list, shape, wanted } = facts;
    const { groups } = this.goal;
    if (isSame(shape, wanted)) return null;
    const capacity = await this.check(facts);
    for (const removal of this.removals(facts)) if ('obstacle' in removal) return removal.obstacle;
    // Only the former shape tells which moves belong to a scale-in that is now taken back.
    await this.cancel(list, ({ from }) => from > (shape.groups ?? groups) && from <= groups);
    const replicas = wanted.replicas === null ? [] : ['REPLICAS', wanted.replicas];
    await this.change(['SHAPE SET', groups, ...replicas], `recorded the shape: ${shapeText(wanted)}${capacity}`);
    this.lastShape = wanted;
    return CHANGED;
  }

  /** Refuses a shape that the cluster cannot take. Returns the end of a sentence about the capacity. */
  private async check(facts: Facts): Promise<string> {
    const { shape, view, wanted } = facts;
    const { groups } = this.goal;
    const capacity = shape.configs === undefined ? '' : await this.checkMachines(wanted, view);
    if (this.needsDrain(view) && this.goal.sharesMemory !== true) await this.plan();
    await this.refuseStrays(facts);
    const addsGroup = groups !== shape.groups && view.group(groups) === null;
    const division = addsGroup
      ? whyDivided(
          view,
          view.ranges().map(([slot]) => ({ slots: String(slot) })),
        )
      : null;
    if (division !== null) throw new Failure(EXIT.refused, division);
    return capacity;
  }

  private async checkMachines({ replicas }: Shape, view: ClusterView): Promise<string> {
    const layout = wantedLayoutOf(await readFacts(this.context.control));
    if (layout === null) return '';
    const wanted = { groups: this.goal.groups, replicas: replicas ?? layout.replicas };
    const obstacle = whyShapeFails(layout, wanted);
    if (obstacle !== null) throw new Failure(EXIT.refused, obstacle);
    const [before, after] = [layout, wanted].map((shape) => capacityOf(layout, shape));
    const [room, laterRoom] = [before / layout.groups, after / wanted.groups];
    if (wanted.groups > layout.groups && laterRoom < room && this.goal.mayShrinkRoom !== true)
      refuseLessRoom(
        view,
        await this.context.control.read('DATABASES LIST'),
        `from ${bytesText(room)} to ${bytesText(laterRoom)}`,
      );
    const change = `; the capacity ${before === 0 ? 'becomes' : `goes from ${bytesText(before)} to`} ${bytesText(after)}`;
    if (after >= before || wanted.groups <= layout.groups) return change;
    return `${change}, because more data nodes share the same machines. For more room, add machines or raise --memory-limit`;
  }

  private async followMoves({ list }: Facts): Promise<Outcome> {
    const { queued } = this;
    if (queued === null) return null;
    if (list.moves.length > 0) return progressLine(list);
    if (list.failed + list.cancelled === 0) {
      this.context.say(progressLine({ ...list, leftovers: [] }));
      this.isBalanced = queued === 'rebalance';
    } else {
      const text = `not all slots were moved: ${await whyNotMoved(this.context, list)}`;
      this.failedPlans++;
      if (list.cancelled > 0 || this.failedPlans === FAILED_PLANS_MAX) throw new Failure(EXIT.refused, text);
      this.context.say(text);
    }
    this.queued = null;
    return null;
  }

  private async drain({ list, view }: Facts): Promise<Outcome> {
    const cancelled = await this.cancel(list, ({ to }) => to > this.goal.groups);
    if (cancelled !== null || !this.needsDrain(view)) return cancelled;
    return list.moves.length > 0 ? progressLine(list) : this.queue('drain', await this.plan());
  }

  private async deleteGroup(facts: Facts): Promise<Outcome> {
    const { list, members, view } = facts;
    const group = view.groups.find(({ id }) => id > this.goal.groups);
    if (group === undefined) return null;
    const { id } = group;
    // A proxy with an older view may still have subscriptions and blocked clients there.
    const proxies = await this.context.control.read('PROXY LIST');
    const late = proxies.find((proxy) => proxy['lease-left-ms'] > 0 && proxy.version < view.version);
    if (late !== undefined) return `proxy ${late.id} has not taken the view`;
    await this.refuseStrays(facts);
    const isAlive = members.get(id)?.some(({ health, role }) => role === 'master' && health === 'up');
    if (isAlive && group.state === 'serving' && view.leftoversOf(id).length > 0) return progressLine(list);
    return this.change(['SHAPE DROP', id], `deleted group ${id}`);
  }

  private async removeMember(facts: Facts): Promise<Outcome> {
    const removal = this.removals(facts).at(0);
    if (removal === undefined) return null;
    return 'obstacle' in removal ? removal.obstacle : this.change(removal.words, removal.text);
  }

  /** Without a new or empty group nothing moves, so slots stay where an operator has put them. */
  private async rebalance(facts: Facts): Promise<Outcome> {
    const { list, shape, view } = facts;
    if (shape.formed === 'no') return whyIncomplete(facts, this.wantedGroups) ?? 'the slots have no owners yet';
    const empty = this.wantedGroups.filter((id) => view.group(id) === null || view.slotsOf(id).length === 0);
    const isDue = shape['needs-rebalance'] === 'yes';
    if (!isDue && empty.length === 0) return null;
    if (list.moves.length + list.leftovers.length > 0) return progressLine(list);
    if (!this.isBalanced) {
      const obstacle = whyIncomplete(facts, empty);
      if (obstacle !== null) return obstacle;
      const plan = await this.plan();
      const idle = plan.groups.filter(({ weight }) => weight === 0).map(({ id }) => id);
      for (const id of idle)
        this.context.say(`group ${id} gets no slots; 'slotcache groups weight ${id} 100' changes that`);
      const isWanted = isDue || empty.some((id) => !idle.includes(id));
      if (isWanted && plan.moves.length > 0) return this.queue('rebalance', plan);
      this.isBalanced = true;
    }
    return isDue ? this.change(['SHAPE BALANCED', this.goal.groups], 'each group has its share') : null;
  }

  private removals({ members, shape, wanted: { replicas } }: Facts): Removal[] {
    if (replicas === null) return [];
    return this.wantedGroups.flatMap((id): Removal | [] => {
      const removal = nextRemoval(members.get(id) ?? [], replicas, this.goal.usesOrdinals);
      if (removal === null || shape.configs === undefined) return removal ?? [];
      // Machines choose by themselves, because they know which of them is lost, drained or full.
      return shape.replicas === replicas && shape.groups === this.goal.groups
        ? { obstacle: `group ${id} gives a member up` }
        : [];
    });
  }

  /** No move takes strays along, and they may be the only copy. */
  private async refuseStrays({ view }: Facts): Promise<void> {
    const { groups } = this.goal;
    if (view.groups.some(({ id }) => id > groups)) await refuseStrays(this.context.control, groups + 1);
  }

  /** Unlike other refusals, that of a plan ends the run. */
  private plan(): Promise<RebalancePlanReply> {
    const { groups, maxBytes, sharesMemory = false } = this.goal;
    const nowMs = this.context.nowMs();
    this.firstPlanMs ??= nowMs;
    const isEarly = sharesMemory && nowMs - this.firstPlanMs < MEMORY_ARRIVES_MS;
    const remedy = sharesMemory ? '\nThe shape is recorded: run the command with the former one to go back.' : '';
    return this.context.control.read('SHAPE PLAN', groups, 'MAXMEMORY', maxBytes).catch((error: Error) => {
      throw isRefusal(error, 'refused') && !isEarly ? new Failure(EXIT.refused, error.reason + remedy) : error;
    });
  }

  private async queue(purpose: 'drain' | 'rebalance', plan: RebalancePlanReply): Promise<Outcome> {
    if (plan.moves.length === 0) return 'the slots have just moved';
    await this.change(['REBALANCE START', plan.basis, plan.plan], planText(plan));
    this.queued = purpose;
    return CHANGED;
  }

  private async cancel(
    list: MoveListReply,
    isMeant: (move: { from: number; to: number }) => boolean,
  ): Promise<Outcome> {
    const meant = list.moves.filter(isMeant);
    if (meant.length === 0) return null;
    if (meant.length === list.moves.length) return this.change(['MOVE CANCEL', 'ALL'], 'cancelled the moves');
    for (const { id } of meant.reverse()) await this.change(['MOVE CANCEL', id], `cancelled move ${id}`);
    return CHANGED;
  }

  private needsDrain(view: ClusterView): boolean {
    return view.ranges().some(([, , group]) => group > this.goal.groups);
  }

  private get wantedGroups(): number[] {
    return Array.from({ length: this.goal.groups }, (_, i) => i + 1);
  }

  private async change(words: ChangeRequest, text: string): Promise<Outcome> {
    await this.context.control.change(...words);
    this.context.say(text);
    return CHANGED;
  }
}

/** A whole database lives in one group, and more groups on the same machines are each smaller. An empty one loses nothing. */
function refuseLessRoom(view: ClusterView, rows: readonly DatabaseListRow[], change: string): void {
  const database = rows.find(({ keys, mode }) => mode === 'whole' && keys !== 0)?.database;
  if (database === undefined) return;
  const spreading =
    view.soleOwner === null
      ? ''
      : ` If its application never uses keys of several slots together, first run 'slotcache databases set ${database} spread'.`;
  throw new Failure(
    EXIT.refused,
    `database ${database} is whole, so it has the room of one group, which would go ${change}. ` +
      `Add machines first, or raise --memory-limit for more room.${spreading} To accept less room, add --force`,
  );
}

/** Returns null if these groups have all their members, and those are in sync. */
function whyIncomplete({ members, shape, wanted }: Facts, groups: readonly number[]): string | null {
  const needed = 1 + (wanted.replicas ?? 0);
  const sizeOf = (id: number): number => members.get(id)?.length ?? 0;
  const short = groups.find((id) => sizeOf(id) < needed);
  if (short === undefined) return firstProblem(groups.flatMap((id) => members.get(id)!));
  const waiting = shape.waiting.find(({ group }) => group === short);
  const cause = waiting
    ? `${waiting.id} does not join: ${waiting.reason}`
    : shape.configs !== undefined
      ? "the machines start them, or 'slotcache status' says why not"
      : `a cache-server with --group ${short} joins by itself`;
  return `group ${short} has ${sizeOf(short)} of ${needed} members; ${cause}`;
}

/** Returns an error after which the round is repeated, and throws any other. */
function passingFailure(error: unknown): Refusal {
  // These come from a change of master or leader, or from facts that have changed since they were read.
  if (isRefusal(error, 'unreachable', 'unknown-outcome', 'refused', 'abandoned', 'try-again')) return error;
  throw error;
}

function isSame(one: Shape, other: Shape): boolean {
  return shapeText(one) === shapeText(other);
}

export function shapeText({ groups, replicas }: Shape): string {
  return `groups ${groups ?? 'any'}, replicas ${replicas ?? 'any'}`;
}
