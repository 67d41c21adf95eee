/**
 * Strings in pieces. The draft has the full length from the start, so commands can be replayed on it as they are: bytes
 * that they get wrong are in a later piece.
 */
import { areSame, PIECE_BYTES, SNAPSHOT_BYTES_MAX, textsOf, type Kind } from './kind';

/** BITFIELD may have added to a number that lies across the end of a piece. */
const OVERLAP_BYTES = 64;

export const stringKind: Kind = {
  length: 'STRLEN',
  follows: ['APPEND', 'BITFIELD', 'SETBIT', 'SETRANGE'],
  hasNamedElements: false,
  catchesUp: false,
  async *copy(transfer) {
    const { key, target, value } = transfer;
    for (let done = 0; done === 0 || done < transfer.length;) {
      const from = Math.max(0, done - OVERLAP_BYTES);
      const to = done + (value.sizeBytes <= SNAPSHOT_BYTES_MAX ? SNAPSHOT_BYTES_MAX : PIECE_BYTES);
      const { changes, replies } = await transfer.read([['GETRANGE', key, from, to - 1]]);
      const [text] = textsOf(replies);
      if (done === 0) {
        transfer.isSnapshot = text.length === transfer.length;
        transfer.add([transfer.length === 0 ? ['SET', target, ''] : ['SETRANGE', target, transfer.length - 1, '\0']]);
      }
      transfer.add(changes.map((change) => transfer.replayOf(change)));
      for (let at = 0; at < text.length; at += PIECE_BYTES)
        transfer.add([['SETRANGE', target, from + at, text.subarray(at, at + PIECE_BYTES)]]);
      done = to;
      yield;
    }
  },
  async *areEqual(pair, length) {
    for (let at = 0; at < length; at += PIECE_BYTES) {
      const [original, copy] = await pair.askBoth(['GETRANGE', pair.key, at, at + PIECE_BYTES - 1]);
      if (!areSame(original, copy)) return false;
      yield;
    }
    return true;
  },
};
