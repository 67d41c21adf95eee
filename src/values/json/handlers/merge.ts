/** JSON.MERGE (RFC 7396). As in Redis, a patch for a missing key or member is stored as it is, with its nulls. */
import type { Bytes } from '../../../base';
import type { Call } from '../../../parts/call';
import { NONE, ROOT, type JsonReader, type Ref } from '../document/reader';
import { escapedName } from '../path/comparer';
import { CLOSE_OBJECT, COLON, COMMA, OPEN_OBJECT } from '../text/syntax';
import { TOO_DEEP } from './errors';
import { addAtPath, checkAddable, checkInputFormat, replaceMatches, replyWritten, setRoot } from './set';
import { anyValue, CHANGE_STEPS, type Workspace } from './workspace';

export function merge(call: Call, work: Workspace): void {
  for (let i = 4; i < call.argc; i += 2) if (!checkInputFormat(work, i)) return;
  const path = work.readPath(2);
  if (!work.open()) return;
  const patch = work.readJson(3);
  if (patch === null) return;
  if (!work.document.exists) return setRoot(work, patch);
  if (!work.select()) return;
  if (work.matches.length > 0) return mergeMatches(work, patch);
  if (!checkAddable(work)) return;
  const parent = work.evaluator.find(path.last);
  if (parent !== NONE && !work.hasDepthFor(parent, work.document.parser.depth + 1)) call.reply.error(TOO_DEEP);
  else addAtPath(work, patch, parent);
}

function mergeMatches(work: Workspace, patch: Bytes): void {
  const { values, matches, routes } = work;
  const targets = work.choose(anyValue);
  targets.keepOutermost(values);
  // Matches that overlap are merged in their order, each into what the earlier ones have left.
  const overlap = targets.length < matches.length;
  const isObject = work.given.overText(patch).kind(ROOT) === 'object';
  if (!isObject && !overlap) return replaceMatches(work, patch);
  if (overlap) work.select(routes);
  work.budget.read(matches.length * patch.length);
  if (matches.length > 1) work.budget.spend(matches.length * countMembers(work.given, ROOT) * CHANGE_STEPS);
  if (!work.admit(matches.length * patch.length)) return;
  let count = 0;
  for (let i = 0; i < matches.length; i++) {
    const value = overlap ? routes.follow(i, values) : targets.value(i);
    if (value === NONE || !work.hasDepthFor(value, work.document.parser.depth)) continue;
    mergeInto(work, value, ROOT);
    count++;
  }
  if (count > 0) work.markWritten();
  replyWritten(work, count);
}

/** Each member of a patch, at any level, may be one change. */
function countMembers(given: JsonReader, patch: Ref): number {
  if (given.kind(patch) !== 'object') return 0;
  let count = 0;
  for (let name = given.first(patch); name !== NONE; name = given.next(given.valueAfter(name))) {
    count += 1 + countMembers(given, given.valueAfter(name));
  }
  return count;
}

function mergeInto(work: Workspace, target: Ref, patch: Ref): void {
  const { document, values, given } = work;
  if (given.kind(patch) !== 'object' || values.kind(target) !== 'object') {
    return document.replace(target, withoutNulls(work, patch));
  }
  for (let name = given.first(patch); name !== NONE; name = given.next(given.valueAfter(name))) {
    const value = given.valueAfter(name);
    const member = values.member(target, escapedName(given, name));
    if (given.kind(value) === 'null') {
      if (member !== NONE) document.remove(member);
    } else if (member === NONE) document.addMember(target, escapedName(given, name), withoutNulls(work, value));
    else mergeInto(work, member, value);
  }
}

/** Returns what a patch makes of a value that is not an object. */
function withoutNulls(work: Workspace, patch: Ref): Bytes {
  work.text.length = 0;
  writeWithoutNulls(work, patch);
  return work.text.view();
}

function writeWithoutNulls(work: Workspace, patch: Ref): void {
  const { given, text } = work;
  if (given.kind(patch) !== 'object') return given.write(patch, text);
  text.byte(OPEN_OBJECT);
  const start = text.length;
  for (let name = given.first(patch); name !== NONE; name = given.next(given.valueAfter(name))) {
    const value = given.valueAfter(name);
    if (given.kind(value) === 'null') continue;
    if (text.length > start) text.byte(COMMA);
    given.write(name, text);
    text.byte(COLON);
    writeWithoutNulls(work, value);
  }
  text.byte(CLOSE_OBJECT);
}
