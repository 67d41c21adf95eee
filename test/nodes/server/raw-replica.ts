/**
 * A replica whose commands are sent by hand: a connection in memory to a node, which sends lines and keeps everything
 * that it receives.
 */
import type { DataNode } from '../../../src/nodes/server/data-node';
import type { Connection } from '../../../src/net';
import { until } from '../../harness/until';

const MARK = /\$EOF:([0-9a-f]{40})\r\n/;

/**
 * The settings of a master that syncs at once and puts no PING into its stream. The first period counts from time 0 of
 * the clock, so a PING would come with the first tick of a real timer, at any point of a test.
 */
export const QUIET_MASTER = { 'repl-diskless-sync-delay': '0', 'repl-ping-replica-period': '2147483647' };

export class RawReplica {
  /** Everything received, one character per byte. */
  received = '';
  isClosed = false;
  readonly connection: Connection;

  constructor({ node }: { readonly node: DataNode }) {
    const end = node.connectInMemory();
    this.connection = end.connection;
    end.attach({
      received: (buffer, start, stop) =>
        (this.received += Buffer.from(buffer.subarray(start, stop)).toString('latin1')),
      closed: () => (this.isClosed = true),
    });
  }

  say(line: string): void {
    this.connection.write(Buffer.from(`${line}\r\n`));
  }

  /** Sends a line, and resolves with what arrives next. */
  async ask(line: string): Promise<string> {
    this.received = '';
    this.say(line);
    await until(`the answer to ${line}`, () => this.received !== '' || this.isClosed);
    return this.received;
  }

  /** Becomes a replica without data. Resolves with the snapshot, without the marks around it. */
  async sync(): Promise<{ id: string; offset: number; snapshot: string }> {
    this.received = '';
    this.say('PSYNC ? -1');
    await until('the snapshot', () => this.whole() !== null);
    const [, id, offset] = /\+FULLRESYNC ([0-9a-f]{40}) (\d+)\r\n/.exec(this.received)!;
    return { id, offset: Number(offset), snapshot: this.whole()! };
  }

  private whole(): string | null {
    const head = MARK.exec(this.received);
    if (head === null) return null;
    const start = head.index + head[0].length;
    const end = this.received.indexOf(head[1], start);
    return end < 0 ? null : this.received.slice(start, end);
  }

  /** Becomes a replica that is online. */
  async join(): Promise<{ id: string; offset: number }> {
    await this.ask('REPLCONF listening-port 7777 capa eof capa psync2');
    const { id, offset } = await this.sync();
    this.received = '';
    this.say(`REPLCONF ACK ${offset}`);
    return { id, offset };
  }
}
