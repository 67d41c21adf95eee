/**
 * Reads lists from untrusted RDB bytes: element by element, as one ziplist, or as nodes that are ziplists or listpacks.
 * A list is stored packed if the limits allow it.
 */
import { Bytes } from '../../base';
import type { List } from './list';
import { LISTPACK_EMPTY_BYTES } from '../../storage/structures/listpack';
import { countElements, NO_LISTPACK, NOT_PACKED } from '../../storage/rdb/checks';
import { NODE_PACKED, NODE_PLAIN, RDB_LIST, RDB_LIST_QUICKLIST_2, RDB_LIST_ZIPLIST } from '../../storage/rdb/format';
import { listpackOfZiplist } from '../../storage/rdb/legacy';
import { ListpackBuilder } from '../../storage/rdb/listpack-builder';
import type { RdbReader } from '../../storage/rdb/reader';

/** Reads into `list`, which must point at a missing key. Returns false if the list is empty or the reader has failed. */
export function decodeList(list: List, type: number, reader: RdbReader): boolean {
  const text = new Bytes();
  if (type === RDB_LIST) readElements(list, reader, text);
  else if (type === RDB_LIST_ZIPLIST) appendNode(list, reader, listpackOfZiplist(reader.string(text)));
  else readNodes(list, reader, text, type === RDB_LIST_QUICKLIST_2);
  if (reader.isFailed || list.length === 0) return false;
  list.repack(false);
  return true;
}

function readElements(list: List, reader: RdbReader, text: Bytes): void {
  list.expect(Infinity, Infinity);
  for (let left = reader.length(); left > 0; left--) {
    const element = reader.string(text);
    if (reader.isFailed) return;
    list.pushTail(element);
  }
}

function readNodes(list: List, reader: RdbReader, text: Bytes, hasKinds: boolean): void {
  for (let left = reader.length(); left > 0; left--) {
    const kind = hasKinds ? reader.length() : NODE_PACKED;
    const bytes = reader.string(text);
    if (reader.isFailed) return;
    if (kind === NODE_PACKED) appendNode(list, reader, hasKinds ? bytes : listpackOfZiplist(bytes));
    else if (kind === NODE_PLAIN) appendNode(list, reader, listpackOf(bytes));
    else return reader.fail('a node of a list has an unknown kind');
  }
}

/** Appends a node, unless it has no elements. */
function appendNode(list: List, reader: RdbReader, bytes: Bytes | null): void {
  const count = bytes === null ? NO_LISTPACK : countElements(bytes);
  if (bytes === null || count === NO_LISTPACK) return reader.fail(NOT_PACKED);
  if (count > 0) list.appendNode(bytes, count);
}

function listpackOf(element: Bytes): Bytes {
  const builder = new ListpackBuilder(LISTPACK_EMPTY_BYTES + element.length);
  builder.append(element);
  return builder.finish();
}
