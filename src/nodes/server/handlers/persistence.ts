/**
 * Persistence commands: SAVE, BGSAVE, LASTSAVE, BGREWRITEAOF and SHUTDOWN. They belong to the server family;
 * server.ts adds them to its handlers.
 *
 * Only one snapshot runs at a time. If another one is running, the reply is an error or says that this one is
 * scheduled after it. In a transaction snapshots are always scheduled, because they must not contain half of the
 * transaction. The replies are Redis'.
 */
import { NO_KEYS } from '../../../parts/call';
import type { Handlers, server } from '../../../commands';
import { UNBLOCKED } from '../../../parts/sessions';
import { CANNOT_SHUT_DOWN } from '../error-replies';
import type { NodeCall, NodeHandler } from '../node-call';
import type { ShutdownOptions } from '../persistence/shutdown';

const SAVING_ALREADY = 'ERR Background save already in progress';
const OTHER_SNAPSHOT =
  "ERR Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to schedule a BGSAVE " +
  'whenever possible.';
const REWRITING_ALREADY = 'ERR Background append only file rewriting already in progress';
const CANNOT_REWRITE =
  "ERR Can't execute an AOF background rewriting. Please check the server logs for more information.";
const NO_SHUTDOWN = 'ERR No shutdown in progress.';
/** Redis replies no more than this; the details are in the log. */
const FAILED = 'ERR';

type ServerHandlers = Handlers<typeof server, NodeHandler>;
type Names = 'BGREWRITEAOF' | 'BGSAVE' | 'LASTSAVE' | 'SAVE' | 'SHUTDOWN';

export const persistenceHandlers: Pick<ServerHandlers, Names> = {
  BGREWRITEAOF(call) {
    const { persistence } = call.node;
    const { rewrites } = persistence;
    if (rewrites.isBusy) return call.reply.error(REWRITING_ALREADY);
    if (persistence.isSnapshotRunning || isInTransaction(call)) {
      persistence.schedule(rewrites);
      call.reply.simple('Background append only file rewriting scheduled');
    } else if (rewrites.begin()) {
      call.reply.simple('Background append only file rewriting started');
    } else {
      call.reply.error(CANNOT_REWRITE);
    }
  },

  BGSAVE(call) {
    if (call.argc === 2 && call.is(1, 'cancel')) return cancelSave(call);
    const schedules = call.argc === 2 && call.is(1, 'schedule');
    if (call.argc > 1 && !schedules) return call.syntaxError();
    const { persistence } = call.node;
    const { saves } = persistence;
    if (saves.running !== null) return call.reply.error(SAVING_ALREADY);
    if (persistence.isSnapshotRunning || isInTransaction(call)) {
      if (!schedules && !isInTransaction(call)) return call.reply.error(OTHER_SNAPSHOT);
      persistence.schedule(saves);
      call.reply.simple('Background saving scheduled');
    } else if (saves.begin()) {
      call.reply.simple('Background saving started');
    } else {
      call.reply.error(FAILED);
    }
  },

  LASTSAVE(call) {
    call.reply.integer(call.node.persistence.saves.lastSavedAt);
  },

  SAVE(call) {
    const { saves } = call.node.persistence;
    if (saves.running !== null) return call.reply.error(SAVING_ALREADY);
    if (saves.save() === null) call.reply.ok();
    else call.reply.error(FAILED);
  },

  SHUTDOWN(call) {
    let saves = false;
    let skipsSave = false;
    let aborts = false;
    let isForced = false;
    let isHurried = false;
    for (let i = 1; i < call.argc; i++) {
      if (call.is(i, 'save')) saves = true;
      else if (call.is(i, 'nosave')) skipsSave = true;
      else if (call.is(i, 'abort')) aborts = true;
      else if (call.is(i, 'force')) isForced = true;
      else if (call.is(i, 'now')) isHurried = true;
      else return call.syntaxError();
    }
    const hasOthers = saves || skipsSave || isForced || isHurried;
    if ((saves && skipsSave) || (aborts && hasOthers)) return call.syntaxError();
    const { gracefulShutdown } = call.node;
    if (aborts) {
      if (gracefulShutdown.abort()) call.reply.ok();
      else call.reply.error(NO_SHUTDOWN);
      return;
    }
    const { busyRefusal } = call.node.states;
    if (busyRefusal !== null && !skipsSave) return call.reply.error(busyRefusal);
    const options: ShutdownOptions = {
      isForced,
      isHurried,
      ...(saves ? { saves } : skipsSave ? { saves: false } : {}),
    };
    switch (gracefulShutdown.begin(options)) {
      case 'ready':
        call.session.closing = true;
        break;
      case 'waiting':
        waitForShutdown(call);
        break;
      case 'failed':
        call.reply.error(CANNOT_SHUT_DOWN);
        break;
    }
  },
};

/** A cancelled save is not a failed one, so writes go on. A save point or a move that needs a save begins another. */
function cancelSave({ node, reply }: NodeCall): void {
  const { saves } = node.persistence;
  if (saves.running !== null) {
    saves.abandon();
    reply.simple('Background saving cancelled');
  } else if (saves.isScheduled) {
    saves.isScheduled = false;
    reply.simple('Scheduled background saving cancelled');
  } else {
    reply.error('ERR Background saving is currently not in progress or scheduled');
  }
}

/** Blocks the client until the node stops, which is the only successful outcome. */
function waitForShutdown(call: NodeCall): void {
  const { session } = call;
  const { sessions } = call.node.gracefulShutdown;
  call.block({
    ...NO_KEYS,
    timeoutMs: 0,
    replyTimeout: (reply) => reply.error(UNBLOCKED),
    onEnd: () => sessions.delete(session),
  });
  sessions.add(session);
}

/** Whether EXEC runs the command. */
function isInTransaction({ mayBlock }: NodeCall): boolean {
  return !mayBlock;
}
