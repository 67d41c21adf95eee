/**
 * JSON documents in pieces. A document is read whole, because no command reads a bounded part of it. It is written by
 * commands that all modules understand alike: a large array or object is created empty, and then gets its children.
 * The text is only cut, never parsed, so numbers keep their form and members their order.
 */
import type { CommandWords } from '../servers/server-client';
import { PIECE_BYTES, textsOf, type Kind } from './kind';

/** Each level reads the text of its children once more. */
const CUT_DEPTH_MAX = 16;
/** What a word counts for besides its bytes. This limits the number of words in a piece. */
const WORD_BYTES = 64;
/** The modules differ in how a path must spell other names. An object with such a name is written whole. */
const PLAIN_NAME = /^"[^\\'"]{1,256}"$/;
const [QUOTE, BACKSLASH, COMMA, COLON, OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = Buffer.from('"\\,:[]{}');

export const jsonKind: Kind = {
  length: 'EXISTS',
  probe: (key) => ['JSON.TYPE', key],
  follows: [],
  hasNamedElements: false,
  catchesUp: false,
  async *copy(transfer) {
    transfer.requireRoom(1);
    const [text] = textsOf((await transfer.read([['JSON.GET', transfer.key, '.']])).replies);
    const piece: CommandWords[] = [];
    let bytes = 0;
    transfer.isSnapshot = true;
    for (const words of commandsOfDocument(transfer.target, text)) {
      piece.push(words);
      for (const word of words) bytes += WORD_BYTES + word.length;
      if (bytes < PIECE_BYTES) continue;
      bytes = 0;
      transfer.add(piece.splice(0));
      await transfer.write([]);
      yield;
    }
    transfer.add(piece);
  },
  async *areEqual(pair) {
    pair.requireRoom(2);
    const [original, copy] = textsOf(await pair.askBoth(['JSON.GET', pair.key, '.']));
    yield;
    return pair.payloads.areSameDocuments(original, copy);
  },
};

type Words = (string | Buffer)[];

/** The commands that create a document from its compact text. */
export function commandsOfDocument(key: Buffer, text: Buffer): Iterable<Words> {
  /** @param head the words that put a value at `path` */
  function* put(head: Words, path: string, value: Buffer, depth: number): Generator<Words> {
    if (value.length <= PIECE_BYTES || depth === CUT_DEPTH_MAX) {
      yield [...head, value];
    } else if (value[0] === OPEN_ARRAY) {
      yield [...head, '[]'];
      yield* append(path, value, depth);
    } else if (value[0] === OPEN_OBJECT && hasPlainNames(value)) {
      yield [...head, '{}'];
      for (const [name, member] of childrenOf(value))
        yield* put(['JSON.SET', key, `${path}[${name}]`], `${path}[${name}]`, member, depth + 1);
    } else yield [...head, value];
  }

  function* append(path: string, array: Buffer, depth: number): Generator<Words> {
    const head = ['JSON.ARRAPPEND', key, path];
    const small: Buffer[] = [];
    let bytes = 0;
    let index = 0;
    for (const [, element] of childrenOf(array)) {
      bytes += WORD_BYTES + element.length;
      if (bytes > PIECE_BYTES && small.length > 0) {
        yield [...head, ...small.splice(0)];
        bytes = element.length;
      }
      if (element.length <= PIECE_BYTES) small.push(element);
      else yield* put(head, `${path}[${index}]`, element, depth + 1);
      index++;
    }
    if (small.length > 0) yield [...head, ...small];
  }

  return put(['JSON.SET', key, '$'], '$', text, 0);
}

function hasPlainNames(object: Buffer): boolean {
  for (const [name] of childrenOf(object)) if (!PLAIN_NAME.test(name) || name.includes('\ufffd')) return false;
  return true;
}

/** The children of an array or object that is not empty. A name has its quotes, and is '' in an array. */
function* childrenOf(text: Buffer): Generator<[name: string, value: Buffer]> {
  let name = '';
  for (let start = 1, end; start < text.length; start = end + 1) {
    end = endOfValue(text, start);
    if (text[end] === COLON) name = text.toString('utf8', start, end);
    else yield [name, text.subarray(start, end)];
  }
}

/** The position of the comma, colon or bracket after a value or a name. */
function endOfValue(text: Buffer, start: number): number {
  let depth = 0;
  for (let at = start; at < text.length; at++) {
    const byte = text[at];
    if (byte === QUOTE) {
      for (at++; at < text.length && text[at] !== QUOTE; at++) if (text[at] === BACKSLASH) at++;
    } else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) depth++;
    else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) depth--;
    if (depth < 0 || (depth === 0 && (byte === COMMA || byte === COLON))) return at;
  }
  return text.length;
}
