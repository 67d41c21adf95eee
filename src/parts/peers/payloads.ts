/**
 * Payloads: the messages between config servers as payloads of frames.
 *
 * Raft's messages have a binary format of their own (raft/wire.ts). The others are rare and small, and use JSON. What
 * arrives is copied field by field, so unexpected data is dropped. A field that is missing or has another type is a
 * BAD_MESSAGE and ends the connection. Unknown fields are ignored, so a newer version may add some.
 */
import * as v from 'valibot';
import { asBuffer, readJson } from '../../base';
import { decodeMessage, encodeMessage } from '../../raft';
import { FORWARDED_REQUEST, OPINIONS, type PeerMessage } from './messages';
import type { FrameKind } from './frames';

const REQUEST = v.object({ number: v.number(), ...FORWARDED_REQUEST.entries });
const ANSWER = v.object({ number: v.number(), answer: v.string() });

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
  const text = asBuffer(payload).toString();
  switch (kind) {
    case 'opinions':
      return { kind, opinions: readJson(OPINIONS, text, kind) };
    case 'request': {
      const { number, ...request } = readJson(REQUEST, text, kind);
      return { kind, number, request };
    }
    case 'answer':
      return { kind, ...readJson(ANSWER, text, kind) };
  }
}

function jsonOf(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value));
}
