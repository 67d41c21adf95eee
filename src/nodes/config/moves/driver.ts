/**
 * MoveDriver: on the leader, begins the queued moves in their order, and keeps an Attempt for each one that has begun
 * and a Removal for each group with leftovers. All of it is derived from the state, so any later leader continues.
 */
import { MIB } from '../../../base';
import { parseSlots, type Group } from '../../../slots';
import type { ControlHost, ControlPart } from '../control-host';
import type { Monitor } from '../failover/monitor';
import type { LeaseManager } from '../leases/lease-manager';
import { Attempt } from './attempt';
import { runIdOf } from './changes';
import { MoveContext } from './context';
import { readLeftoversReport } from './json';
import { Progress } from './progress';
import { movesOf, type QueuedMove } from './records';
import { keptShareOf, storedBytesOf } from './stored-bytes';

const TICK_MS = 50;
/** The least time between the beginnings of two attempts of one move. */
const ATTEMPT_EVERY_MS = 1000;
/** Each answer may become an entry of the log, and so a view for all nodes. */
const PARTIAL_EVERY_MS = 1000;
/** A target counts as full at this share of its `maxmemory`. */
const FULL_SHARE = 0.95;

export class MoveDriver implements ControlPart {
  readonly context: MoveContext;
  readonly progress: Progress = new Progress(this);
  /** The key is the id of a move. */
  readonly attempts = new Map<number, Attempt>();
  /** The key is the id of a group. */
  readonly removals = new Map<number, Removal>();
  private readonly begunMs = new Map<number, number>();
  private isBeginning = false;
  private cancelTick: (() => void) | null = null;

  constructor(
    private readonly host: ControlHost,
    monitor: Monitor,
    leases: LeaseManager,
  ) {
    this.context = new MoveContext(host, monitor, leases);
  }

  stop(): void {
    this.cancelTick?.();
    this.cancelTick = null;
    for (const attempt of this.attempts.values()) attempt.stop();
    for (const each of [this.attempts, this.removals, this.begunMs]) each.clear();
    this.context.keepRelaysConnected([]);
    this.context.holdDoublings = 0;
    this.progress.reset();
  }

  leadershipChanged(): void {
    this.stop();
    this.stateChanged();
  }

  stateChanged(): void {
    const { isLeader, state, world } = this.host;
    if (!isLeader || movesOf(state).queue.length + state.view.leftovers.length === 0) return this.stop();
    this.cancelTick ??= world.timers.every(TICK_MS, () => this.tick());
    this.followView();
    this.advance();
  }

  /** Must be called after each renewal of a proxy's lease. */
  proxyRenewed(): void {
    for (const attempt of this.attempts.values()) attempt.advance();
  }

  /** Why a move that has not begun waits; '' if it is about to begin. */
  whyQueued(move: QueuedMove): string {
    const isEarly = this.context.nowMs - (this.begunMs.get(move.id) ?? -Infinity) < ATTEMPT_EVERY_MS;
    const cause = move.reason === '' ? '' : `, and has ended: ${move.reason}`;
    return startBlocker(this.context, move) || (isEarly ? `an attempt began less than a second ago${cause}` : '');
  }

  private tick(): void {
    const { state } = this.host;
    const { queue, relay } = movesOf(state);
    const hasStockLeftovers = state.view.leftovers.some(({ group }) => state.view.group(group)!.engine === 'redis');
    this.context.keepRelaysConnected([...queue.map(({ via }) => via), hasStockLeftovers ? relay : ''].filter(Boolean));
    this.followView();
    for (const removal of this.removals.values()) removal.advance();
    this.advance();
    this.progress.sample();
  }

  private followView(): void {
    const { context, attempts, removals } = this;
    const { view } = this.host.state;
    const { queue } = movesOf(this.host.state);
    for (const [id, attempt] of attempts) {
      const move = view.moves.find((each) => each.attempt === attempt.move.attempt);
      if (move !== undefined) attempt.move = move;
      else if (attempts.delete(id)) attempt.stop();
    }
    for (const move of view.moves)
      if (!attempts.has(move.id))
        attempts.set(move.id, new Attempt(context, move, queue.find(({ id }) => id === move.id)!.via));
    for (const group of removals.keys()) if (view.leftoversOf(group).length === 0) removals.delete(group);
    for (const { group } of view.leftovers) if (!removals.has(group)) removals.set(group, new Removal(context, group));
  }

  private advance(): void {
    const { context } = this;
    const { state } = this.host;
    for (const attempt of this.attempts.values()) attempt.advance();
    // A proposal now would delay the hand-over.
    if (this.isBeginning || state.view.heldMove !== null) return;
    const move = movesOf(state).queue.find((each) => !this.attempts.has(each.id) && this.whyQueued(each) === '');
    if (move === undefined) return;
    const [ofSource, importer] = [move.source, move.target].map((id) => runIdOf(state, state.view.group(id)!));
    const exporter = context.relayInfo(move.via)?.report.runId ?? ofSource;
    this.isBeginning = true;
    this.begunMs.set(move.id, context.nowMs);
    context.propose({ does: 'begin-move', id: move.id, exporter, importer }, () => (this.isBeginning = false));
  }
}

/**
 * Asks whether the leftovers of one group are gone, and records that, on the leader.
 *
 * Our own masters remove their keys. For stock servers the relay does it, or else any master of ours.
 */
export class Removal {
  /** The number of keys that are still to be removed; -1 if it is unknown. */
  keys = -1;
  why = '';
  private isBusy = false;
  private recordedMs: number;

