/**
 * The commands of a transaction, and which of them may be in one transaction.
 */
import { FLAG_NO_MULTI, type CommandSpec } from '../../../commands';
import type { ReceivedCommand } from '../../../resp';
import { NOT_IN_TRANSACTION } from '../../../parts/sessions';
import { ALL_SLOTS, kindOf, type Place } from '../../../parts/places';
import type { CrossSlotUse } from '../../../slots';
import { notSupported } from '../error-replies';
import type { ProxyNode } from '../proxy-node';

export interface Step {
  readonly spec: CommandSpec;
  readonly args: ReceivedCommand;
  readonly message: Uint8Array;
  /** The database that is selected when it runs. */
  readonly database: number;
  places: readonly Place[];
  /** If it is the share of one group in a command for all: that group. */
  readonly group: number | null;
}

const CHANGES_FUNCTIONS = /^FUNCTION (?:DELETE|FLUSH|LOAD|RESTORE)$/;
const SEND_OUTSIDE = 'send it outside of the transaction';

/** Judges the commands of one transaction in their order. Each place is compared with the first. */
export class StepChecker {
  /** The refusal whose remedy mends the most. EXECABORT repeats it, because many clients show only that reply. */
  lesson: string | null = null;
  hasSeveralSlots = false;
  private first: Place | null = null;
  private changesFunctions = false;
  private readonly use: CrossSlotUse;

  constructor(
    private readonly node: ProxyNode,
    private readonly watched: readonly Place[],
  ) {
    this.use = watched.length > 0 ? 'command' : 'transaction';
    this.first = watched.at(0) ?? null;
  }

  /** Returns why the command may not join the earlier ones, or null. */
  refusalOf(step: Step): string | null {
    const { placement } = this.node.dispatch;
    const { database, places, spec } = step;
    const refusal = placement.faultOf(database) ?? this.refusalOfKind(step);
    if (refusal !== null) return refusal;
    const own = spec.fanout === 'by key' ? null : placement.refusalOf(spec, places);
    this.lesson = own ?? this.lesson;
    if (own !== null) return own;
    for (const place of places) {
      if (placement.isAnywhere(place)) continue;
      this.first ??= place;
      const conflict = placement.conflictOf(this.watched.length > 0 ? 'WATCH' : 'MULTI', this.use, this.first, place);
      this.hasSeveralSlots ||= placement.slotOf(place) !== placement.slotOf(this.first);
      this.lesson ??= conflict;
      if (conflict !== null) return conflict;
    }
    return null;
  }

  private refusalOfKind({ database, places, spec }: Step): string | null {
    const { backends, dispatch } = this.node;
    const { name } = spec;
    const kind = kindOf(spec);
    if ((spec.flags & FLAG_NO_MULTI) !== 0) return NOT_IN_TRANSACTION;
    // The change is deferred, so the call would run the former function.
    if (this.changesFunctions && name.startsWith('FCALL'))
      return notSupported(`${name} after a change of functions within MULTI`, 'change them before the transaction');
    if (kind === 'placed' && places.at(0)?.slot !== ALL_SLOTS) return null;
    this.changesFunctions ||= CHANGES_FUNCTIONS.test(name);
    const what = `${name} within MULTI`;
    const leavesWatch = kind === 'everywhere' && this.watched.length > 0 && backends.owners(2).length > 1;
    if (kind === 'refused' || leavesWatch || dispatch.hooks !== null) return notSupported(what, SEND_OUTSIDE);
    const use = kind === 'placed' || kind === 'everywhere' ? this.use : 'transaction';
    if (name === 'SWAPDB' || dispatch.placement.accepts(database, use, () => what)) return null;
    const remedy = dispatch.placement.remedy(database, use === 'transaction' ? 'split' : 'whole');
    const refusal = notSupported(what, `${SEND_OUTSIDE}, or ${remedy}`);
    this.lesson ??= refusal;
    return refusal;
  }
}
