/** The forms in which JSON values are replied: as compact text, as indented text, and as nested RESP. */
import { Bytes, MIB, Output, requireScratch } from '../../../base';
import type { Call } from '../../../parts/call';
import { HEAD_BYTES_MAX, replyTypes, writeHead, type ReplyWriter } from '../../../resp';
import { NONE, type JsonReader, type Ref } from '../document/reader';
import { BACKSLASH, COLON, COMMA, isCloser, isOpener, QUOTE } from '../text/syntax';
import type { TextSink } from '../text/text-buffer';
import type { Workspace } from './workspace';

const FORMATS = ['STRING', 'STRINGS', 'EXPAND1', 'EXPAND'] as const;

/** EXPAND is nested RESP3. EXPAND1 leaves strings, arrays and objects as JSON text. */
export type Format = (typeof FORMATS)[number];

export function formatAt(call: Call, i: number): Format | null {
  const word = call.shortText(i);
  return FORMATS.find((format) => format === word) ?? null;
}

export function beginBulk(out: Output, length: number): void {
  out.reserve(HEAD_BYTES_MAX);
  out.position = writeHead(out.buffer, out.position, replyTypes.BULK, length);
}

export function endBulk(out: Output): void {
  out.byte(13);
  out.byte(10);
}

export function fitsInt64(integer: bigint): boolean {
  return BigInt.asIntN(64, integer) === integer;
}

/** An integer beyond int64 becomes a double. */
export function replyNumber(reply: ReplyWriter, values: JsonReader, value: Ref): void {
  const number = values.number(value);
  if (values.kind(value) === 'number') return reply.double(number);
  if (Number.isSafeInteger(number)) return reply.integer(number);
  const exact = BigInt(values.text(value).toLatin1());
  if (fitsInt64(exact)) reply.int64(exact);
  else reply.double(number);
}

/** In the form of JSON.RESP, which `isMarked`, arrays and objects are arrays that begin with their bracket. */
export function replyNested(work: Workspace, values: JsonReader, value: Ref, isMarked: boolean): void {
  const { reply } = work.call;
  const kind = values.kind(value);
  work.budget.spend(2);
  if (kind === 'null') return reply.null();
  if (kind === 'boolean')
    return isMarked ? reply.simple(String(values.isTrue(value))) : reply.boolean(values.isTrue(value));
  if (kind === 'integer' || kind === 'number') return replyNumber(reply, values, value);
  if (kind === 'string') return replyString(work, values, value);
  const isObject = kind === 'object';
  const length = values.length(value);
  if (isMarked) {
    reply.array(1 + (isObject ? 2 * length : length));
    reply.simple(isObject ? '{' : '[');
  } else if (isObject) reply.map(length);
  else reply.array(length);
  for (let item = values.first(value); item !== NONE; item = values.next(item)) {
    if (isObject) {
      replyString(work, values, item);
      item = values.valueAfter(item);
    }
    replyNested(work, values, item, isMarked);
  }
}

export function replyString({ call, budget }: Workspace, values: JsonReader, value: Ref): void {
  const contents = values.string(value);
  budget.read(contents.length);
  call.reply.bulk(contents);
}

/** Printer: collects canonical text, lays it out as the options of JSON.GET say, and replies it as one string. */
export class Printer implements TextSink {
  indent = new Bytes();
  newline = this.indent;
  space = this.indent;
  private readonly out = new Output();
  private level = 0;
  private state: 'between' | 'opened' | 'string' | 'escape' = 'between';

  constructor(private readonly work: Workspace) {}

  bytes(source: Uint8Array, start: number, end: number): void {
    this.pay(end - start);
    if (this.isCompact) this.out.bytes(source, start, end);
    else for (let at = start; at < end; at++) this.byte(source[at]);
  }

  byte(byte: number): void {
    const { state, out } = this;
    if (this.isCompact) return out.byte(byte);
    if (state === 'string' || state === 'escape') {
      this.state = state === 'escape' ? 'string' : byte === QUOTE ? 'between' : byte === BACKSLASH ? 'escape' : state;
      return out.byte(byte);
    }
    if (isCloser(byte)) this.level--;
    // An empty array or object stays on one line.
    if (isCloser(byte) !== (state === 'opened')) this.breakLine();
    out.byte(byte);
    this.state = byte === QUOTE ? 'string' : isOpener(byte) ? 'opened' : 'between';
    if (isOpener(byte)) this.level++;
    else if (byte === COMMA) this.breakLine();
    else if (byte === COLON) this.repeat(this.space, 1);
  }

  /** Replies the text that was collected, and begins a new one. */
  flush(): void {
    const { out } = this.work.call.reply;
    beginBulk(out, this.out.length);
    out.append(this.out);
    endBulk(out);
    this.discard();
  }

  discard(): void {
    this.out.clear();
  }

  /** Replies a value in the format EXPAND or EXPAND1. */
  expand(values: JsonReader, value: Ref, format: Format): void {
    const kind = values.kind(value);
    const isText = format === 'EXPAND1' && (kind === 'string' || kind === 'array' || kind === 'object');
    if (!isText) return replyNested(this.work, values, value, false);
    values.write(value, this);
    this.flush();
  }

  private get isCompact(): boolean {
    return this.indent.length + this.newline.length + this.space.length === 0;
  }

  private breakLine(): void {
    this.repeat(this.newline, 1);
    this.repeat(this.indent, this.level);
  }

  private repeat({ buffer, start, end }: Bytes, count: number): void {
    if (start === end) return;
    this.pay(count * (end - start));
    for (let i = 0; i < count; i++) this.out.bytes(buffer, start, end);
  }

  private pay(bytes: number): void {
    this.work.budget.read(bytes);
    this.work.call.checkResultSize(this.out.length + bytes);
    if ((this.out.length % MIB) + bytes >= MIB) requireScratch(MIB + bytes);
  }
}
