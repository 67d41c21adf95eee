/**
 * Commands on whole databases: count the keys, delete them all, swap two databases. They belong to the server
 * family; server.ts adds them to its handlers.
 *
 * Emptying a database is O(1) for any size: its tables are detached and freed in the background. So a plain FLUSHDB
 * or FLUSHALL does not block other clients. Only with SYNC is the memory freed before the reply, because SYNC
 * promises that.
 */
import { sum } from '../../../../base';
import { DB_OUT_OF_RANGE, type Handlers, type server } from '../../../../commands';
import type { Database } from '../../../../storage';
import type { NodeCall, NodeHandler } from '../../node-call';
import type { Session } from '../../session';

const INVALID_FIRST_INDEX = 'ERR invalid first DB index';
const INVALID_SECOND_INDEX = 'ERR invalid second DB index';

export const databaseHandlers = {
  DBSIZE(call) {
    call.reply.integer(call.database.visibleSize);
  },

  FLUSHALL(call) {
    if (!isFlushMode(call)) return call.syntaxError();
    const { keyspace } = call;
    const keys = sum(keyspace.usedDatabases(), ({ size }) => size);
    call.node.deletions.flushing(call, 'FLUSHALL', keys);
    call.changed(keys);
    keyspace.flushAll();
    if (isSync(call)) keyspace.reclaim(() => false);
    // Propagated even if there was no key, because replicas may have some.
    call.propagateUnchanged();
    // Any earlier, the empty file would get the stream position of the data before this command.
    persistFlush(call);
    call.reply.ok();
  },

  FLUSHDB(call) {
    if (!isFlushMode(call)) return call.syntaxError();
    const { keyspace, database } = call;
    call.node.deletions.flushing(call, `FLUSHDB ${database.index}`, database.size);
    call.changed(database.size);
    keyspace.flush(database.index);
    call.propagateUnchanged();
    if (isSync(call)) keyspace.reclaim(() => false);
    call.reply.ok();
  },

  SWAPDB(call) {
    const first = call.int32(1, INVALID_FIRST_INDEX, INVALID_FIRST_INDEX);
    if (Number.isNaN(first)) return;
    const second = call.int32(2, INVALID_SECOND_INDEX, INVALID_SECOND_INDEX);
    if (Number.isNaN(second)) return;
    const { keyspace, node } = call;
    if (!keyspace.isDatabaseIndex(first) || !keyspace.isDatabaseIndex(second)) return call.reply.error(DB_OUT_OF_RANGE);
    const [a, b] = [keyspace.database(first), keyspace.database(second)];
    node.deletions.flushing(call, `SWAPDB ${first} ${second}`, a === b ? 0 : a.size + b.size);
    keyspace.swap(first, second);
    // A session keeps the database index that it selected. This also applies to a session that replays a journal
    // and is not among the node's clients.
    for (const session of node.sessions.values()) moveSession(session, a, b);
    if (!node.sessions.has(call.session.id)) moveSession(call.session, a, b);
    call.changed();
    call.reply.ok();
  },
} satisfies Partial<Handlers<typeof server, NodeHandler>>;

/** Moves a session that uses one of two databases to the other one. */
function moveSession(session: Session, a: Database, b: Database): void {
  if (session.database === a) session.database = b;
  else if (session.database === b) session.database = a;
}

/** Makes sure that deleted data do not come back from disk. In a transaction this happens after its last command. */
function persistFlush({ isReplay, mayBlock, node, session }: NodeCall): void {
  // While a journal is replayed from disk, more commands follow, and the files on disk may be their source.
  if (isReplay && !session.isFromMaster) return;
  const { persistence } = node;
  if (mayBlock) persistence.dataRemoved();
  else node.tasks.betweenCommands(() => persistence.dataRemoved());
}

function isFlushMode(call: NodeCall): boolean {
  return call.argc === 1 || (call.argc === 2 && (call.is(1, 'sync') || call.is(1, 'async')));
}

/** Whether the memory must be free before the reply. */
function isSync(call: NodeCall): boolean {
  return call.argc === 2 && call.is(1, 'sync');
}
