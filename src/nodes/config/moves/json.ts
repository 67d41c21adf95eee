/**
 * Reads the JSON about moves: their state in a snapshot, and the reports of data nodes.
 */
import { CacheError, JsonFields } from '../../../base';
import { parseSlots } from '../../../slots';
import { EXPORT_PHASES, type ExportReport, type LeftoversReport } from '../../../parts/views';
import { printable } from '../api/config-reply';
import type { LinkReply } from '../control-host';
import { MOVE_OUTCOMES, type MoveReport, type MoveState, type QueuedMove } from './records';

/** @throws CacheError BAD_MESSAGE */
export function readMoveState(fields: JsonFields): MoveState {
  return {
    queue: fields.items('queue').map(readQueued),
    reports: fields.items('reports').map((each) => ({
      ...readQueued(each),
      outcome: each.word('outcome', MOVE_OUTCOMES) as MoveReport['outcome'],
      keys: each.number('keys'),
      holdMs: each.number('holdMs'),
      endedAtMs: each.number('endedAtMs'),
    })),
    nextId: fields.number('nextId'),
    firstId: fields.number('firstId'),
    weights: fields.items('weights').map((each) => ({ group: each.number('group'), weight: each.number('weight') })),
    isPaused: fields.any('isPaused') === true,
    relay: fields.text('relay'),
    ...(fields.has('floors') && {
      floors: fields
        .items('floors')
        .map((each) => ({ group: each.number('group'), stream: each.text('stream'), offset: each.number('offset') })),
    }),
  };
}

/** Returns a text if there is no valid report. */
export function readExportReport(reply: LinkReply | Error): ExportReport | string {
  return readReport(reply, (fields) => ({
    phase: fields.word('phase', EXPORT_PHASES) as ExportReport['phase'],
    keys: countIn(fields, 'keys'),
    keysTotal: countIn(fields, 'keysTotal'),
    bytes: countIn(fields, 'bytes'),
    lagBytes: countIn(fields, 'lagBytes'),
    lagMs: countIn(fields, 'lagMs'),
    problem: printable(fields.text('problem')),
  }));
}

export function readLeftoversReport(reply: LinkReply | Error): LeftoversReport | string {
  return readReport(reply, (fields) => {
    const cleared = fields.text('cleared');
    if (cleared !== '') parseSlots(cleared);
    return { cleared, keys: countIn(fields, 'keys'), problem: printable(fields.text('problem')) };
  });
}

/** The stray keys of a group, and what the last request to move them has done. */
export type StraysReport = Readonly<
  Record<'keys' | 'moved' | 'conflicts', number> & Record<'slots' | 'state' | 'problem', string>
>;

export function readStraysReport(reply: LinkReply | Error): StraysReport | string {
  return readReport(reply, (fields) => ({
    keys: countIn(fields, 'keys'),
    slots: printable(fields.text('slots')),
    state: fields.word('state', ['idle', 'moving']),
    moved: countIn(fields, 'moved'),
    conflicts: countIn(fields, 'conflicts'),
    problem: printable(fields.text('problem')),
  }));
}

function readReport<Report>(reply: LinkReply | Error, read: (fields: JsonFields) => Report): Report | string {
  if (reply instanceof Error)
    return reply.message.includes('unknown') ? 'it is too old to move slots; update it' : printable(reply.message);
  try {
    return read(JsonFields.parse(String(reply), 'its report'));
  } catch (error) {
    if (error instanceof CacheError) return error.message;
    throw error;
  }
}

/** Some of these numbers go into the log, where JSON would turn an infinite one into null. */
function countIn(fields: JsonFields, name: string): number {
  return Math.max(-1, Math.min(Number.MAX_SAFE_INTEGER, Math.round(fields.number(name))));
}

function readQueued(fields: JsonFields): QueuedMove {
  return {
    id: fields.number('id'),
    slots: fields.text('slots'),
    source: fields.number('source'),
    target: fields.number('target'),
    bytes: fields.number('bytes'),
    via: fields.text('via'),
    attempts: fields.number('attempts'),
    reason: fields.text('reason'),
  };
}
