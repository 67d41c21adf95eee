/**
 * JSON.SET and JSON.MSET. They replace the matches of a path; a simple path without a match adds its last name to an
 * object. As in Redis, a place at which the value would be nested too deeply is left as it is.
 */
import type { Bytes } from '../../../base';
import { BRIEF_BYTES_MAX, type Call } from '../../../parts/call';
import { NAME_FRAME_BYTES, NONE, ROOT, type Ref } from '../document/reader';
import type { FloatType } from '../text/float-arrays';
import { DOCUMENT_BYTES_MAX, TOO_LARGE } from '../text/syntax';
import { NOT_AT_ROOT } from './errors';
import { anyValue, type Workspace } from './workspace';

const FLOAT_TYPES: readonly FloatType[] = ['bf16', 'fp16', 'fp32', 'fp64'];

export function set(call: Call, work: Workspace): void {
  const { reply } = call;
  let condition: 'nx' | 'xx' | null = null;
  let floats: FloatType | null = null;
  for (let i = 4; i < call.argc; i++) {
    if (condition === null && call.is(i, 'nx')) condition = 'nx';
    else if (condition === null && call.is(i, 'xx')) condition = 'xx';
    else {
      if (call.is(i, 'fpha')) floats = floatTypeAt(call, i + 1);
      if (call.is(i, 'fpha') ? floats === null : !checkInputFormat(work, i)) return;
      i++;
    }
  }
  const path = work.readPath(2);
  if (!path.isSimple || call.arg(3).length > BRIEF_BYTES_MAX) work.expectLong();
  if (!work.open()) return;
  const text = work.readJson(3, '', floats);
  if (text === null) return;
  const { exists } = work.document;
  if (exists ? condition === 'nx' && path.isRoot : condition === 'xx') return reply.null();
  if (path.isRoot || !exists) return setRoot(work, text);
  if (!work.select()) return;
  if (work.matches.length > 0 && condition !== 'nx') replaceMatches(work, text);
  else if (condition === 'xx') reply.null();
  else if (checkAddable(work)) addAtPath(work, text, work.evaluator.find(path.last));
}

function floatTypeAt(call: Call, i: number): FloatType | null {
  const type = FLOAT_TYPES.find((word) => i < call.argc && call.is(i, word)) ?? null;
  if (i === call.argc) call.wrongArity();
  else if (type === null) call.reply.error('ERR invalid FPHA type');
  return type;
}

/** Checks that argument i begins the option FORMAT, which Redis accepts but does not document. */
export function checkInputFormat(work: Workspace, i: number): boolean {
  const { call } = work;
  if (!call.is(i, 'format')) call.syntaxError();
  else if (i + 1 === call.argc) call.wrongArity();
  else if (call.shortText(i + 1) === 'BSON') work.fail('ERR FORMAT BSON is not supported; send the value as JSON');
  else return ['JSON', 'STRING'].includes(call.shortText(i + 1)) || work.fail('ERR wrong format');
  return false;
}

export function replyWritten(work: Workspace, count: number): void {
  work.changed(count);
  if (count > 0) work.call.reply.ok();
  else work.call.reply.null();
}

export function setRoot(work: Workspace, text: Bytes): void {
  if (!work.path.isRoot) return work.call.reply.error(NOT_AT_ROOT);
  work.document.replace(ROOT, text);
  replyWritten(work, 1);
}

export function replaceMatches(work: Workspace, text: Bytes): void {
  const { values, document, results: places } = work;
  const targets = work.choose(anyValue);
  targets.keepOutermost(values);
  let growth = 0;
  for (let i = 0; i < targets.length; i++) {
    const value = targets.value(i);
    if (!work.hasDepthFor(value, document.parser.depth)) continue;
    places.push(value);
    growth += text.length - values.size(value);
  }
  if (!work.admit(growth)) return;
  for (let i = 0; i < places.length; i++) document.replace(places.items[i], text);
  replyWritten(work, places.length);
}

