/**
 * MIGRATE: moves keys to another server.
 *
 * The handler runs twice. First it blocks the command and starts a Migration. When that is over, it deletes the keys that
 * the target has stored, and replies. So the deletion passes the checks of Dispatch, and its reply waits like that of any
 * write. After a failure a key may be on both servers, but never on neither.
 */
import { NO_KEYS, propagateDeletion, type Parked } from '../../../../parts/call';
import type { CommandArgument } from '../../../../resp';
import type { NodeCall } from '../../node-call';
import { Migration, type MigrationRequest } from './migration';

const KEY_NOT_EMPTY = 'ERR When using MIGRATE KEYS option, the key argument must be set to the empty string';
const CANNOT_WAIT = 'ERR MIGRATE cannot run within a transaction or a script; send it by itself';
const CHANGED = 'ERR a key has changed during MIGRATE, so none was deleted; send it again with REPLACE';
const UNBLOCKED = 'IOERR MIGRATE was interrupted, and no key was deleted';
const KEY_AT = 3;
const OPTIONS_AT = 6;
const DEFAULT_TIMEOUT_MS = 1000;
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

const migrations = new WeakMap<Parked, Migration>();

export function migrate(call: NodeCall): void {
  if (call.retried !== null) return conclude(call, migrations.get(call.retried)!);
  const request = parseRequest(call);
  if (request === null) return;
  if (!call.mayBlock) return call.reply.error(CANNOT_WAIT);
  let at = request.keysStart;
  while (at < request.keysEnd && call.peek(at) === 0) at++;
  if (at === request.keysEnd) return call.reply.simple('NOKEY');
  for (; at < request.keysEnd; at++) if (call.peek(at) !== 0) call.dumps.requireRoom(call.database, call.peek(at));
  call.block({
    ...NO_KEYS,
    timeoutMs: 0,
    replyTimeout: (reply) => reply.error(UNBLOCKED),
    onEnd: () => migration.release(),
  });
  const parked = call.session.parked!;
  const migration = new Migration(call.node, call.dumps, parked, request);
  migrations.set(parked, migration);
  migration.begin();
}

function conclude(call: NodeCall, { error, request, stored, watcher }: Migration): void {
  if (!request.copies) {
    const refusal = watcher.isTouched ? CHANGED : (call.node.gate?.reasonAgainstWrites ?? null);
    if (refusal !== null) return call.reply.error(refusal);
    for (let at = request.keysStart; at < request.keysEnd; at++) {
      const isDeleted = stored[at] === 1 && call.database.delete(call.arg(at));
      if (!isDeleted) continue;
      propagateDeletion(call, at);
      call.changed(1, 'del', at);
    }
  }
  if (error === null) call.reply.ok();
  else call.reply.error(error);
}

/** Returns null after the error reply. */
function parseRequest(call: NodeCall): MigrationRequest | null {
  const options = { copies: false, replaces: false, keysStart: KEY_AT, keysEnd: KEY_AT + 1 };
  const greeting: CommandArgument[][] = [];
  for (let i = OPTIONS_AT; i < call.argc && options.keysStart === KEY_AT; i++) {
    if (call.is(i, 'copy')) options.copies = true;
    else if (call.is(i, 'replace')) options.replaces = true;
    else if (call.is(i, 'auth') && i + 1 < call.argc) greeting[0] = ['AUTH', call.arg(++i).copy()];
    else if (call.is(i, 'auth2') && i + 2 < call.argc)
      greeting[0] = ['AUTH', call.arg(++i).copy(), call.arg(++i).copy()];
    else if (call.is(i, 'keys') && call.arg(KEY_AT).length === 0) {
      options.keysStart = i + 1;
      options.keysEnd = call.argc;
    } else {
      if (call.is(i, 'keys')) call.reply.error(KEY_NOT_EMPTY);
      else call.syntaxError();
      return null;
    }
  }
  const timeoutMs = call.clampedInteger(5);
  if (Number.isNaN(timeoutMs) || call.int64(4) === null) return null;
  const port = call.clampedInteger(2);
  if (Number.isNaN(port)) return null;
  greeting.push(['SELECT', call.arg(4).copy()]);
  return {
    ...options,
    target: { host: call.shortText(1), port },
    greeting,
    timeoutMs: timeoutMs > 0 ? Math.min(timeoutMs, TIMEOUT_MS_MAX) : DEFAULT_TIMEOUT_MS,
  };
}
