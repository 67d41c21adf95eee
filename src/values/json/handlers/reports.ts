/**
 * The commands that report one fact about each match. In Redis each has its own answers to a missing key, a missing value
 * and a value of another type; the rows here list them.
 */
import type { Call } from '../../../parts/call';
import { NONE, ROOT, type JsonKind, type Ref } from '../document/reader';
import {
  BAD_INTEGER,
  EXPECTED_ARRAY,
  EXPECTED_OBJECT,
  EXPECTED_STRING,
  NO_ARRAY,
  NO_KEY,
  NO_OBJECT,
  NO_PATH,
} from './errors';
import { replyNested, replyString } from './replies';
import type { JsonHandler, Workspace } from './workspace';

/** An error, or null for a null reply. */
type Answer = string | null;

interface Report {
  /** The type that a match must have, and the error if that of a legacy path has another. */
  readonly only?: { readonly kind: JsonKind; readonly error: string };
  /** The answer to a JSONPath if the key is missing. A legacy path gets null. */
  readonly noKey: Answer;
  /** The answer to a legacy path without a match. If it is null, a malformed path gets null too. */
  readonly noMatch: Answer;
  reply(work: Workspace, value: Ref): void;
}

function answer({ reply }: Call, error: Answer): void {
  if (error === null) reply.null();
  else reply.error(error);
}

/** The path must have been read, and the document opened. */
function replyReport(work: Workspace, report: Report): void {
  const { call, path, matches, values } = work;
  const { only, noKey, noMatch } = report;
  const { isLegacy } = path;
  if (!work.document.exists) return answer(call, isLegacy ? null : noKey);
  if (isLegacy && noMatch === null && path.error !== null) return call.reply.null();
  if (!work.select()) return;
  if (isLegacy && matches.length === 0) return answer(call, noMatch);
  const start = call.reply.out.length;
  if (!isLegacy) call.reply.array(matches.length);
  for (let i = 0; i < (isLegacy ? 1 : matches.length); i++) {
    const value = matches.items[i];
    if (i > 0) work.budget.skip(values.size(value));
    if (only === undefined || values.kind(value) === only.kind) report.reply(work, value);
    else answer(call, isLegacy ? only.error : null);
    call.checkResultSize(call.reply.out.length - start);
  }
}

function reporting(report: Report): JsonHandler {
  return (_, work) => {
    work.readPath(2);
    if (work.open()) replyReport(work, report);
  };
}

function replyLength({ call, values }: Workspace, value: Ref): void {
  call.reply.integer(values.length(value));
}

export const stringLength = reporting({
  only: { kind: 'string', error: EXPECTED_STRING },
  noKey: NO_KEY,
  noMatch: NO_PATH,
  reply: replyLength,
});

export const arrayLength = reporting({
  only: { kind: 'array', error: NO_ARRAY },
  noKey: NO_KEY,
  noMatch: NO_PATH,
  reply: replyLength,
});

export const objectLength = reporting({
  only: { kind: 'object', error: EXPECTED_OBJECT },
  noKey: NO_OBJECT,
  noMatch: null,
  reply: replyLength,
});

export const objectNames = reporting({
  only: { kind: 'object', error: NO_OBJECT },
  noKey: NO_KEY,
  noMatch: null,
  reply(work, object) {
    const { call, values } = work;
    call.reply.array(values.length(object));
    for (let name = values.first(object); name !== NONE; name = values.next(values.valueAfter(name))) {
      replyString(work, values, name);
    }
  },
});

export const asResp = reporting({
  noKey: null,
  noMatch: NO_PATH,
  reply: (work, value) => replyNested(work, work.values, value, true),
});

const TYPE: Report = {
  noKey: null,
  noMatch: null,
  reply: ({ call, values }, value) => call.reply.text(values.kind(value)),
};

export function typeOf({ reply }: Call, work: Workspace): void {
  const { error, isLegacy } = work.readPath(2);
  if (!work.open()) return;
  if (error !== null && !isLegacy && work.document.exists) return reply.error(error);
  if (reply.protocol === 3) reply.array(1);
  replyReport(work, TYPE);
}

const MEMORY: Report = {
  noKey: null,
  noMatch: NO_PATH,
  reply: ({ call, values }, value) => call.reply.integer(values.memoryBytes(value)),
};

export function memoryOf({ reply }: Call, work: Workspace): void {
  const { isLegacy } = work.readPath(3);
  if (!work.open(2)) return;
  if (work.document.exists) replyReport(work, MEMORY);
  else if (isLegacy) reply.integer(0);
  else reply.emptyArray();
}

const INDEX: Report = {
  only: { kind: 'array', error: EXPECTED_ARRAY },
  noKey: NO_PATH,
  noMatch: NO_PATH,
  reply: (work, array) => work.call.reply.integer(search(work, array, boundAt(work.call, 4), boundAt(work.call, 5))),
};

export function indexOf(call: Call, work: Workspace): void {
  if (Number.isNaN(boundAt(call, 4)) || Number.isNaN(boundAt(call, 5))) return;
  if (call.argc > 6) return call.wrongArity();
  work.readPath(2);
  if (!work.open()) return;
  const wanted = work.readJson(3, 'ERR ');
  if (wanted === null) return;
  if (!work.document.exists) return call.reply.error(NO_PATH);
  work.given.overText(wanted);
  replyReport(work, INDEX);
}

function boundAt(call: Call, i: number): number {
  return i < call.argc ? call.clampedInteger(i, BAD_INTEGER) : 0;
}

/** Returns the index of an element. A negative one counts from the end, and one outside means the nearest element. */
export function nearestIndex(index: number, length: number): number {
  return Math.max(0, index < 0 ? length + index : Math.min(index, length - 1));
}

/** `stop` is not included, and 0 means the end. */
function search({ values, given, evaluator, budget }: Workspace, array: Ref, start: number, stop: number): number {
  const length = values.length(array);
  const end = stop > 0 ? Math.min(stop, length) : length + stop;
  const wantedBytes = given.size(ROOT);
  let index = nearestIndex(start, length);
  for (let element = values.element(array, index); index < end; element = values.next(element), index++) {
    const size = values.size(element);
    budget.skip(size);
    // Equal values differ in size only by the signs of zeros, so a large value is not read for each small element.
    if (2 * size > wantedBytes && evaluator.comparer.areEqual(values, element, given, ROOT, true)) return index;
  }
  return -1;
}
