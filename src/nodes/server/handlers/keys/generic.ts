/**
 * Generic commands: operations on keys with values of any type. Expiry is in expire.ts, iteration over all keys in
 * scan.ts, OBJECT in object.ts.
 *
 * A key's name and value are stored in one block. So renaming a key or moving it to another database is a copy and
 * a deletion: RENAME and MOVE copy all bytes of a string or a packed collection. A large collection is not copied;
 * only its owner changes.
 */
import { NO_SUCH_KEY, visitKeys, WRONG, type Call } from '../../../../parts/call';
import { DB_OUT_OF_RANGE, type generic, type Handlers } from '../../../../commands';
import type { Database } from '../../../../storage';
import { TYPE_NAMES } from '../../../../values';
import type { NodeCall, NodeHandler } from '../../node-call';
import { waitingHandlers } from '../waiting';
import { dumpHandlers } from './dump';
import { expireHandlers } from './expire';
import { migrate } from './migrate';
import { objectHandlers } from './object';
import { scanHandlers } from './scan';
import { sortHandlers } from './sort';

const SAME_OBJECT = 'ERR source and destination objects are the same';

export const genericHandlers: Handlers<typeof generic, NodeHandler> = {
  ...dumpHandlers,
  ...expireHandlers,
  ...objectHandlers,
  ...scanHandlers,
  ...sortHandlers,
  ...waitingHandlers,
  MIGRATE: migrate,
  'RESTORE-ASKING': (call) => dumpHandlers.RESTORE(call),

  COPY(call) {
    let target = call.database;
    let mayReplace = false;
    for (let i = 3; i < call.argc; i++) {
      if (call.is(i, 'replace')) {
        mayReplace = true;
      } else if (call.is(i, 'db') && i + 1 < call.argc) {
        const database = databaseOf(call, ++i);
        if (database === null) return;
        target = database;
      } else {
        return call.syntaxError();
      }
    }
    if (target === call.database && call.arg(1).equals(call.arg(2))) return call.reply.error(SAME_OBJECT);
    const record = call.lookup(1);
    if (record === 0) return call.reply.integer(0);
    if (!mayReplace && target.peek(call.arg(2)) !== 0) return call.reply.integer(0);
    const oldType = call.node.keyEvents.typeToReplace(target, call.arg(2));
    target.putCopy(call.arg(2), record);
    call.changed();
    call.notify('copy_to', 2, target);
    call.node.keyEvents.replaced(target, call.arg(2), oldType);
    call.reply.integer(1);
  },

  DEL: remove,

  EXISTS(call) {
    call.reply.integer(visitKeys(call, 1, exists));
  },

  MOVE(call) {
    const target = databaseOf(call, 2);
    if (target === null) return;
    const { database } = call;
    if (target === database) return call.reply.error(SAME_OBJECT);
    const key = call.arg(1);
    const record = database.find(key);
    if (record === 0 || target.peek(key) !== 0) return call.reply.integer(0);
    target.putMoved(key, database, key, record);
    call.changed(1, 'move_from');
    call.notify('move_to', 1, target);
    call.reply.integer(1);
  },

  RENAME(call) {
    if (rename(call, true) !== WRONG) call.reply.ok();
  },

  RENAMENX(call) {
    const renamed = rename(call, false);
    if (renamed !== WRONG) call.reply.integer(renamed);
  },

  TOUCH(call) {
    call.reply.integer(visitKeys(call, 1, touch));
  },

  TYPE(call) {
    const record = call.peek(1);
    call.reply.simple(record === 0 ? 'none' : TYPE_NAMES[call.keyspace.records.type(record)]);
  },

  // DEL frees large values in steps too.
  UNLINK: remove,
};

function exists(call: Call, i: number): boolean {
  return call.peek(i) !== 0;
}

function touch(call: Call, i: number): boolean {
  return call.touch(i) !== 0;
}

function remove(call: NodeCall): void {
  const keys = visitKeys(call, 1, removeKey);
  call.node.deletions.deleted(call, keys);
  call.reply.integer(keys);
}

function removeKey(call: Call, i: number): boolean {
  const existed = call.database.delete(call.arg(i));
  if (existed) call.changed(1, 'del', i);
  return existed;
}

/** Renames the key in argument 1 to argument 2. Returns 1 if it was renamed, else 0, or WRONG after the error reply. */
function rename(call: Call, mayReplace: boolean): number {
  const { database } = call;
  const from = call.arg(1);
  const to = call.arg(2);
  const record = database.find(from);
  if (record === 0) return call.failWith(WRONG, NO_SUCH_KEY);
  if (from.equals(to) || (!mayReplace && database.peek(to) !== 0)) return 0;
  const oldType = call.node.keyEvents.typeToReplace(database, to);
  database.putMoved(to, database, from, record);
  call.changed(1, 'rename_from');
  call.notify('rename_to', 2);
  call.node.keyEvents.replaced(database, to, oldType);
  return 1;
}

/** The database whose index is argument i; null after the error reply. */
function databaseOf(call: Call, i: number): Database | null {
  const index = call.int32(i);
  if (Number.isNaN(index)) return null;
  if (call.keyspace.isDatabaseIndex(index)) return call.keyspace.database(index);
  return call.failWith(null, DB_OUT_OF_RANGE);
}
