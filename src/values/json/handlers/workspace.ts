/**
 * Workspace: what the JSON handlers of one node share, and the stages that most of them go through.
 *
 * A write reads its path, opens its document, selects the matches and chooses its targets among them. Then it checks all
 * that could refuse it, and only then changes the targets. So a command that answers an error has changed nothing. Methods
 * that can fail write the error reply, and return false or null.
 */
import { isUtf8 } from 'node:buffer';
import { Bytes } from '../../../base';
import type { Call, Handler } from '../../../parts/call';
import type { JsonDocument } from '../document/document';
import { JsonReader, NONE, ROOT, type JsonKind, type Ref } from '../document/reader';
import { jsonType } from '../index';
import { Evaluator } from '../path/evaluator';
import { Budget } from '../path/limits';
import { IntList, Targets } from '../path/lists';
import { PathParser } from '../path/parser';
import { Path } from '../path/path';
import { Routes } from '../path/routes';
import type { FloatType } from '../text/float-arrays';
import { DEPTH_MAX, DOCUMENT_BYTES_MAX, TOO_LARGE } from '../text/syntax';
import { TextBuffer } from '../text/text-buffer';
import { BAD_UTF8, NO_KEY, NOT_A_DOCUMENT } from './errors';

export type JsonHandler = (call: Call, work: Workspace) => void;
export type Choice = (values: JsonReader, value: Ref) => boolean;

export const anyValue: Choice = () => true;
export const ofKind =
  (kind: JsonKind): Choice =>
  (values, value) =>
    values.kind(value) === kind;

/** What it costs to change one value. */
export const CHANGE_STEPS = 8;

const workspaces = new WeakMap<Call, Workspace>();

export function withWorkspace(handler: JsonHandler): Handler {
  return (call) => {
    let work = workspaces.get(call);
    if (work === undefined) {
      work = new Workspace(call);
      workspaces.set(call, work);
    }
    work.begin();
    try {
      handler(call, work);
    } finally {
      work.release();
    }
  };
}

export class Workspace {
  readonly document: JsonDocument;
  readonly values: JsonReader;
  /** Reads a text that is not in the document. */
  readonly given: JsonReader;
  readonly budget = new Budget();
  readonly path = new Path();
  readonly evaluator: Evaluator;
  readonly matches: IntList;
  readonly targets = new Targets();
  readonly routes: Routes;
  readonly text = new TextBuffer();
  /** For each match its result, or NONE if it has none. A result that is text is a range of `text`, and this is its start. */
  readonly results = new IntList();
  private readonly resultEnds = new IntList();
  private readonly view = new Bytes();
  private readonly pathParser = new PathParser(this.path, this.budget);

  constructor(readonly call: Call) {
    const { keyspace } = call;
    this.document = call.cursorOf(jsonType);
    this.values = this.document.values;
    this.given = new JsonReader(keyspace);
    this.evaluator = new Evaluator(keyspace, this.values, this.path, this.budget);
    this.matches = this.evaluator.matches;
    this.routes = new Routes(new JsonReader(keyspace), this.budget);
  }

  begin(): void {
    const { args, argc, isReplay, keyspace } = this.call;
    if (isReplay) this.budget.lift();
    else this.budget.begin(args.ends[argc - 1] - args.starts[0], keyspace.arena.usedBytes);
  }

  /** Gives up the memory that a large command has needed. */
  release(): void {
    this.matches.clear();
    this.targets.clear();
    this.routes.clear();
    this.results.clear();
    this.resultEnds.clear();
    this.evaluator.comparer.release();
    this.values.release();
    this.document.parser.release();
    if (this.text.length > 0) this.given.overText(this.view.set(this.text.clear().buffer, 0, 0));
  }

  fail(error: string): false {
    return this.call.fail(error);
  }

  /** Lets the slow log see a command that is otherwise taken to be short. */
  expectLong(): void {
    if (!this.call.isTimedAlone) this.call.timeAlone();
  }

  /** Parses argument i. If there is none, the path is the legacy one of the root. */
  readPath(i: number): Path {
    const { call, path } = this;
    if (i < call.argc) this.pathParser.parse(call.arg(i));
    else path.reset(true);
    if (path.error !== null && !isText(call.arg(i))) path.error = BAD_UTF8;
    return path;
  }

