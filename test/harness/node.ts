/**
 * Node: one daemon of a cluster, at its address. It can be started, killed, frozen, and restarted with its data.
 */
import { mkdirSync, readFileSync } from 'node:fs';
import { realTimers } from '../../src/base';
import { Client, type ClientEvents } from '../../src/net';
import { logIn } from '../../src/operations';
import { parseInfo } from '../../src/parts/metrics';
import type { CommandArgument, Reply } from '../../src/resp';
import { Child } from './child';
import { until, within } from './until';
import type { Zone } from './zones';

const REPLY_MS_MAX = 5000;

/** Where a process runs: in a zone, or on the loopback interface. */
export type Place = Pick<Zone, 'host' | 'enter'>;

export class Node<Where extends Place = Place> {
  private readonly runs: Child[] = [];

  constructor(
    readonly name: string,
    readonly zone: Where,
    readonly port: number,
    /** The command line of its next start. */
    public command: readonly string[],
    readonly dir: string,
  ) {
    mkdirSync(dir, { recursive: true });
  }

  get address(): string {
    return `${this.zone.host}:${this.port}`;
  }

  /** The process of its last start. */
  get process(): Child {
    return this.runs.at(-1)!;
  }

  get pid(): number {
    return this.process.pid;
  }

  get isAlive(): boolean {
    return this.runs.length > 0 && this.process.isAlive;
  }

  /** The exit status; null while the process runs, and if a signal has killed it. */
  get exitCode(): number | null {
    return this.process.child.exitCode;
  }

  get log(): string {
    return this.runs.map(({ log }) => log).join('');
  }

  /** Resolves when the process replies to PING, even with an error. */
  async start(): Promise<void> {
    this.runs.push(new Child([...this.zone.enter, ...this.command], { cwd: this.dir }));
    const client = await until(`${this.name} listens`, () => {
      if (!this.isAlive) throw new Error(`${this.name} did not start:\n${this.log.slice(-2000)}`);
      return this.connect().catch(() => null);
    });
    await client.command('PING').catch(() => undefined);
    await client.close();
  }

  connect(): Promise<Client> {
    return Client.connect({ host: this.zone.host, port: this.port }, realTimers);
  }

  /** The process state from /proc: R, S, or T if it is stopped. */
  get state(): string {
    const stat = readFileSync(`/proc/${this.pid}/stat`, 'utf8');
    return stat[stat.lastIndexOf(')') + 2];
  }

  /** Resolves when the process is stopped. */
  async freeze(): Promise<void> {
    process.kill(this.pid, 'SIGSTOP');
    await until(() => this.state === 'T');
  }

  thaw(): void {
    process.kill(this.pid, 'SIGCONT');
  }

  /** Resolves when the process has ended. */
  async kill(signal?: NodeJS.Signals): Promise<void> {
    if (this.isAlive) await this.process.end(signal);
  }
}

/** A server without a zone is on the loopback interface. */
type Listener = { readonly port: number; readonly zone?: Place };

export function connectResp3(
  { port, zone }: Listener,
  limitMs = REPLY_MS_MAX,
  events: ClientEvents = {},
): Promise<Client> {
  return logIn(realTimers, { host: zone?.host ?? '127.0.0.1', port, password: '' }, { limitMs, events });
}

/** Sends one command over a new RESP3 connection. */
export async function askOf(node: Listener, words: readonly CommandArgument[], limitMs = REPLY_MS_MAX): Promise<Reply> {
  const client = await connectResp3(node, limitMs);
  return within(client.command(...words), limitMs).finally(() => client.close());
}

/** Returns the fields of INFO, or null if the process does not reply. */
export function infoOf(node: Listener): Promise<Readonly<Record<string, string>> | null> {
  return askOf(node, ['INFO']).then(
    (text) => Object.fromEntries(parseInfo(String(text))),
    () => null,
  );
}
