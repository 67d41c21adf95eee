/**
 * Documents in an RDB, as values of the module type ReJSON-RL. Version 3 is written, because Redis and Valkey read it.
 *
 *   version 0   a tree of fields, in which each value begins with its kind (RedisJSON 1)
 *   version 2   the JSON text, and a number; if that is not 0, two strings about a search index
 *   version 3   the JSON text
 *   version 4   CBOR (Redis 8.8)
 *
 * Every version becomes text and passes the parser, so only canonical text is ever stored.
 */
import { Bytes, discardGradually } from '../../base';
import { Int64, INT64_SPELLING_BYTES } from '../../storage/int64';
import type { ValueDecoder } from '../../storage/rdb/decode';
import {
  beginModuleString,
  expectModuleField,
  MODULE_STRING,
  readModuleDouble,
  readModuleString,
  readModuleUnsigned,
  writeModuleString,
} from '../../storage/rdb/modules';
import type { RdbReader } from '../../storage/rdb/reader';
import type { RdbWriter } from '../../storage/rdb/writer';
import type { Steps } from '../../storage/value-type';
import { cborToText } from './cbor';
import type { JsonDocument } from './document/document';
import { GradualText } from './document/gradual';
import { ROOT } from './document/reader';
import { doubleText } from './text/numbers';
import { escapeInto } from './text/strings';
import { closerOf, COLON, COMMA, DEPTH_MAX, DOCUMENT_BYTES_MAX, OPEN_ARRAY, OPEN_OBJECT, QUOTE } from './text/syntax';
import { TextBuffer } from './text/text-buffer';

/** A longer document is not joined into one text for the compressor. */
const COMPRESSED_BYTES_MAX = 1024 * 1024;
/** The kinds of version 0. */
const KINDS = { null: 1, string: 2, double: 4, integer: 8, boolean: 16, object: 32, array: 64, member: 128 };
/** Redis has written signed integers with the opcode for them, and with that for unsigned ones. */
const INTEGER_OPCODES = [1, 2];
const INVALID = 'a JSON document is invalid, too deep or too large';

const converted = new TextBuffer();

export function encodeDocument({ values }: JsonDocument, writer: RdbWriter): void {
  if (values.size(ROOT) <= COMPRESSED_BYTES_MAX) return writeModuleString(writer, values.text(ROOT));
  beginModuleString(writer, values.size(ROOT));
  values.write(ROOT, writer.out);
}

export function* decodeDocument(into: ValueDecoder<JsonDocument>, reader: RdbReader): Steps {
  const version = into.moduleVersion;
  if (version === 2 || version === 3) {
    expectModuleField(reader, MODULE_STRING);
    const long = yield* into.longString(reader);
    const document = into.open();
    if (long === null) store(document, reader.string(into.text), reader);
    else yield* into.paced(storeLong(document, long, reader));
  } else {
    converted.clear();
    if (version === 0) readTree(reader, converted, 0);
    else if (version !== 4 || !cborToText(readModuleString(reader, into.text), converted)) reader.fail(INVALID);
    store(into.open(), converted.view(), reader);
    converted.clear();
  }
  if (version === 2 && readModuleUnsigned(reader) > 0) {
    readModuleString(reader, into.text);
    readModuleString(reader, into.text);
  }
}

function store(document: JsonDocument, input: Bytes, reader: RdbReader): void {
  if (reader.isFailed) return;
  const text = document.parser.parse(input);
  if (text === null) reader.fail(`a JSON document is refused: ${document.parser.error}`);
  else document.replace(ROOT, text);
  document.parser.release();
}

function* storeLong(document: JsonDocument, text: Uint8Array, reader: RdbReader): Steps {
  const isStored = text.length <= DOCUMENT_BYTES_MAX && (yield* new GradualText(document, text).store());
  if (!isStored) store(document, new Bytes(text), reader);
  document.parser.release();
  discardGradually(text.buffer as ArrayBuffer);
}

function readTree(reader: RdbReader, out: TextBuffer, depth: number): void {
  if (depth > DEPTH_MAX || out.length > DOCUMENT_BYTES_MAX) return reader.fail(INVALID);
  switch (readModuleUnsigned(reader)) {
    case KINDS.null:
      return out.ascii('null');
    case KINDS.boolean:
      return out.ascii(String(readModuleString(reader, new Bytes()).is('1')));
    case KINDS.string:
      return readString(reader, out);
    case KINDS.integer:
      return readInteger(reader, out);
    case KINDS.double:
      return out.ascii(doubleText(readModuleDouble(reader)));
    case KINDS.array:
      return readContainer(reader, out, OPEN_ARRAY, depth + 1);
    case KINDS.object:
      return readContainer(reader, out, OPEN_OBJECT, depth + 1);
    default:
      return reader.fail(INVALID);
  }
}

function readContainer(reader: RdbReader, out: TextBuffer, opener: number, depth: number): void {
  const count = readModuleUnsigned(reader);
  out.byte(opener);
  for (let i = 0; i < count && !reader.isFailed; i++) {
    if (i > 0) out.byte(COMMA);
    if (opener === OPEN_OBJECT) {
      if (readModuleUnsigned(reader) !== KINDS.member) return reader.fail(INVALID);
      readString(reader, out);
      out.byte(COLON);
    }
    readTree(reader, out, depth);
  }
  out.byte(closerOf(opener));
}

function readString(reader: RdbReader, out: TextBuffer): void {
  out.byte(QUOTE);
  escapeInto(readModuleString(reader, new Bytes()), out);
  out.byte(QUOTE);
}

function readInteger(reader: RdbReader, out: TextBuffer): void {
  if (!INTEGER_OPCODES.includes(reader.length())) return reader.fail(INVALID);
  const integer = new Int64();
  reader.wideLength(integer);
  out.reserve(INT64_SPELLING_BYTES);
  out.length = integer.spell(out.buffer, out.length);
}
