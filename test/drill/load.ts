/**
 * Load: several connections that write as fast as the server replies, each with its own pipelining depth, and a
 * record of the acknowledged operations (history.ts).
 *
 * If the server closes a connection, the outcome of that history's last operations is unknown, and a new
 * connection takes over. After `end`, pending operations may still get their replies. After `seal`, replies no
 * longer count.
 */
import { CacheError, Random } from '../../src/base';
import type { Client } from '../../src/net';
import { sleep } from '../harness/until';
import { History, type State, type Verdict } from './history';
import type { ServerProcess } from './server-process';

const CONNECTIONS = 4;
const DEPTHS: readonly number[] = [1, 4, 16, 64];
/** How long a connection waits after a refused operation, or before it replaces a closed connection. */
const PAUSE_MS = 20;

export class Load {
  readonly histories: History[] = [];
  private isEnding = false;
  private onAnswer: (() => void)[] = [];
  /** Whether operations acknowledged from now on must survive. */
  private isPromised: boolean;
  private readonly clients = new Set<Client>();
  private readonly writing = new Set<Promise<void>>();

  private constructor(
    private readonly server: ServerProcess,
    private readonly random: Random,
    private readonly name: string,
    isPromised: boolean,
  ) {
    this.isPromised = isPromised;
  }

  /** @param name of this load, unique among the loads on the same data */
  static async begin(server: ServerProcess, seed: number, name: string, isPromised = true): Promise<Load> {
    const load = new Load(server, new Random(seed), name, isPromised);
    for (let i = 0; i < CONNECTIONS; i++) await load.openWriter();
    return load;
  }

  /** The number of operations acknowledged so far. */
  get acknowledged(): number {
    return this.histories.reduce((sum, history) => sum + history.acknowledged, 0);
  }

  /** Sends no new operations. Replies still count. */
  end(): void {
    this.isEnding = true;
  }

  /** Sends no new operations, and ignores all later replies. */
  seal(): void {
    this.end();
    for (const history of this.histories) history.seal();
  }

  /** Resolves on the next reply to any operation. */
  nextAnswer(): Promise<void> {
    return new Promise((resolve) => this.onAnswer.push(resolve));
  }

  /** Resolves when no more replies can come. Call it after `end`. */
  async settled(): Promise<void> {
    await Promise.all(this.writing);
  }

  async close(): Promise<void> {
    this.seal();
    await Promise.all([...this.clients].map((client) => client.close()));
  }

  /** Only operations acknowledged until now must survive; later ones need not, until `promiseAll`. */
  promiseNoMore(): void {
    this.isPromised = false;
    for (const history of this.histories) history.promise(history.answered);
  }

  promiseAll(): void {
    this.isPromised = true;
    for (const history of this.histories) history.promise('all');
  }

  /** Remembers the operations acknowledged until now. The returned function declares that these must survive. */
  mark(): () => void {
    const answered = this.histories.map((history) => [history, history.answered] as const);
    return () => answered.forEach(([history, count]) => history.promise(count));
  }

  private async openWriter(): Promise<void> {
    const { random, histories } = this;
    const history = new History(`${this.name}:${histories.length}:`, random.uint32());
    const depth = DEPTHS[histories.length % DEPTHS.length];
    if (this.isPromised) history.promise('all');
    const client = await this.server.connect();
    histories.push(history);
    this.clients.add(client);
    const written = this.write(client, history, depth).finally(() => this.writing.delete(written));
    this.writing.add(written);
  }

  /** Keeps `depth` operations pending until the connection is closed. */
  private async write(client: Client, history: History, depth: number): Promise<void> {
    const lane = async (): Promise<void> => {
      while (!this.isEnding) {
        const isRefused = await this.send(client, history, history.sent++);
        if (isRefused) await sleep(PAUSE_MS);
      }
    };
    try {
      await Promise.all(Array.from({ length: depth }, lane));
    } catch (error) {
      if (!(error instanceof CacheError) || error.code !== 'CLOSED') throw error;
      this.clients.delete(client);
      if (!this.isEnding) await this.replaceWriter();
    }
  }

  private async replaceWriter(): Promise<void> {
    await sleep(PAUSE_MS);
    if (this.isEnding) return;
    // If the server does not accept connections any more, the disaster has happened and no new writer is
    // needed.
    await this.openWriter().catch(() => undefined);
  }

  /** Sends an operation. Resolves with whether the server refused it. Rejects if the outcome is unknown. */
  private async send(client: Client, history: History, number: number): Promise<boolean> {
    const commands = history.operation(number).map((words) => client.command(...words));
    const outcomes = await Promise.allSettled(commands);
    let isRefused = false;
    for (const outcome of outcomes) {
      if (outcome.status === 'fulfilled') continue;
      const error: unknown = outcome.reason;
      if (!(error instanceof CacheError) || error.code !== 'REPLY') throw error;
      isRefused = true;
    }
    history.noteAnswer(number, performance.now(), isRefused);
    for (const notify of this.onAnswer.splice(0)) notify();
    return isRefused;
  }
}

export async function readState(client: Client, history: History): Promise<State> {
  return history.stateOf(await Promise.all(history.questions().map((words) => client.command(...words))));
}

/** The result of a load, over all connections. */
export interface Outcome {
  readonly acknowledged: number;
  readonly lost: number;
  /** The age of the oldest lost acknowledgement at `atMs`, or 0 if none is lost. */
  readonly oldestLostMs: number;
  readonly problems: readonly string[];
  readonly verdicts: readonly Verdict[];
}

/** Reads the remaining data from a server and compares them with the load. */
export async function judge(client: Client, load: Load, atMs: number): Promise<Outcome> {
  const verdicts: Verdict[] = [];
  for (const history of load.histories) verdicts.push(history.judge(await readState(client, history)));
  const ages = verdicts.map(({ oldestLostMs }) => (oldestLostMs === null ? 0 : atMs - oldestLostMs));
  return {
    acknowledged: load.acknowledged,
    lost: verdicts.reduce((sum, { lost }) => sum + lost, 0),
    oldestLostMs: Math.max(...ages),
    problems: verdicts.flatMap(({ problem }) => problem ?? []),
    verdicts,
  };
}

export function shuffled<T>(values: readonly T[], random: Random): T[] {
  const left = [...values];
  return values.map(() => left.splice(random.below(left.length), 1)[0]);
}
