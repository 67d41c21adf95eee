/**
 * ClientMemory: what a data node or a proxy does about the buffers of its clients when it is near `memory-limit`.
 *
 * While memory is tight, long requests are read one at a time. If all grew together, none might ever become complete.
 * While it is full, none is read. If that lasts, or memory is exhausted, the clients that hold most are closed.
 */
import { KIB, MIB, SharedBytes, sum, type MemoryAccount, type World } from '../../base';
import type { Connection } from '../../net';

/**
 * The commands of a client wait while it has so many bytes of replies unread, and more than it has sent meanwhile. Without
 * the second condition, the requests of a client that writes a long pipeline before it reads would pile up instead.
 */
export const UNREAD_BYTES_MAX = 256 * KIB;
const SHORT_INPUT_BYTES_MAX = 128 * KIB;
/** The reading passes to another client if nothing arrives for so long. */
const SILENT_MS_MAX = 50;
const FULL_MS_MAX = 300;
const REVIEW_EVERY_MS = 10;

export interface BufferingClient {
  readonly parser: { readonly bufferedBytes: number };
  readonly transaction: { readonly memoryBytes: number } | null;
  /** What the commands take that are in the middleware of a gateway. */
  readonly gateway?: { readonly heldBytes: number } | null;
  readonly connection: Connection;
  readonly unsentBytes: number;
  /** The part of `unsentBytes` that waits for replicas. No client is closed for it before memory is exhausted. */
  readonly heldBytes?: number;
  /** The part of `unsentBytes` that `kill` frees at once. */
  readonly out: { readonly length: number };
  readonly lastActiveMs: number;
  readonly isReplica?: boolean;
  /** Pauses or resumes the reading, and asks `mayRead`. */
  regulateReading(): void;
  describe(): string;
  kill(): void;
}

interface ClientHost {
  readonly world: World;
  readonly sessions: ReadonlyMap<number, BufferingClient>;
  readonly statistics: { evictedClients: number };
}

export class ClientMemory {
  /** What all clients hold. It is counted only while memory is tight. */
  totalBytes = 0;
  private reader: BufferingClient | null = null;
  private readerSinceMs = 0;
  private readonly waiting = new Set<BufferingClient>();
  /** What the clients that were just closed will free at the end of the turn. */
  private readonly leaving = new Map<BufferingClient, number>();
  private fullSinceMs = Infinity;
  private countAtMs = 0;
  private isReviewPlanned = false;

  constructor(
    private readonly node: ClientHost,
    private readonly account: MemoryAccount,
  ) {}

  /** Whether the clients hold enough to be a cause of the shortage. */
  get areLarge(): boolean {
    return this.totalBytes > this.account.marginBytes;
  }

  mayRead(client: BufferingClient): boolean {
    if (!this.account.isTight || client.parser.bufferedBytes <= SHORT_INPUT_BYTES_MAX) return true;
    const { reader } = this;
    const nowMs = this.node.world.clock.monotonicMs();
    const isTaken =
      reader !== null &&
      reader.parser.bufferedBytes > SHORT_INPUT_BYTES_MAX &&
      nowMs - Math.max(reader.lastActiveMs, this.readerSinceMs) < SILENT_MS_MAX;
    if (!isTaken) {
      this.reader = client;
      this.readerSinceMs = nowMs;
    }
    if (this.reader === client && !(this.account.isFull && this.areLarge)) return true;
    this.waiting.add(client);
    this.reviewLater();
    return false;
  }

  /** Whether `mayRead` has refused this client, which is going to be asked to try again. */
  holds(client: BufferingClient): boolean {
    return this.waiting.has(client);
  }

  /** Must be called after each measurement. */
  measured(): void {
    const { isExhausted, isFull, isTight } = this.account;
    const nowMs = this.node.world.clock.monotonicMs();
    if (!isTight || isExhausted || nowMs >= this.countAtMs) {
      const before = this.totalBytes;
      this.totalBytes = isTight
        ? sum(Object.values(clientParts([...this.node.sessions.values()]))) + this.account.socketBytes
        : 0;
      if (isFull && before - this.totalBytes > this.account.marginBytes) this.account.expectGarbage();
      this.countAtMs = isTight ? nowMs + REVIEW_EVERY_MS : 0;
    }
    this.fullSinceMs = isFull && this.areLarge ? Math.min(this.fullSinceMs, nowMs) : Infinity;
    if (this.fullSinceMs === Infinity) return;
    if (isExhausted || nowMs - this.fullSinceMs > FULL_MS_MAX) this.closeLargest();
    this.reviewLater();
  }