/** Checks that the path, whose matches have been selected, is one that may add a value. */
export function checkAddable(work: Workspace): boolean {
  const { path, matches } = work;
  if (!path.isSimple) return work.fail('Err wrong static path');
  return path.last!.kind === 'name' || matches.length > 0 || work.fail('ERR array index out of range');
}

/** Adds the last name of the path to `parent` if that is possible, and replies. */
export function addAtPath(work: Workspace, text: Bytes, parent: Ref): void {
  const { path, values } = work;
  if (work.matches.length > 0 || !canAdd(work, parent)) return work.call.reply.null();
  const name = path.text(path.last!);
  const commaBytes = values.first(parent) === NONE ? 0 : 1;
  if (!work.admit(commaBytes + name.length + NAME_FRAME_BYTES + text.length)) return;
  work.document.addMember(parent, name, text);
  replyWritten(work, 1);
}

function canAdd(work: Workspace, parent: Ref): boolean {
  return (
    parent !== NONE && work.values.kind(parent) === 'object' && work.hasDepthFor(parent, work.document.parser.depth + 1)
  );
}

/**
 * As in Redis, all paths are evaluated before the first change, also if a key is named twice. The plan has for each triple
 * the routes of its places, and then END. The complement of a route stands for a new member of the object there.
 */
const END = 2 ** 30;

export function setMany(call: Call, work: Workspace): void {
  if (call.argc % 3 !== 1) return call.wrongArity();
  if (!planMany(call, work)) return;
  work.budget.lift();
  const plan = work.results.items;
  for (let i = 1, at = 0; i < call.argc; i += 3, at++) {
    const { isRoot } = work.readPath(i + 1);
    work.open(i);
    const text = work.readJson(i + 2)!;
    if (isRoot) work.document.replace(ROOT, text);
    let count = Number(isRoot);
    for (; plan[at] !== END; at++) count += Number(setAtRoute(work, plan[at], text));
    work.changed(count, i);
  }
  call.reply.ok();
}

function planMany(call: Call, work: Workspace): boolean {
  const { results: plan, document, values } = work;
  // Any two triples may have the same key, so the largest document must have room for all that is written below a root.
  let largestBytes = 0;
  let addedBytes = 0;
  for (let i = 1; i < call.argc; i += 3) {
    const path = work.readPath(i + 1);
    const planned = plan.length;
    if (!work.open(i)) return false;
    if (!path.isRoot && !document.exists) return work.fail(NOT_AT_ROOT);
    if (!path.isRoot && !planPlaces(work)) return false;
    const text = work.readJson(i + 2);
    if (text === null) return false;
    largestBytes = Math.max(largestBytes, path.isRoot ? text.length : values.size(ROOT));
    if (!path.isRoot) addedBytes += (plan.length - planned) * text.length + path.texts.length + NAME_FRAME_BYTES + 1;
    plan.push(END);
  }
  call.keyspace.ledger?.requireRoom(addedBytes);
  return largestBytes + addedBytes <= DOCUMENT_BYTES_MAX || call.isReplay || work.fail(TOO_LARGE);
}

function planPlaces(work: Workspace): boolean {
  const { results: plan, routes, matches } = work;
  const first = routes.length;
  if (!work.select(routes)) return false;
  if (matches.length === 0) {
    if (!checkAddable(work)) return false;
    work.evaluator.select(routes, work.path.last);
    if (routes.length > first) plan.push(~first);
    return true;
  }
  const targets = work.choose(anyValue);
  targets.keepOutermost(work.values);
  for (let i = 0; i < targets.length; i++) plan.push(first + targets.match(i));
  return true;
}

function setAtRoute(work: Workspace, route: number, text: Bytes): boolean {
  const { document, values, path } = work;
  const value = work.routes.follow(route < 0 ? ~route : route, values);
  if (route < 0) {
    const name = path.text(path.last!);
    if (!canAdd(work, value) || values.member(value, name) !== NONE) return false;
    document.addMember(value, name, text);
  } else {
    if (value === NONE || !work.hasDepthFor(value, document.parser.depth)) return false;
    document.replace(value, text);
  }
  return true;
}
