/**
 * SLOTCACHE HISTORY, by which a restore fetches the files of the past; see persistence/history-files.ts.
 */
import { Bytes } from '../../../base';
import { HISTORY_READ_BYTES } from '../../../storage';
import type { NodeCall } from '../node-call';
import { failureOf } from '../persistence/paths';

export const historyHandlers = {
  'SLOTCACHE HISTORY'(call: NodeCall): void {
    const failure = failureOf(() => {
      if (call.argc === 2) call.reply.bulk(Bytes.of(JSON.stringify(call.node.persistence.history.list())));
      else if (call.argc === 4) noteRestored(call);
      else if (call.argc === 5) replyPiece(call);
      else call.reply.error('ERR syntax error');
    });
    if (failure !== null) call.reply.error(`ERR the history cannot be read: ${failure}`);
  },
};

function noteRestored(call: NodeCall): void {
  const second = call.integer(2);
  if (Number.isNaN(second)) return;
  if (second < 0) return call.reply.error('ERR syntax error');
  call.node.persistence.history.noteRestored(second, call.arg(3).copy());
  call.reply.ok();
}

function replyPiece(call: NodeCall): void {
  const { persistence, world } = call.node;
  const set = call.integer(2);
  const offset = Number.isNaN(set) ? NaN : call.integer(4);
  if (Number.isNaN(offset)) return;
  const path = offset < 0 ? null : persistence.history.pathOf(set, call.arg(3).toString());
  if (path === null) return call.reply.error('ERR the history does not have this file any more');
  const piece = Buffer.allocUnsafe(HISTORY_READ_BYTES);
  const file = world.files.open(path);
  try {
    call.reply.bulkAt(piece, 0, file.read(piece, 0, piece.length, offset));
  } finally {
    file.close();
  }
}
