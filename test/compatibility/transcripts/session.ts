/**
 * Stage and session: the interface between transcripts and servers.
 *
 * A *stage* is one way to reach a server (in process, over TCP, through the proxy, a real Redis). A *session*
 * is one connection to it. `WireSession` contains everything that all stages share, so a new stage only has to
 * transport bytes. Replies come strictly in order, so several commands may be sent before the first reply.
 */
import { PATIENCE_MS } from '../../harness/until';
import { readReply, type ReadReply } from './reply';

export interface Stage {
  /** The words of the name are those that `@not` and `@only` in a transcript refer to. */
  readonly name: string;
  readonly protocol: 2 | 3;
  /** Why the stage cannot run on this machine, or null if it can. */
  readonly skipped: string | null;
  /** The version of a real Redis. Undefined for our servers, which support the newest version that transcripts use. */
  readonly redisVersion?: string;
  /** The name by which transcripts ask for this oracle. */
  readonly oracleName?: string;
  /** Opens a new connection that speaks `protocol`. Starts the server if it does not run yet. */
  open(): Promise<StageSession>;
  /** Empties all databases. If it is missing, FLUSHALL is sent. */
  reset?(): Promise<void>;
  close(): Promise<void>;
}

export interface StageSession {
  /** Resolves when what `write` has sent has reached the server. */
  delivered?(): Promise<void>;
  /** Sends one command. Resolves with its reply as text, preceded by the pushes that came before it. */
  send(args: Buffer[]): Promise<string>;
  /** Sends raw bytes. */
  write(bytes: Buffer): void;
  /** Resolves with the next reply or push, or with `(closed)` if the connection has ended. */
  read(): Promise<string>;
  /** Closes the connection. Resolves when the server has closed it too. */
  close(): Promise<void>;
}

export const CLOSED = '(closed)';

type Waiter = (reply: ReadReply | null) => void;

/** A session over any transport of bytes. The transport calls `receive` and `ended`. */
export abstract class WireSession implements StageSession {
  private received = Buffer.alloc(0);
  private isEnded = false;
  private readonly arrived: ReadReply[] = [];
  private readonly waiters: Waiter[] = [];

  constructor(private protocol: 2 | 3 = 2) {}

  abstract write(bytes: Buffer): void;
  abstract close(): Promise<void>;

  async send(args: Buffer[]): Promise<string> {
    this.write(encode(args));
    const pushes: string[] = [];
    let reply = await this.next();
    // In RESP3 the only reply to these commands is a push.
    const expectsPush = /subscribe$/i.test(String(args[0]));
    while (reply !== null && reply.isPush && !expectsPush) {
      pushes.push(reply.text);
      reply = await this.next();
    }
    if (reply === null) return [...pushes, CLOSED].join('\n');
    this.noteProtocol(args, reply);
    this.check(reply);
    return [...pushes, reply.text].join('\n');
  }

  async read(): Promise<string> {
    const reply = await this.next();
    if (reply === null) return CLOSED;
    this.check(reply);
    return reply.text;
  }

  protected receive(bytes: Buffer): void {
    this.received = Buffer.concat([this.received, bytes]);
    let at = 0;
    for (let reply = this.replyAt(at); reply !== null; reply = this.replyAt(at)) {
      at = reply.next;
      const waiter = this.waiters.shift();
      if (waiter === undefined) this.arrived.push(reply);
      else waiter(reply);
    }
    this.received = this.received.subarray(at);
  }

  protected ended(): void {
    this.isEnded = true;
    for (const waiter of this.waiters.splice(0)) waiter(null);
  }

  private replyAt(at: number): ReadReply | null {
    return at < this.received.length ? readReply(this.received, at) : null;
  }

  private next(): Promise<ReadReply | null> {
    const reply = this.arrived.shift();
    if (reply !== undefined || this.isEnded) return Promise.resolve(reply ?? null);
    return new Promise((resolve, reject) => {
      const guard = setTimeout(() => reject(new Error(`no reply within ${PATIENCE_MS} ms`)), PATIENCE_MS);
      this.waiters.push((arrived) => {
        clearTimeout(guard);
        resolve(arrived);
      });
    });
  }

  /** HELLO and RESET change the protocol. Their own reply already uses the new one. */
  private noteProtocol(args: Buffer[], reply: ReadReply): void {
    const name = args[0]?.toString('latin1').toLowerCase();
    if (reply.text.startsWith('(error)')) return;
    if (name === 'reset') this.protocol = 2;
    else if (name === 'hello' && args.length > 1) this.protocol = args[1].toString() === '3' ? 3 : 2;
  }

  private check(reply: ReadReply): void {
    if (reply.protocol === 0 || reply.protocol === this.protocol) return;
    throw new Error(`a reply that only RESP${reply.protocol} knows, to a RESP${this.protocol} client:\n${reply.text}`);
  }
}

/** Encodes a command as an array of bulk strings. */
function encode(args: readonly Buffer[]): Buffer {
  const parts: Buffer[] = [Buffer.from(`*${args.length}\r\n`)];
  for (const arg of args) parts.push(Buffer.from(`$${arg.length}\r\n`), arg, Buffer.from('\r\n'));
  return Buffer.concat(parts);
}

/** Converts words to arguments: `command('SET', 'k', 'v')`. */
export function command(...words: (string | Buffer)[]): Buffer[] {
  return words.map((word) => (typeof word === 'string' ? Buffer.from(word) : word));
}
