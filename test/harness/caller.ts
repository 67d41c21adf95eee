/**
 * Caller: one client of a proxy. It sends one command at a time, never repeats one, and records each error.
 *
 * A proxy that drains may close the connection. That is no error, and the unanswered command must not have run. The
 * caller then uses another proxy until its own is back.
 */
import { CacheError } from '../../src/base';
import type { Client } from '../../src/net';
import type { CommandArgument, Reply } from '../../src/resp';
import type { Cluster } from './cluster';
import type { Ledger, Outcome } from './ledger';
import type { Node } from './node';

export class Caller {
  readonly acknowledged: { readonly sentMs: number; readonly atMs: number }[] = [];
  isClosed = false;
  private client: Client | null = null;
  private proxy: Node;

  constructor(
    private readonly cluster: Cluster,
    private readonly ledger: Ledger,
    readonly home: Node,
    readonly group: number,
    readonly name: string,
  ) {
    this.proxy = home;
  }

  async call(...words: CommandArgument[]): Promise<Outcome & { readonly reply: Reply }> {
    const sentMs = performance.now();
    try {
      const reply = await (await this.connection()).command(...words);
      const atMs = performance.now();
      this.acknowledged.push({ sentMs, atMs });
      return { state: 'acknowledged', atMs, reply };
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      return { state: this.record(error), atMs: performance.now(), reply: null };
    }
  }

  /** The longest time after `fromMs` in which no command that was sent after `fromMs` succeeded. */
  longestGapMs(fromMs: number): number {
    const times = this.acknowledged.filter(({ sentMs }) => sentMs >= fromMs).map(({ atMs }) => atMs);
    return times.reduce((longest, atMs, i) => Math.max(longest, atMs - (times[i - 1] ?? fromMs)), 0);
  }

  close(): void {
    this.isClosed = true;
    void this.client?.close();
  }

  private async connection(): Promise<Client> {
    const { leaving, proxies } = this.cluster;
    if (this.client !== null && (this.proxy === this.home || leaving.has(this.home))) return this.client;
    void this.client?.close();
    this.proxy = [this.home, ...proxies].find((proxy) => !leaving.has(proxy))!;
    this.client = await this.proxy.connect();
    return this.client;
  }

  private record({ code, message }: CacheError): Outcome['state'] {
    if (this.isClosed) return 'unknown';
    if (code !== 'REPLY') {
      this.client = null;
      if (this.cluster.leaving.has(this.proxy)) return 'refused';
    }
    const text = `${message.replace(/:\d{5}\b/g, ':…')} [${this.name}]`;
    this.ledger.incidents.push({ kind: 'errors', text, group: this.group, atMs: performance.now() });
    return code === 'CLOSED' || message.startsWith('UNKNOWNOUTCOME') ? 'unknown' : 'refused';
  }
}