  private closeLargest(): void {
    const { account, leaving, node } = this;
    const overBytes = account.usedBytes - (account.fullBytes - account.marginBytes / 2);
    // A replica would begin its synchronisation again, and it is enough that the writers wait for it.
    const clients = [...node.sessions.values()].filter(
      ({ heldBytes = 0, isReplica }) => account.isExhausted || (isReplica !== true && heldBytes === 0),
    );
    let excess = Math.min(overBytes, sum(clients, bytesOf) - account.marginBytes / 2) - sum([...leaving.values()]);
    for (const client of clients.sort((a, b) => bytesOf(b) - bytesOf(a))) {
      const bytes = bytesOf(client);
      if (excess <= 0 || bytes === 0) break;
      if (leaving.has(client)) continue;
      this.evict(client);
      excess -= bytes;
    }
    this.fullSinceMs = Infinity;
  }

  /** Closes clients that hold more than these bytes, until so many copies fit. Returns false if that is not enough. */
  makeRoom(bytes: number, copies: number): boolean {
    while (!this.account.hasRoom(copies * bytes - sum([...this.leaving.values()]))) {
      const larger = [...this.node.sessions.values()].filter(
        (each) => !this.leaving.has(each) && bytesOf(each) > bytes,
      );
      if (larger.length === 0) return false;
      this.evict(larger.reduce((a, b) => (bytesOf(a) >= bytesOf(b) ? a : b)));
    }
    return true;
  }

  /** A message must not be left out, so its receiver is closed if it does not fit. Returns false in that case. */
  admitPush(client: BufferingClient, bytes: number): boolean {
    const { account, leaving } = this;
    // In one turn, short messages can fill the chunks that many outputs have taken long before.
    if (bytes <= MIB) account.announce(bytes);
    const fits = bytes > MIB ? account.hasRoom(bytes) : !account.isExhausted || client.unsentBytes <= UNREAD_BYTES_MAX;
    if (leaving.size > 0 && leaving.has(client)) return false;
    if (!fits) this.evict(client);
    return fits;
  }

  evict(client: BufferingClient): void {
    this.node.world.log('warning', `Evicting client, to stay within 'memory-limit': ${client.describe()}`);
    this.node.statistics.evictedClients++;
    this.leaving.set(client, bytesOf(client) - client.out.length);
    client.kill();
    this.account.invalidate();
    this.node.world.timers.endOfTurn(() => {
      this.leaving.delete(client);
      this.account.invalidate();
    });
    this.reviewLater();
  }

  private reviewLater(): void {
    if (this.isReviewPlanned) return;
    this.isReviewPlanned = true;
    this.node.world.timers.after(REVIEW_EVERY_MS, () => {
      const waiting = [...this.waiting].sort((a, b) => b.parser.bufferedBytes - a.parser.bufferedBytes);
      this.isReviewPlanned = false;
      this.waiting.clear();
      this.account.check(this.node.world.clock.monotonicMs());
      for (const client of waiting) client.regulateReading();
    });
  }
}

/** The parts of the account that these clients have. */
export function clientParts(clients: readonly BufferingClient[]): { requests: number; replies: number } {
  // Each receiver of a shared message counts all of it as unsent.
  const ownBytes = Math.max(0, sum(clients, ({ unsentBytes }) => unsentBytes) - SharedBytes.usedBytes);
  return { requests: sum(clients, requestBytesOf), replies: ownBytes + SharedBytes.storedBytes };
}

function requestBytesOf({ gateway, parser, transaction }: BufferingClient): number {
  return parser.bufferedBytes + (gateway?.heldBytes ?? 0) + (transaction?.memoryBytes ?? 0);
}

function bytesOf(client: BufferingClient): number {
  const { kernel } = client.connection;
  return (
    requestBytesOf(client) + client.unsentBytes + (kernel === undefined ? 0 : kernel.sendBytes + kernel.receiveBytes)
  );
}
