/**
 * ReplyConverter: reads one whole RESP2 reply and writes it in RESP3.
 *
 * RESP2 does not say whether an array is a map or a string is a number, so a *form* says what to expect. A value that
 * does not fit its form, such as an error or a null, is copied. So each form reads one value and writes one, whatever a
 * server sends. The depth of calls depends on the form, and not on the reply.
 */
import { ascii, Bytes, CR, EMPTY_BUFFER, LF, MINUS, Output, ZERO } from '../../../base';
import { AggregateHead, HEAD_BYTES_MAX, replyEnd, replyTypes, writeHead } from '../../../resp';

const { ARRAY, BULK, DOUBLE, ERROR, INTEGER, MAP, VERBATIM } = replyTypes;
const NULL = ascii('_\r\n');
const TRUE = ascii('#t\r\n');
const FALSE = ascii('#f\r\n');
const JSON_NUMBER = /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i;
const TEXT_FORMAT = ascii('txt:');

export type Form = (reply: ReplyConverter) => void;

export class ReplyConverter {
  readonly out = new Output();
  buffer: Uint8Array = EMPTY_BUFFER;
  /** Where the next value begins. */
  at = 0;
  end = 0;
  private readonly head = new AggregateHead();
  private readonly content = new Bytes();

  begin(buffer: Uint8Array, start: number, end: number): void {
    this.buffer = buffer;
    this.at = start;
    this.end = end;
  }

  /** The length of the next value if it is an array; else -1. */
  arrayLength(): number {
    const { at, buffer, end, head } = this;
    return buffer[at] === ARRAY && head.read(buffer, at, end) ? head.count : -1;
  }

  /** The content of the next value if it is a bulk string; else null. It is valid until the next call. */
  string(): Bytes | null {
    const { at, buffer, end } = this;
    if (buffer[at] !== BULK || buffer[at + 1] === MINUS) return null;
    return this.content.set(buffer, buffer.indexOf(LF, at) + 1, replyEnd(buffer, at, end) - 2);
  }

  /** Goes to the first element of the array whose length was just asked for. */
  enter(): void {
    this.at = this.head.position;
  }

  skip(): void {
    this.at = replyEnd(this.buffer, this.at, this.end);
  }

  writeHead(type: number, count: number): void {
    const { out } = this;
    out.reserve(HEAD_BYTES_MAX);
    out.position = writeHead(out.buffer, out.position, type, count);
  }
}

/** Only the nulls change. */
export const plain: Form = (reply) => {
  const { buffer, out } = reply;
  let copied = reply.at;
  for (let left = 1; left > 0; left--) {
    const { at } = reply;
    const length = reply.arrayLength();
    if (length < 0) reply.skip();
    else reply.enter();
    left += Math.max(0, length);
    if (buffer[at + 1] !== MINUS || (buffer[at] !== BULK && buffer[at] !== ARRAY)) continue;
    out.bytes(buffer, copied, at);
    out.constant(NULL);
    copied = reply.at;
  }
  out.bytes(buffer, copied, reply.at);
};

export const double: Form = (reply) => {
  const text = reply.string();
  if (text === null || hasLineEnd(text)) return plain(reply);
  reply.out.byte(DOUBLE);
  copyContent(reply, text);
};

export const verbatim: Form = (reply) => {
  const text = reply.string();
  if (text === null) return plain(reply);
  reply.writeHead(VERBATIM, TEXT_FORMAT.length + text.length);
  reply.out.constant(TEXT_FORMAT);
  copyContent(reply, text);
};

export const boolean: Form = (reply) => {
  if (reply.buffer[reply.at] !== INTEGER) return plain(reply);
  reply.out.constant(reply.buffer[reply.at + 1] === ZERO ? FALSE : TRUE);
  reply.skip();
};

/** Any value but an error becomes the only element of an array. */
export const wrapped: Form = (reply) => {
  if (reply.buffer[reply.at] !== ERROR) reply.writeHead(ARRAY, 1);
  plain(reply);
};

/** A JSON text such as `2` or `[2.5,null]` becomes an array of numbers and nulls. */
export const jsonNumbers: Form = (reply) => {
  const text = reply.string()?.toLatin1();
  if (text === undefined) return plain(reply);
  const words = () => text.matchAll(/[^[\],]+/g);
  let count = 0;
  for (const _ of words()) count++;
  reply.skip();
  reply.writeHead(ARRAY, count);
  for (const [word] of words()) {
    const line = JSON_NUMBER.test(word)
      ? ascii(`${/[.e]/i.test(word) ? ',' : ':'}${word.replace(/\.0$/, '')}\r\n`)
      : NULL;
    reply.out.bytes(line, 0, line.length);
  }
};

/** An array of one value becomes a map, in which the value has this name. */
export function named(name: string): Form {
  const head = ascii(`%1\r\n+${name}\r\n`);
  return (reply) => {
    if (reply.arrayLength() !== 1) return plain(reply);
    reply.enter();
    reply.out.constant(head);
    plain(reply);
  };
}

function hasLineEnd({ buffer, start, end }: Bytes): boolean {
  return buffer.indexOf(CR, start) < end || buffer.indexOf(LF, start) < end;
}

function copyContent(reply: ReplyConverter, { buffer, start, end }: Bytes): void {
  reply.at = end + 2;
  reply.out.bytes(buffer, start, reply.at);
}

/** An array, a set or a push. The last of the forms is also that of all further elements. */
export function aggregate(type: number, forms: readonly Form[]): Form {
  return (reply) => {
    const length = reply.arrayLength();
    if (length < 0) return plain(reply);
    reply.enter();
    reply.writeHead(type, length);
    for (let i = 0; i < length; i++) (forms[Math.min(i, forms.length - 1)] ?? plain)(reply);
  };
}

export function array(...forms: Form[]): Form {
  return aggregate(ARRAY, forms);
}

/** Names and values in turn become a map. @param fields the forms of some values, by their names in lower case */
export function map(fields: Readonly<Record<string, Form>> = {}, other = plain): Form {
  const names = Object.keys(fields);
  return inTwos(MAP, (reply) => {
    let form = other;
    for (const name of names) if (reply.string()?.is(name) === true) form = fields[name];
    plain(reply);
    form(reply);
  });
}

/** Names and values in turn become an array of pairs. */
export function pairs(value: Form): Form {
  return inTwos(ARRAY, (reply) => {
    reply.writeHead(ARRAY, 2);
    plain(reply);
    value(reply);
  });
}

function inTwos(type: number, convertTwo: (reply: ReplyConverter) => void): Form {
  return (reply) => {
    const length = reply.arrayLength();
    if (length % 2 !== 0) return plain(reply);
    reply.enter();
    reply.writeHead(type, length / 2);
    for (let i = 0; i < length; i += 2) convertTwo(reply);
  };
}

/** An array of pairs becomes a map. An element that is no pair becomes a name without a value. */
export const mapOfPairs: Form = (reply) => {
  const length = reply.arrayLength();
  if (length < 0) return plain(reply);
  reply.enter();
  reply.writeHead(MAP, length);
  for (let i = 0; i < length; i++) {
    const isPair = reply.arrayLength() === 2;
    if (isPair) reply.enter();
    plain(reply);
    if (isPair) plain(reply);
    else reply.out.constant(NULL);
  }
};
