/** JSON.DEL, JSON.CLEAR, JSON.TOGGLE and JSON.STRAPPEND. */
import { Bytes } from '../../../base';
import { propagateDeletion, type Call } from '../../../parts/call';
import { fixedWord } from '../../../storage';
import { NONE, ROOT } from '../document/reader';
import { isNumeric } from '../path/comparer';
import { QUOTE } from '../text/syntax';
import { EXPECTED_STRING, NO_BOOLEAN, NO_STRING } from './errors';
import { anyValue, ofKind, type Choice, type Workspace } from './workspace';
import { EMPTY_ARRAY, EMPTY_OBJECT } from '../document/document';

const JSON_SET = fixedWord('JSON.SET');
const ROOT_PATH = fixedWord('$');
const TRUE = Bytes.of('true');
const FALSE = Bytes.of('false');
const ZERO = Bytes.of('0');
const isBoolean = ofKind('boolean');
const isString = ofKind('string');

export function remove(call: Call, work: Workspace): void {
  const { document, values } = work;
  const { isRoot } = work.readPath(2);
  if (!work.open()) return;
  if (!document.exists) return call.reply.integer(0);
  if (!work.select()) return;
  const targets = work.choose(anyValue);
  targets.keepOutermost(values);
  if (targets.length === 0) return call.reply.integer(0);
  if (isRoot) document.removeKey();
  else {
    for (let i = 0; i < targets.length; i++) document.remove(targets.value(i));
    if (values.first(ROOT) === NONE) settleEmptyRoot(call, work);
  }
  call.changed(1, 'json.del');
  call.reply.integer(targets.length);
}

/** Redis removes a document that has become empty, and Valkey keeps it. What is propagated means the same to both. */
function settleEmptyRoot(call: Call, { document, values }: Workspace): void {
  if (call.isReplay && call.keyspace.keepsEmptyRoots) {
    if (call.isPropagating)
      call.propagate(4).fixed(JSON_SET).word(call.arg(1)).fixed(ROOT_PATH).word(values.text(ROOT));
  } else {
    document.removeKey();
    propagateDeletion(call, 1);
  }
}

const isClearable: Choice = (values, value) => {
  const kind = values.kind(value);
  if (isNumeric(kind)) return values.number(value) !== 0;
  return (kind === 'array' || kind === 'object') && values.first(value) !== NONE;
};

export function clear(call: Call, work: Workspace): void {
  if (call.argc > 3) return call.wrongArity();
  work.readPath(2);
  if (!work.open() || !work.select()) return;
  const targets = work.choose(isClearable);
  targets.keepOutermost(work.values);
  for (let i = 0; i < targets.length; i++) {
    const kind = work.values.kind(targets.value(i));
    work.document.replace(targets.value(i), isNumeric(kind) ? ZERO : kind === 'array' ? EMPTY_ARRAY : EMPTY_OBJECT);
  }
  work.changed(targets.length);
  call.reply.integer(targets.length);
}

export function toggle(call: Call, work: Workspace): void {
  const { targets, results } = work;
  if (!work.prepare(2, isBoolean, NO_BOOLEAN) || !work.admit(targets.length)) return;
  for (let i = 0; i < targets.length; i++) {
    const wasTrue = work.values.isTrue(targets.value(i));
    work.document.replace(targets.value(i), wasTrue ? FALSE : TRUE);
    results.items[targets.match(i)] = wasTrue ? 0 : 1;
  }
  work.changed(targets.length);
  if (work.path.isLegacy) call.reply.bulk(results.items[work.lastMatch] === 1 ? TRUE : FALSE);
  else work.replyIntegers();
}

export function appendToStrings(call: Call, work: Workspace): void {
  const { targets, results } = work;
  const hasPath = call.argc > 3;
  if (!work.prepare(hasPath ? 2 : call.argc, isString, NO_STRING)) return;
  if (targets.length === 0) return work.replyIntegers();
  const text = work.readJson(hasPath ? 3 : 2, 'ERR ');
  if (text === null) return;
  if (text.at(0) !== QUOTE) return call.reply.error(EXPECTED_STRING);
  if (!work.admit(targets.length * (text.length - 2))) return;
  for (let i = 0; i < targets.length; i++) {
    work.document.append(targets.value(i), text);
    results.items[targets.match(i)] = work.values.length(targets.value(i));
  }
  work.changed();
  work.replyIntegers();
}
