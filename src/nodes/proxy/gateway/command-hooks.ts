/**
 * CommandHooks: calls the functions of a custom gateway for each known command of an authenticated client.
 *
 * A key that is routed to a server counts as being in that server's first slot. So the rest of the proxy divides, orders
 * and pins commands as usual.
 */
import { asBuffer, HEAP, noHeapRoomFor } from '../../../base';
import { findKeys, KeyPositions, type CommandSpec } from '../../../commands';
import { REDACTED, secretPositions } from '../../../parts/sessions';
import { SlotRules, type SlotId } from '../../../slots';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';

/** A command of a client, decoded as UTF-8. */
export interface GatewayCommand {
  /** The name is in capitals, and includes the subcommand: `GET`, `CONFIG SET`. */
  readonly name: string;
  /** The words after the name, each cut at 64 KiB. They include values. A password is `(redacted)`, as in MONITOR. */
  readonly args: readonly string[];
  readonly keys: readonly string[];
  readonly isWrite: boolean;
}

export interface HookOptions {
  readonly denied: ReadonlySet<CommandSpec>;
  /** Undefined leaves the key to its hash. */
  readonly slotFor: (command: GatewayCommand, key: string) => SlotId | undefined;
  readonly onReply: ((command: GatewayCommand, durationMs: number) => void) | undefined;
}

const WORD_BYTES_MAX = 64 * 1024;
const HEAP_BYTES_PER_WORD = 150;
/** A command that needs less of the heap is never refused. */
const SMALL_HEAP_BYTES = 1024 * 1024;

export class CommandHooks extends SlotRules {
  private readonly positions = new KeyPositions();
  /** The slots that were chosen for the current command, by the position of each key's first byte. */
  private readonly chosenSlots = new Map<number, SlotId | undefined>();
  private current!: GatewayCommand;
  /** A command is answered when so many tickets of its session have finished. */
  private readonly unanswered = new WeakMap<Session, { command: GatewayCommand; startMs: number; tickets: number }[]>();

  constructor(
    private readonly node: ProxyNode,
    private readonly options: HookOptions,
  ) {
    super(node.route.rules.texts);
  }

  override slotOf(buffer: Uint8Array, start: number, end: number): SlotId {
    return this.chosenSlots.get(start) ?? super.slotOf(buffer, start, end);
  }

  /** Returns an error for the client, or null. */
  before({ command: args }: Session, spec: CommandSpec): string | null {
    const { buffer, starts, ends } = args;
    const textBytes = Math.min(args.commandEnd - args.commandStart, args.argc * WORD_BYTES_MAX);
    const heapBytes = 2 * textBytes + args.argc * HEAP_BYTES_PER_WORD;
    if (heapBytes > SMALL_HEAP_BYTES && !HEAP.hasRoom(heapBytes)) {
      this.current = { name: spec.name, args: [], keys: [], isWrite: spec.isWrite };
      return noHeapRoomFor('the words that the hooks of this gateway get');
    }
    const words = Array.from({ length: args.argc }, (_, i) =>
      asBuffer(buffer).toString('utf8', starts[i], Math.min(ends[i], starts[i] + WORD_BYTES_MAX)),
    );
    for (const at of secretPositions(spec, args, this.node.settings)) words[at] = REDACTED;
    const positions = Array.from(
      { length: findKeys(spec, args, this.positions) },
      (_, i) => this.positions.positions[i],
    );
    this.current = {
      name: spec.name,
      args: words.slice(spec.name.split(' ').length),
      keys: positions.map((at) => words[at]),
      isWrite: spec.isWrite,
    };
    this.chosenSlots.clear();
    const denial = this.denialOf(spec);
    if (denial !== null) return denial;
    try {
      for (const at of positions) this.chosenSlots.set(starts[at], this.options.slotFor(this.current, words[at]));
      return null;
    } catch (error) {
      return `ERR ${String((error as Error | null)?.message ?? error).replaceAll(/[\r\n]/g, ' ')}`;
    }
  }

  denialOf(spec: CommandSpec): string | null {
    return this.options.denied.has(spec) ? `ERR ${spec.name} is not allowed by this gateway` : null;
  }

  /** The command has been sent, answered or refused. */
  dispatched(session: Session): void {
    if (this.options.onReply === undefined) return;
    const entry = {
      command: this.current,
      startMs: session.lastActiveMs,
      tickets: session.finishedTickets + session.tickets.length,
    };
    if (this.unanswered.get(session)?.push(entry) === undefined) this.unanswered.set(session, [entry]);
  }

  /** Replies have been written to the client. */
  flushed(session: Session): void {
    const { clock, timers } = this.node.world;
    const entries = this.unanswered.get(session) ?? [];
    let count = 0;
    // A task has no ticket, and is always the last command.
    while (count < entries.length - Number(session.hasTask) && entries[count].tickets <= session.finishedTickets)
      count++;
    if (count === 0) return;
    const [answered, nowMs] = [entries.splice(0, count), clock.monotonicMs()];
    // Outside of the turn, so that an exception cannot keep other clients from their replies.
    timers.endOfTurn(() => answered.forEach(({ command, startMs }) => this.options.onReply!(command, nowMs - startMs)));
  }
}