  constructor(
    private readonly context: MoveContext,
    private readonly groupId: number,
  ) {
    this.recordedMs = context.nowMs;
  }

  /** Must be called regularly. */
  advance(): void {
    const { context, groupId } = this;
    const { view } = context.host.state;
    const group = view.group(groupId)!;
    if (this.isBusy || group.state !== 'serving') return;
    const remover = this.removerOf(group);
    if (remover === undefined) {
      this.why = 'no cache-server is there to remove the keys; start the relay again';
      return;
    }
    const runId = runIdOf(context.host.state, group);
    if (group.engine === 'redis' && context.monitor.info(group.master!.id)?.report.runId !== runId) {
      this.why = `the master of group ${groupId} has not been identified yet`;
      return;
    }
    const checksRunId = group.engine === 'redis' && (context.relayInfo(remover) ?? context.monitor.info(remover))?.node;
    this.isBusy = true;
    context.ask(
      remover,
      ['SLOTCACHE', 'LEFTOVERS', groupId, view.version, ...(checksRunId ? [runId] : [])],
      (reply) => {
        const report = readLeftoversReport(reply);
        const isValid = typeof report !== 'string';
        this.keys = isValid ? report.keys : -1;
        this.why = isValid ? report.problem : `${remover}: ${report}`;
        const isDue = this.keys === 0 || context.nowMs - this.recordedMs >= PARTIAL_EVERY_MS;
        this.isBusy = isValid && report.cleared !== '' && isDue;
        if (!isValid || !this.isBusy) return;
        this.recordedMs = context.nowMs;
        const command = { does: 'clear-leftovers', group: groupId, epoch: group.epoch, slots: report.cleared } as const;
        context.propose(command, () => (this.isBusy = false));
      },
    );
  }

  private removerOf({ engine, master }: Group): string | undefined {
    const { context } = this;
    const { state } = context.host;
    const { relay } = movesOf(state);
    if (engine === 'slotcache') return master!.id;
    if (relay !== '' && relayBlocker(context, relay) === '') return relay;
    return state.view.groups.find(
      (each) => each.engine === 'slotcache' && each.master !== null && context.groupBlocker(each.id) === '',
    )?.master!.id;
  }
}

/**
 * Returns why a queued move waits, or '' if it may begin.
 *
 * A process sends one move at a time and receives one, because each feed reads the whole journal. A group of stock
 * servers takes part in only one, and receives only when it has no leftovers at all: the process that writes to it
 * disconnects all others that do (server/moves/stock-server.ts).
 */
function startBlocker(context: MoveContext, move: QueuedMove): string {
  const { state } = context.host;
  const { settings, view } = state;
  const { isPaused, queue } = movesOf(state);
  const { source, target, via } = move;
  const isStock = (id: number): boolean => view.group(id)!.engine === 'redis';
  if (isPaused) return 'paused';
  for (const other of view.moves) {
    const stock = [source, target].find((id) => isStock(id) && (other.source === id || other.target === id));
    if (other.source === source) return `group ${source} gives one move at a time`;
    if (other.target === target || stock !== undefined) return `group ${stock ?? target} takes one move at a time`;
    if (via !== '' && queue.find(({ id }) => id === other.id)!.via === via) return `the relay ${via} is busy`;
  }
  if (view.moves.length >= settings['moves-at-once']) return 'moves-at-once is reached';
  const leftovers = view.leftoversOf(target);
  const slots = parseSlots(move.slots);
  if (leftovers.some((slot) => isStock(target) || slots.includes(slot)))
    return `group ${target} is removing former keys`;
  const unknown = [source, target].find((id) => runIdOf(state, view.group(id)!) === '');
  if (unknown !== undefined) return `the master of group ${unknown} has not been identified yet`;
  return context.pairBlocker(source, target) || relayBlocker(context, via) || sizeBlocker(context, move);
}

function relayBlocker(context: MoveContext, via: string): string {
  if (via === '') return '';
  const duty = context.relayInfo(via)?.duty;
  if (duty === undefined) return `the relay ${via} does not answer`;
  return duty === 'stranger' ? '' : `the relay ${via} must be a cache-server with config-servers that is in no group`;
}

function sizeBlocker(context: MoveContext, move: QueuedMove): string {
  const { host, monitor } = context;
  const { source, target } = move;
  const [from, to] = [source, target].map((group) => monitor.info(host.state.view.group(group)!.master!.id));
  if (to == null || to.memory.maxBytes === 0) return '';
  const { memory } = to;
  if (memory.evicts && host.state.settings['move-may-evict'] === 1) return '';
  const storedBytes = storedBytesOf(context, to, []);
  const usedBytes = storedBytes * keptShareOf(to);
  const bytes = storedBytesOf(context, to, [{ from, bytes: move.bytes }]) - storedBytes;
  const wayOn =
    from?.compression?.savedBytes && to.compression?.savedBytesMax === 0
      ? "; it does not compress, so run 'slotcache settings set value-compression yes'"
      : memory.evicts
        ? "; raise its maxmemory, or let it evict with 'slotcache settings set move-may-evict 1'"
        : '';
  const room = Math.max(0, FULL_SHARE * memory.maxBytes - usedBytes);
  const megabytes = (count: number): string => `${(count / MIB).toFixed(1)} MB`;
  return room > 0 && bytes <= room
    ? ''
    : `group ${target} has room for ${megabytes(room)} and the batch has ${megabytes(bytes)}${wayOn}`;
}
