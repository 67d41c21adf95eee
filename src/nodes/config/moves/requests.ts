/**
 * Carries out the requests for moves, on the leader: measures, plans, and proposes.
 */
import { CacheError } from '../../../base';
import { refusalText } from '../api/config-reply';
import type { Verdict } from '../api/request-forwarder';
import type { ConfigCommand } from '../state/records';
import { basisOf } from './changes';
import type { MoveRequest } from './commands';
import type { MoveContext } from './context';
import { readStraysReport } from './json';
import { describePlan, measureSlots, planDrain, planMove, planShares, type SlotMeasures } from './planning';
import { planShape } from './shape-plan';
import type { StraysReport } from '../../../parts/views';

export interface MoveRequestPorts {
  readonly propose: (command: ConfigCommand) => void;
  answered(verdict: Verdict): void;
}

export function carryOutMoveRequest(context: MoveContext, request: MoveRequest, ports: MoveRequestPorts): void {
  const refuse = (message: string): void =>
    ports.answered({ kind: 'error', text: refusalText({ code: 'REFUSED', message }) });
  const { propose } = ports;
  if (request.verb === 'strays') return askForStrays(context, request.keep, ports);
  if (request.verb === 'start') {
    const { basis, clears, moves, via } = request;
    return propose({ does: 'queue-moves', basis, moves, via, clears, drained: null });
  }
  const plan = (measures: SlotMeasures): void => {
    const { state } = context.host;
    if (request.verb === 'plan-shape') return ports.answered(planShape(context, request, measures));
    if (request.verb === 'plan') {
      const moves = planShares(state, request.by, request.groups, measures);
      return ports.answered({ kind: 'value', value: describePlan(state, moves, measures) });
    }
    const common = { does: 'queue-moves', via: request.via, clears: request.clears } as const;
    if (request.verb === 'move')
      propose({ ...common, basis: '', moves: planMove(state, request.slots, request.target, measures), drained: null });
    else
      propose({
        ...common,
        basis: basisOf(state),
        moves: planDrain(state, [request.group], measures),
        drained: request.group,
      });
  };
  measureSlots(context, (measures) => {
    try {
      plan(measures);
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      refuse(error.message);
    }
  });
}

function askForStrays(context: MoveContext, keep: string | null, ports: MoveRequestPorts): void {
  const groups = context.host.state.view.groups.filter(
    ({ engine, master }) => engine === 'slotcache' && master !== null,
  );
  const unknown = { keys: -1, slots: '', state: 'unknown', moved: 0, conflicts: 0 };
  const rows: (StraysReport & { readonly group: number })[] = [];
  const answerIfComplete = (): void => {
    if (rows.length === groups.length) ports.answered({ kind: 'value', value: rows.sort((a, b) => a.group - b.group) });
  };
  answerIfComplete();
  for (const { id, master } of groups) {
    context.ask(master!.id, ['SLOTCACHE', 'STRAYS', ...(keep === null ? [] : [keep])], (reply) => {
      const report = readStraysReport(reply);
      rows.push({ group: id, ...(typeof report === 'string' ? { ...unknown, problem: report } : report) });
      answerIfComplete();
    });
  }
}