  /** Returns argument i as canonical text, valid until the next is read. Some commands put a code before syntax errors. */
  readJson(i: number, errorCode = '', floats: FloatType | null = null): Bytes | null {
    const { parser } = this.document;
    const input = this.call.arg(i);
    const text = parser.parse(input, floats);
    if (text === null)
      this.fail(parser.error === TOO_LARGE ? TOO_LARGE : isText(input) ? errorCode + parser.error : BAD_UTF8);
    return text;
  }

  /** Points `document` at the key in argument i, which may be missing. */
  open(i = 1): boolean {
    return this.tryOpen(i) || this.fail(NOT_A_DOCUMENT);
  }

  /** The same without an error reply. */
  tryOpen(i: number): boolean {
    const { call, document } = this;
    const { database } = call;
    const key = call.arg(i);
    const record = call.spec.isWrite ? database.find(key) : call.lookupKey(key);
    if (record !== 0 && call.spec.isWrite) database.probe?.opened(database, record);
    if (record !== 0 && call.keyspace.records.type(record) !== document.type) return false;
    document.open(database, key, record);
    if (record !== 0) this.budget.grant(this.values.size(ROOT));
    return true;
  }

  /** Fills `matches`. */
  select(routes: Routes | null = null): boolean {
    if (!this.document.exists) return this.fail(NO_KEY);
    if (this.path.error !== null) return this.fail(this.path.error);
    this.evaluator.select(routes);
    return true;
  }

  /** Fills `targets` from the matches. */
  choose(isChosen: Choice): Targets {
    const { matches, targets, values } = this;
    targets.clear();
    for (let i = 0; i < matches.length; i++) if (isChosen(values, matches.items[i])) targets.add(matches.items[i], i);
    this.budget.spend(targets.length * CHANGE_STEPS);
    targets.sort();
    return targets;
  }

  /** The first stages of a write that has a result for each match. The error is for a legacy path without a target. */
  prepare(pathAt: number, isChosen: Choice, legacyError: string | null): boolean {
    const { isLegacy } = this.readPath(pathAt);
    if (!this.open() || !this.select()) return false;
    if (this.choose(isChosen).length === 0 && isLegacy && legacyError !== null) return this.fail(legacyError);
    this.results.fill(NONE, this.matches.length);
    this.resultEnds.fill(NONE, this.matches.length);
    return true;
  }

  /** Whether a value with so many levels may stand in the place of this one. */
  hasDepthFor(value: Ref, levels: number): boolean {
    return levels === 0 || this.values.depth(value) + levels <= DEPTH_MAX;
  }

  /** The last check of a write: whether the document may grow by so many bytes. No limit applies after it. */
  admit(growthBytes: number): boolean {
    this.budget.lift();
    this.call.keyspace.ledger?.requireRoom(growthBytes);
    return growthBytes <= 0 || this.values.size(ROOT) + growthBytes <= DOCUMENT_BYTES_MAX || this.fail(TOO_LARGE);
  }

  /** Reports one change of the key in argument i, if any value has changed. */
  changed(count = 1, i = 1): void {
    if (count > 0) this.call.changed(1, this.call.eventOfCommand, i);
  }

  /** Tells WATCH and tracking of a write that may have left the document as it was. */
  markWritten(): void {
    const { database } = this.call;
    database.changing(database.peek(this.call.arg(1)));
  }

  /** Makes the end of `text`, from `start` on, the result of a match. */
  keepText(match: number, start: number): void {
    this.results.items[match] = start;
    this.resultEnds.items[match] = this.text.length;
  }

  textOf(match: number): Bytes {
    return this.view.set(this.text.buffer, this.results.items[match], this.resultEnds.items[match]);
  }

  /** The last match that is a target. Most writes answer a legacy path with its result. */
  get lastMatch(): number {
    let last = 0;
    for (let i = 0; i < this.targets.length; i++) last = Math.max(last, this.targets.match(i));
    return last;
  }

  replyIntegers(legacyMatch = this.lastMatch): void {
    const { reply } = this.call;
    const { items, length } = this.results;
    if (this.path.isLegacy) return reply.integer(items[legacyMatch]);
    reply.array(length);
    for (let i = 0; i < length; i++) {
      if (items[i] === NONE) reply.null();
      else reply.integer(items[i]);
    }
  }
}

function isText({ buffer, start, end }: Bytes): boolean {
  return isUtf8(buffer.subarray(start, end));
}
