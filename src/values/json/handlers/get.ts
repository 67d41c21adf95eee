/** JSON.GET and JSON.MGET. With one path and no option, the stored text goes directly into the reply. */
import { BRIEF_BYTES_MAX, type Call } from '../../../parts/call';
import { NONE, ROOT } from '../document/reader';
import type { IntList } from '../path/lists';
import { isLegacyPath } from '../path/parser';
import { escapeInto } from '../text/strings';
import { CLOSE_ARRAY, CLOSE_OBJECT, COLON, COMMA, OPEN_ARRAY, OPEN_OBJECT, QUOTE } from '../text/syntax';
import type { TextSink } from '../text/text-buffer';
import { BAD_REPLY_FORMAT, FORMAT_NEEDS_RESP3, NO_PATH } from './errors';
import { beginBulk, endBulk, formatAt, Printer, type Format } from './replies';
import type { Workspace } from './workspace';

const OPTIONS = ['indent', 'newline', 'space', 'format', 'noescape'] as const;

export function get(call: Call, work: Workspace): void {
  if (call.argc > 3 || (call.argc === 3 && optionAt(call, 2) !== null)) return getWithOptions(call, work);
  if (!work.readPath(2).isSimple) work.expectLong();
  if (!work.open()) return;
  if (!work.document.exists) return call.reply.null();
  if (work.select() && !replyMatches(work, 0)) call.reply.error(NO_PATH);
}

export function getMany(call: Call, work: Workspace): void {
  const { reply, argc } = call;
  const { error } = work.readPath(argc - 1);
  const start = reply.out.length;
  reply.array(argc - 2);
  for (let i = 1; i < argc - 1; i++) {
    const isSelected = work.tryOpen(i) && work.document.exists && error === null && work.select();
    if (!isSelected || !replyMatches(work, reply.out.length - start)) reply.null();
  }
}

/** Replies nothing, and returns false, if a legacy path has no match. */
function replyMatches(work: Workspace, repliedBytes: number): boolean {
  const { call, matches, values, path } = work;
  if (path.isLegacy && matches.length === 0) return false;
  const count = path.isLegacy ? 1 : matches.length;
  let bytes = path.isLegacy ? 0 : Math.max(2, count + 1);
  for (let i = 0; i < count; i++) {
    const size = values.size(matches.items[i]);
    if (i > 0) work.budget.read(size);
    bytes += size;
  }
  if (bytes > BRIEF_BYTES_MAX) work.expectLong();
  call.checkResultSize(repliedBytes + bytes);
  const { out } = call.reply;
  beginBulk(out, bytes);
  writeMatches(work, path.isLegacy, out);
  endBulk(out);
  return true;
}

function writeMatches({ matches, values }: Workspace, isLegacy: boolean, out: TextSink): void {
  if (isLegacy) return values.write(matches.items[0], out);
  out.byte(OPEN_ARRAY);
  for (let i = 0; i < matches.length; i++) {
    if (i > 0) out.byte(COMMA);
    values.write(matches.items[i], out);
  }
  out.byte(CLOSE_ARRAY);
}

function optionAt(call: Call, i: number): (typeof OPTIONS)[number] | null {
  const word = call.arg(i);
  if (isLegacyPath(word)) for (const option of OPTIONS) if (word.is(option)) return option;
  return null;
}

function getWithOptions(call: Call, work: Workspace): void {
  work.expectLong();
  const { reply } = call;
  const printer = new Printer(work);
  const paths = work.results;
  let format: Format | null = 'STRING';
  for (let i = 2; i < call.argc; i++) {
    const option = optionAt(call, i);
    if (option === null) paths.push(i);
    if (option === null || option === 'noescape') continue;
    if (option === 'format' && reply.protocol === 2 && paths.length === 0) return reply.error(FORMAT_NEEDS_RESP3);
    i++;
    if (i === call.argc) return call.wrongArity();
    if (option === 'format') format = formatAt(call, i);
    else printer[option] = call.arg(i);
    if (format === null || format === 'STRINGS') return reply.error(BAD_REPLY_FORMAT);
  }
  if (paths.length === 0) paths.push(call.argc);
  if (!work.open()) return;
  if (!work.document.exists) return reply.null();
  try {
    if (format !== 'STRING' && reply.protocol === 3) replyExpanded(work, paths, printer, format);
    else if (paths.length > 1) replyByPath(work, paths, printer);
    else if (print(work, work.readPath(paths.items[0]).isLegacy, printer)) printer.flush();
  } finally {
    printer.discard();
  }
}

function print(work: Workspace, isLegacy: boolean, printer: Printer): boolean {
  if (!work.select()) return false;
  if (isLegacy && work.matches.length === 0) return work.fail(NO_PATH);
  writeMatches(work, isLegacy, printer);
  return true;
}

/** Replies an object with a member for each path that is well-formed. One JSONPath makes all of them JSONPaths. */
function replyByPath(work: Workspace, paths: IntList, printer: Printer): void {
  const { call, text, given, document } = work;
  let isLegacy = true;
  // The parser drops the paths that are repeated, if it gets them as the names of an object.
  text.byte(OPEN_OBJECT);
  for (let i = 0; i < paths.length; i++) {
    const path = work.readPath(paths.items[i]);
    isLegacy &&= path.isLegacy;
    if (path.error !== null) continue;
    if (text.length > 1) text.byte(COMMA);
    text.byte(QUOTE);
    escapeInto(call.arg(paths.items[i]), text);
    text.ascii(`":${paths.items[i]}`);
  }
  text.byte(CLOSE_OBJECT);
  const distinct = document.parser.parse(text.view());
  if (distinct === null) return call.reply.error(document.parser.error);
  const first = given.overText(distinct).first(ROOT);
  printer.byte(OPEN_OBJECT);
  for (let name = first; name !== NONE; name = given.next(given.valueAfter(name))) {
    if (name !== first) printer.byte(COMMA);
    given.write(name, printer);
    printer.byte(COLON);
    work.readPath(given.number(given.valueAfter(name)));
    if (!print(work, isLegacy, printer)) return;
  }
  printer.byte(CLOSE_OBJECT);
  printer.flush();
}

function replyExpanded(work: Workspace, paths: IntList, printer: Printer, format: Format): void {
  const { call, matches, values } = work;
  const { reply } = call;
  const start = reply.out.length;
  reply.array(paths.length);
  for (let i = 0; i < paths.length; i++) {
    if (work.readPath(paths.items[i]).error === null) work.select();
    else matches.clear();
    reply.array(matches.length);
    for (let j = 0; j < matches.length; j++) {
      printer.expand(values, matches.items[j], format);
      call.checkResultSize(reply.out.length - start);
    }
  }
}
