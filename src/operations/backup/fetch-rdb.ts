/**
 * Reads a snapshot of a data node. It asks as a replica that wants only the RDB, like `redis-cli --rdb`.
 */
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { CacheError, within, type World } from '../../base';
import { addressText, INSIDER_MARK, peerCheckOf } from '../../net';
import { LinkLine, OBSERVER, TAKES_STALE, Transfer } from '../../parts/replication';
import { encodeCommand } from '../../resp';
import type { NodeLogin } from '../login';

/** A node that prepares its snapshot sends an empty line each second. */
const SILENCE_MS_MAX = 30_000;

/** The bytes of an RDB. The node sends them only as fast as they are taken. */
export async function* snapshotOf(
  world: World,
  source: NodeLogin,
  signal: AbortSignal,
  takesStale = false,
): AsyncIterable<Uint8Array> {
  const node = new SyncConnection(world, source, signal);
  try {
    if (source.password !== '') await node.ask('AUTH', ...(source.username ? [source.username] : []), source.password);
    await node.ask('REPLCONF', 'capa', 'eof', 'capa', OBSERVER, 'rdb-only', '1');
    if (takesStale) await node.ask('REPLCONF', 'capa', TAKES_STALE);
    const transfer = Transfer.of(await node.ask('SYNC'));
    if (transfer === null) throw new CacheError('PROTOCOL', `${node.name} did not announce a snapshot`);
    while (!transfer.isWhole) {
      const bytes = await node.read();
      const pieces: Uint8Array[] = [];
      transfer.receive(bytes, 0, bytes.length, (buffer, start, end) => pieces.push(buffer.subarray(start, end)));
      yield* pieces;
    }
  } finally {
    node.socket.destroy();
  }
}

/** A connection that reads only on demand, so a slow disk slows the sender. */
class SyncConnection {
  readonly name: string;
  readonly socket: Socket;
  private readonly chunks: AsyncIterator<Buffer>;
  private unread: Buffer | null = null;

  constructor(
    private readonly world: World,
    { host, path, port, tls }: NodeLogin,
    signal: AbortSignal,
  ) {
    this.name = path ?? addressText({ host, port });
    const options = { host, port, signal };
    this.socket = tls
      ? connectTls({ ...options, ...peerCheckOf(tls, options) })
      : connect({ ...options, ...(path !== undefined && { path }) });
    this.socket.write(INSIDER_MARK);
    this.chunks = this.socket[Symbol.asyncIterator]();
  }

  /** Returns the first line of the reply. */
  async ask(...command: string[]): Promise<string> {
    this.socket.write(encodeCommand(command));
    const line = new LinkLine();
    while (line.text === '') {
      const bytes = await this.read();
      const end = line.read(bytes, 0, bytes.length);
      if (line.isTooLong) throw new CacheError('PROTOCOL', `${this.name} does not answer like a data node`);
      if (end >= 0 && end < bytes.length) this.unread = bytes.subarray(end);
    }
    if (!line.text.startsWith('-')) return line.text;
    throw new CacheError('REPLY', `${this.name} refused ${command[0]}: ${line.text.slice(1)}`);
  }

  async read(): Promise<Buffer> {
    const { name, unread } = this;
    this.unread = null;
    if (unread !== null) return unread;
    const arrival = this.chunks.next().catch((cause: Error) => {
      throw new CacheError('CLOSED', `the connection to ${name} failed: ${cause.message}`, { cause });
    });
    const next = await within(this.world.timers, SILENCE_MS_MAX, name, arrival);
    if (next.done === true)
      throw new CacheError('CLOSED', `${name} closed the connection before the end of the snapshot`);
    return next.value;
  }
}
