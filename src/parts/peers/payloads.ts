/**
 * Payloads: the messages between config servers as payloads of frames.
 *
 * Raft's messages have a binary format of their own (raft/wire.ts). The others are rare and small, and use JSON. What
 * arrives is copied field by field, so unexpected data is dropped. A field that is missing or has another type is a
 * BAD_MESSAGE and ends the connection. Unknown fields are ignored, so a newer version may add some.
 */
import { asBuffer, CacheError, JsonFields } from '../../base';
import { decodeMessage, encodeMessage } from '../../raft';
import type { Opinions, ForwardedRequest, PeerMessage } from './messages';
import type { FrameKind } from './frames';

const REASONS = ['silent', 'refused'] as const;

/** The kinds of frames that contain messages. */
export type MessageKind = PeerMessage['kind'] & FrameKind;

/** Encodes the payload. The kind of the frame is the kind of the message. */
export function encodePayload(message: PeerMessage): Uint8Array {
  switch (message.kind) {
    case 'raft':
      return encodeMessage(message.message);
    case 'opinions':
      return jsonOf(message.opinions);
    case 'request':
      return jsonOf({ number: message.number, ...message.request });
    case 'answer':
      return jsonOf({ number: message.number, answer: message.answer });
  }
}

/** Decodes a payload. The result has no reference to its bytes. @throws CacheError BAD_MESSAGE */
export function decodePayload(kind: MessageKind, payload: Uint8Array): PeerMessage {
  if (kind === 'raft') return { kind, message: decodeMessage(payload) };
  const fields = JsonFields.parse(asBuffer(payload).toString(), kind);
  switch (kind) {
    case 'opinions':
      return { kind, opinions: readOpinions(fields) };
    case 'request':
      return { kind, number: fields.number('number'), request: readRequest(fields) };
    case 'answer':
      return { kind, number: fields.number('number'), answer: fields.text('answer') };
  }
}

function readOpinions(fields: JsonFields): Opinions {
  const isWithdrawn = fields.any('isWithdrawn');
  if (typeof isWithdrawn !== 'boolean') throw new CacheError('BAD_MESSAGE', 'opinions.isWithdrawn is not a boolean');
  const down = fields.items('down').map((item) => ({
    memberId: item.text('memberId'),
    forMs: item.number('forMs'),
    why: item.word('why', REASONS) as (typeof REASONS)[number],
  }));
  return { isWithdrawn, down };
}

function readRequest(fields: JsonFields): ForwardedRequest {
  return { words: fields.texts('words'), by: fields.text('by'), requestId: fields.text('requestId') };
}

function jsonOf(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value));
}
