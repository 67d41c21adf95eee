/**
 * Prober: one client that writes a new key each millisecond without waiting for replies, and records when each
 * write was acknowledged. It shows how long a client could not write, and which acknowledged keys are missing
 * later.
 *
 * A closed connection is reopened at once. The outcome of writes that were pending is unknown.
 */
import { realTimers, CacheError } from '../../../src/base';
import { Client, type Address } from '../../../src/net';
import { sleep, until } from '../../harness/until';

export interface ProbeResult {
  readonly acknowledged: readonly { readonly key: string; readonly sentMs: number; readonly ackedMs: number }[];
  /** Error replies and their counts. */
  readonly errors: ReadonlyMap<string, number>;
  /** Writes with an unknown outcome, because their connection was lost. */
  readonly unknown: number;
}

const RECONNECT_MS = 5;
/** The maximum number of pending writes. It prevents a burst of old probes after a long stall. */
const PENDING_MAX = 20_000;

export class Prober {
  private readonly acknowledged: { key: string; sentMs: number; ackedMs: number }[] = [];
  private readonly errors = new Map<string, number>();
  private unknown = 0;
  private pending = 0;
  private sent = 0;
  private isEnding = false;
  private client: Client | null = null;
  private readonly done: Promise<void>;

  /** @param perMs number of writes per millisecond */
  constructor(
    private readonly address: Address,
    private readonly name: string,
    private readonly perMs = 1,
  ) {
    this.done = this.run();
  }

  /** Returns the time of the first acknowledgement at or after `ms`, or null if there is none yet. */
  firstAckAfter(ms: number): number | null {
    return this.acknowledged.find(({ ackedMs }) => ackedMs >= ms)?.ackedMs ?? null;
  }

  /** A loaded machine may need longer for so many writes. If they never come, the round reports that. */
  async untilAcknowledged(count: number, sinceMs: number): Promise<void> {
    const hasEnough = () => (this.acknowledged.at(-count)?.ackedMs ?? -1) >= sinceMs;
    await until('enough writes', hasEnough, 10_000).catch(() => undefined);
  }

  /** Stops writing. Resolves with all results that arrive within `patienceMs`. */
  async end(patienceMs = 1000): Promise<ProbeResult> {
    this.isEnding = true;
    await this.done;
    for (let waited = 0; this.pending > 0 && waited < patienceMs; waited += RECONNECT_MS) await sleep(RECONNECT_MS);
    this.unknown += this.pending;
    await this.client?.close();
    return { acknowledged: [...this.acknowledged], errors: new Map(this.errors), unknown: this.unknown };
  }

  private async run(): Promise<void> {
    const startMs = performance.now();
    let due = 0;
    while (!this.isEnding) {
      this.client ??= await Client.connect(this.address, realTimers, { closed: () => (this.client = null) }).catch(
        () => null,
      );
      const dueNow = (performance.now() - startMs) * this.perMs;
      // Writes that were due without a connection are skipped, not sent later.
      due = Math.max(due, dueNow - 10 * this.perMs);
      for (; due < dueNow && this.client !== null; due++) if (this.pending < PENDING_MAX) this.write(this.client);
      await sleep(this.client === null ? RECONNECT_MS : 1);
    }
  }

  private write(client: Client): void {
    const key = `${this.name}:${this.sent++}`;
    const sentMs = performance.now();
    this.pending++;
    client.command('SET', key, key).then(
      () => {
        this.pending--;
        this.acknowledged.push({ key, sentMs, ackedMs: performance.now() });
      },
      (error: unknown) => {
        this.pending--;
        if (error instanceof CacheError && error.code === 'REPLY') {
          const text = error.message.split(' ').slice(0, 8).join(' ');
          this.errors.set(text, (this.errors.get(text) ?? 0) + 1);
        } else {
          this.unknown++;
        }
      },
    );
  }
}

/** Returns the longest time between two acknowledgements that ended after `fromMs`, and when it ended. */
export function longestGap(result: ProbeResult, fromMs: number): { readonly ms: number; readonly endedMs: number } {
  const times = result.acknowledged.map(({ ackedMs }) => ackedMs).sort((a, b) => a - b);
  let longest = { ms: 0, endedMs: fromMs };
  for (let i = 1; i < times.length; i++) {
    if (times[i] < fromMs) continue;
    const ms = times[i] - times[i - 1];
    if (ms > longest.ms) longest = { ms, endedMs: times[i] };
  }
  return longest;
}

/** Returns the acknowledged keys that are missing or have another value. */
export async function missingOf(client: Client, result: ProbeResult): Promise<string[]> {
  const there = await Promise.all(result.acknowledged.map(({ key }) => client.command('GET', key)));
  return result.acknowledged.flatMap(({ key }, i) => (there[i] === key ? [] : [key]));
}
