/**
 * FanOut: sends messages to many clients, and stores them once.
 *
 * Consecutive short messages for the same receivers are collected and passed on as one piece, because a pipeline of PUBLISH
 * would otherwise visit each subscriber once per message. `flush` must be called before a receiver can get anything else, and
 * before the set of receivers changes. Only the first byte of a message depends on the protocol.
 *
 * The payload of a long message is a piece of its own, so the receivers of all patterns and both protocols share it.
 */
import { ascii, KIB, Output, SharedBytes } from '../../base';
import type { Flushable, Turn } from '../../net';
import { replyTypes, ReplyWriter } from '../../resp';

const COLLECTED_BYTES_MAX = 8 * KIB;
/** A reference takes about a hundred bytes of the heap, and a few copies cost less time than sharing. */
const SHARED_BYTES_MIN = 512;
const COPIES_BYTES_MAX = 128 * KIB;
const LINE_END = new SharedBytes(ascii('\r\n'), 0, 2);

interface Receiver {
  readonly reply: ReplyWriter;
  /** The protocol of the client while its script has replaced that of `reply`. */
  readonly ownProtocol?: 2 | 3 | null;
}

/** A command of a script can cause a push to the client that runs the script. */
export function pushProtocolOf(client: Receiver): 2 | 3 {
  return client.ownProtocol ?? client.reply.protocol;
}

export abstract class FanOut<Client extends Receiver> implements Flushable {
  inTurn = false;
  private readonly collected = new ReplyWriter(new Output());
  /** The position of each collected message. */
  private readonly starts: number[] = [];
  private receivers: ReadonlySet<Client> | null = null;
  /** The last long payload of this turn. */
  private payload: SharedBytes | null = null;
  private readonly payloadEnd = {
    inTurn: false,
    flush: (): void => {
      this.payload?.release();
      this.payload = null;
    },
  };

  constructor(private readonly host: { readonly turn: Turn }) {}

  /** Returns null if the client is being closed. @param bytes the new memory that the push takes */
  protected abstract outputOf(client: Client, bytes: number): Output | null;
  protected written(_client: Client): void {}

  /** Returns the writer for a message up to its payload, which `end` adds. */
  begin(receivers: ReadonlySet<Client>): ReplyWriter {
    const { collected } = this;
    if (receivers !== this.receivers || collected.out.length > COLLECTED_BYTES_MAX) this.flush();
    this.receivers = receivers;
    this.starts.push(collected.out.length);
    this.host.turn.join(this);
    return collected;
  }

  /** @param isForPattern many other patterns may get the same payload, so it is shared even for one receiver */
  end(buffer: Uint8Array, start: number, end: number, isForPattern: boolean): void {
    if (end - start <= COLLECTED_BYTES_MAX) return this.collected.bulkAt(buffer, start, end);
    this.collected.raw(ascii(`$${end - start}\r\n`));
    this.pass(this.receivers!, buffer.subarray(start, end), isForPattern);
  }

  flush(): void {
    if (this.receivers !== null) this.pass(this.receivers, null);
  }

  /** Returns one copy for equal payloads that follow each other. It is valid until the next call or the end of the turn. */
  share(payload: Uint8Array): SharedBytes {
    if (this.payload?.bytes.equals(payload) === true) return this.payload;
    this.payloadEnd.flush();
    this.host.turn.join(this.payloadEnd);
    return (this.payload = new SharedBytes(payload, 0, payload.length));
  }

  private pass(receivers: ReadonlySet<Client>, payload: Uint8Array | null, mustShare = false): void {
    const { out: collected } = this.collected;
    const { length } = collected;
    const bytes = length === collected.position ? collected.buffer : collected.take();
    let newBytes = length + (payload?.length ?? 0);
    const isShared = mustShare || (newBytes >= SHARED_BYTES_MIN && newBytes * receivers.size > COPIES_BYTES_MAX);
    const byProtocol: Map<number, SharedBytes> | null = isShared ? new Map() : null;
    let body: SharedBytes | null = null;
    this.receivers = null;
    collected.position = 0;
    for (const client of receivers) {
      const out = this.outputOf(client, newBytes);
      if (out === null) continue;
      const type = pushProtocolOf(client) === 3 ? replyTypes.PUSH : replyTypes.ARRAY;
      if (bytes[0] !== type) for (const start of this.starts) bytes[start] = type;
      if (byProtocol === null) {
        out.bytes(bytes, 0, length);
      } else {
        if (!byProtocol.has(type)) byProtocol.set(type, new SharedBytes(bytes, 0, length));
        out.share(byProtocol.get(type)!);
        newBytes = SHARED_BYTES_MIN;
      }
      if (payload !== null && !isShared) {
        out.constant(payload);
        out.constant(LINE_END.bytes);
      } else if (payload !== null) {
        out.share((body ??= this.share(payload)));
        out.share(LINE_END);
      }
      this.written(client);
    }
    if (byProtocol !== null) for (const shared of byProtocol.values()) shared.release();
    this.starts.length = 0;
  }
}
