/**
 * Subscriber: a connection in RESP2 that subscribes to patterns. There a message looks like a reply, so `Client` would
 * give it to the next command.
 */
import { CacheError, within } from '../../../base';
import { closedError, networkOf, Requests, type ReplyHandler } from '../../../net';
import { decodeReply, ReplyError, type Reply, type ReplyParser } from '../../../resp';
import type { CommandWords, ServerClient } from '../servers/server-client';

const BINARY = { binary: true };

export class Subscriber extends Requests<ReplyHandler> {
  /** @param peer a connection to the same server */
  constructor(
    private readonly peer: ServerClient,
    private readonly published: (channel: Buffer, message: Buffer) => void,
  ) {
    super();
  }

  async subscribe(patterns: readonly string[]): Promise<void> {
    const { credentials, host, member, tls } = this.peer;
    networkOf(host.world).connect(
      member,
      { received: (buffer, start, end) => this.received(buffer, start, end), closed: () => this.close() },
      (connection) => this.attach(connection) && this.flush(),
      tls,
    );
    for (const words of credentials.login) {
      if ((await this.ask(words)) instanceof Error) throw this.peer.failure('it refuses the password');
    }
    const answers = await Promise.all(patterns.map((pattern) => this.ask(['PSUBSCRIBE', pattern])));
    if (answers.every((answer) => answer instanceof Error)) throw this.peer.failure(answers[0].message);
  }

  /** Resolves with an error reply too. */
  async ask(words: CommandWords): Promise<Reply | CacheError> {
    const { host, member } = this.peer;
    const answered = new Promise<Reply | CacheError>((resolve) => {
      if (this.isClosed) return resolve(null);
      this.append(words, resolve);
      this.flush();
    });
    const answer = await within(host.world.timers, host.timeoutMs, member.id, answered);
    if (this.isClosed) throw this.peer.failure('the connection for its notifications is closed');
    return answer;
  }

  override close(): void {
    if (this.isClosed) return;
    super.close();
    while (this.owed > 0) this.removeOldest()!(closedError(null));
  }

  protected override take({ buffer, start, end }: ReplyParser): void {
    const reply = decodeReply(buffer, start, end, BINARY);
    // Only a message has four parts.
    if (Array.isArray(reply) && Buffer.isBuffer(reply[2]) && Buffer.isBuffer(reply[3]))
      this.published(reply[2], reply[3]);
    else this.removeOldest()?.(reply instanceof ReplyError ? new CacheError('REPLY', reply.message) : reply);
  }

  protected override protocolBroken(): void {
    this.close();
  }
}
