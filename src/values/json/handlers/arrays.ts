/** The commands that change arrays. An array inside another is changed before it. */
import { parseInt64, parseInteger } from '../../../base';
import type { Call } from '../../../parts/call';
import { NONE, ROOT } from '../document/reader';
import { COMMA, DOCUMENT_BYTES_MAX, TOO_LARGE } from '../text/syntax';
import { BAD_INTEGER, BAD_REPLY_FORMAT, FORMAT_NEEDS_RESP3, NO_ARRAY, TOO_DEEP } from './errors';
import { formatAt, Printer, type Format } from './replies';
import { nearestIndex } from './reports';
import { ofKind, type Workspace } from './workspace';

const isArray = ofKind('array');

export function append(call: Call, work: Workspace): void {
  if (call.argc < 4) call.wrongArity();
  else addElements(work, 3, null);
}

export function insert(call: Call, work: Workspace): void {
  const index = call.clampedInteger(3, BAD_INTEGER);
  if (!Number.isNaN(index)) addElements(work, 4, index);
}

/** Adds the arguments from `first` on before an index, or at the end. */
function addElements(work: Workspace, first: number, index: number | null): void {
  const { call, document, values, targets, text } = work;
  let levels = 0;
  for (let i = first; i < call.argc; i++) {
    const element = work.readJson(i);
    if (element === null) return;
    if (text.length + element.length > DOCUMENT_BYTES_MAX) return call.reply.error(TOO_LARGE);
    if (i > first) text.byte(COMMA);
    text.add(element);
    levels = Math.max(levels, document.parser.depth);
  }
  if (!work.prepare(2, isArray, NO_ARRAY)) return;
  for (let i = 0; i < targets.length; i++) {
    const array = targets.value(i);
    if (index !== null && Math.abs(index) > values.length(array)) return call.reply.error('ERR index out of bounds');
    if (levels > 0 && !work.hasDepthFor(array, levels + 1)) return call.reply.error(TOO_DEEP);
  }
  const reported = index === null ? work.lastMatch : reportedMatch(work);
  if (!work.admit(targets.length * (text.length + 1))) return;
  for (let i = 0; i < targets.length; i++) {
    const length = values.length(targets.value(i));
    document.insert(targets.value(i), index === null ? length : index < 0 ? length + index : index, text.view());
    work.results.items[targets.match(i)] = length + call.argc - first;
  }
  work.changed(targets.length);
  work.replyIntegers(reported);
}

/** The match whose result a legacy path gets from a command that moves elements: the one that Redis changes last. */
function reportedMatch(work: Workspace): number {
  const { targets, routes } = work;
  let last = targets.match(0);
  if (!work.path.isLegacy || targets.length === 1) return last;
  work.select(routes);
  for (let i = 1; i < targets.length; i++) if (!routes.precedes(targets.match(i), last)) last = targets.match(i);
  return last;
}

export function trim(call: Call, work: Workspace): void {
  const { document, targets } = work;
  const start = call.clampedInteger(3, BAD_INTEGER);
  if (Number.isNaN(start)) return;
  const stop = call.clampedInteger(4, BAD_INTEGER);
  if (Number.isNaN(stop) || !work.prepare(2, isArray, NO_ARRAY)) return;
  const reported = reportedMatch(work);
  for (let i = 0; i < targets.length; i++) {
    const array = targets.value(i);
    const length = work.values.length(array);
    const end = Math.min(length, nearestIndex(stop, length) + 1);
    const first = Math.min(end, start < 0 ? nearestIndex(start, length) : start);
    document.removeRange(array, end, length - end);
    document.removeRange(array, 0, first);
    work.results.items[targets.match(i)] = end - first;
  }
  work.changed(targets.length);
  work.replyIntegers(reported);
}

export function pop(call: Call, work: Workspace): void {
  const { reply } = call;
  const hasFormat = call.argc > 3 && call.is(2, 'format');
  const pathAt = hasFormat ? 4 : 2;
  const format = hasFormat ? formatAt(call, 3) : 'STRINGS';
  if (format === null || format === 'STRING') return reply.error(BAD_REPLY_FORMAT);
  if (hasFormat && reply.protocol === 2 && !call.isReplay) return reply.error(FORMAT_NEEDS_RESP3);
  if (format !== 'STRINGS' && work.readPath(pathAt).isLegacy)
    return reply.error('Legacy paths are supported only with FORMAT STRINGS');
  if (!work.prepare(pathAt, isArray, NO_ARRAY)) return;
  const reported = reportedMatch(work);
  work.budget.lift();
  const count = popTargets(work, popIndexAt(call, pathAt + 1));
  if (count > 0 || work.path.isLegacy) {
    work.changed();
    if (hasFormat) propagateWithoutFormat(call);
  }
  if (work.path.isLegacy) return replyPopped(work, reported, format);
  reply.array(work.matches.length);
  for (let i = 0; i < work.matches.length; i++) replyPopped(work, i, format);
}

/** Redis takes an index that is no integer for the last one. */
function popIndexAt(call: Call, i: number): number {
  const index = i < call.argc ? parseInteger(call.arg(i)) : -1;
  return Number.isNaN(index) ? Number(parseInt64(call.arg(i)) ?? -1) : index;
}

function popTargets(work: Workspace, index: number): number {
  const { values, targets, text } = work;
  let count = 0;
  for (let i = 0; i < targets.length; i++) {
    const array = targets.value(i);
    const at = nearestIndex(index, values.length(array));
    const element = values.element(array, at);
    if (element === NONE) continue;
    const start = text.length;
    values.write(element, text);
    work.keepText(targets.match(i), start);
    work.document.removeRange(array, at, 1);
    count++;
  }
  return count;
}

/** A Redis that replicates this node speaks RESP2, in which it refuses FORMAT. */
function propagateWithoutFormat(call: Call): void {
  if (!call.isPropagating) return;
  const entry = call
    .propagate(call.argc - 2)
    .word(call.arg(0))
    .word(call.arg(1));
  for (let i = 4; i < call.argc; i++) entry.word(call.arg(i));
}

function replyPopped(work: Workspace, match: number, format: Format): void {
  if (work.results.items[match] === NONE) work.call.reply.null();
  else if (format === 'STRINGS') work.call.reply.bulk(work.textOf(match));
  else new Printer(work).expand(work.given.overText(work.textOf(match)), ROOT, format);
}
