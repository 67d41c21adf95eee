/**
 * Side: the masters of this cluster, or those of the external server. It sends commands for keys to their owners.
 */
import { CacheError, groupBy, sum } from '../../../base';
import { latestClientTls } from '../../../net';
import { ClusterView, FEEDS, SLOT_COUNT, type FeedName } from '../../../slots';
import { credentialsOf, expectationOf } from '../../../parts/views';
import { databaseOf, keyOf, type KeyName } from '../key-name';
import type { Mirror } from '../mirror';
import { MirroredServer } from './mirrored-server';
import { allEnded, type ClientHost, type CommandWords, type Outcome, type ServerClient } from './server-client';

export type CommandsOf = (key: Buffer, i: number, client: ServerClient) => readonly CommandWords[];

/** The commands for one key, and the server to which they go. */
export interface KeyRequest {
  readonly name: KeyName;
  readonly database: number;
  readonly server: MirroredServer;
  readonly commands: readonly CommandWords[];
  outcomes: Outcome[];
}

export abstract class Side {
  servers: readonly MirroredServer[] = [];
  abstract readonly access: ClientHost['access'];
  /** The feeds that its servers try, best first. */
  abstract readonly feeds: readonly FeedName[];
  /** Whether it is a Redis Cluster. */
  abstract readonly isCluster: boolean;

  constructor(protected readonly mirror: Mirror) {}

  /** Returns null if the side has no slots. */
  abstract slotOf(database: number, key: Uint8Array): number | null;
  abstract ownerOf(database: number, key: Uint8Array, start?: number, end?: number): MirroredServer | undefined;

  /** Whether some server has no replication stream, which alone has offsets and the changes of consumer groups. */
  get isTracked(): boolean {
    return this.servers.some(({ feed }) => feed.name !== 'replication');
  }

  /** The weakest feed of its servers. */
  get feed(): FeedName {
    return [...FEEDS].reverse().find((name) => this.servers.some(({ feed }) => feed.name === name)) ?? this.feeds[0];
  }

  get feedProblem(): string {
    return this.servers.map(({ feedProblem }) => feedProblem).find(Boolean) ?? '';
  }

  get keyCount(): number {
    return sum(this.servers, ({ keyCount }) => keyCount);
  }

  /** Connects the feeds, and looks for changes that they do not report. */
  async refresh(): Promise<void> {
    await allEnded(this.servers.map((server) => server.refresh()));
  }

  /** Resolves when the feeds have reported all changes that were made before this call. */
  async sync(): Promise<void> {
    await allEnded(this.servers.map(({ feed }) => feed.sync()));
  }

  close(): void {
    for (const server of this.servers) server.close();
  }

  /** Sends some commands for each key, and returns their outcomes in the order of the names. */
  async run(names: readonly KeyName[], commandsOf: CommandsOf, keys?: readonly Buffer[]): Promise<Outcome[][]> {
    const requests = names.map((name, i): KeyRequest => {
      const database = databaseOf(name);
      const key = keys?.[i] ?? keyOf(name);
      const server = this.ownerOf(database, key);
      if (server === undefined) throw new CacheError('BAD_VIEW', 'some slots have no group');
      return { name, database, server, commands: commandsOf(key, i, server.client), outcomes: [] };
    });
    await this.send(requests);
    return requests.map(({ outcomes }) => outcomes);
  }

  /** Gives the requests their outcomes, with one batch for each server and database. */
  protected async send(requests: readonly KeyRequest[]): Promise<void> {
    const [first] = requests;
    const isOneBatch = requests.every(({ database, server }) => server === first.server && database === first.database);
    if (isOneBatch && requests.length > 0) return sendBatch(requests);
    const byServer = [...groupBy(requests, ({ server }) => server).values()];
    const batches = byServer.flatMap((each) => [...groupBy(each, ({ database }) => database).values()]);
    await allEnded(batches.map(sendBatch));
  }
}

async function sendBatch(requests: readonly KeyRequest[]): Promise<void> {
  const [{ database, server }] = requests;
  const commands: CommandWords[] = [];
  for (const request of requests) for (const words of request.commands) commands.push(words);
  const outcomes = await server.client.send(commands, database);
  let at = 0;
  for (const request of requests) {
    request.outcomes = outcomes.slice(at, at + request.commands.length);
    at += request.commands.length;
  }
}

export class OwnSide extends Side {
  readonly feeds = ['replication', 'tracking'] as const;
  readonly isCluster = false;
  private bySlot: readonly (MirroredServer | undefined)[] = [];
  private view = ClusterView.empty;
  private layout = '';

  get access(): ClientHost['access'] {
    const { values } = this.mirror.node.settings;
    const credentials = credentialsOf(values);
    return {
      credentials,
      get tls() {
        return credentials.usesTls ? latestClientTls(values) : null;
      },
    };
  }

  follow(view: ClusterView): void {
    const ranges = view.ranges().map(([from, to, group]) => ({ from, to, master: view.group(group)!.master! }));
    const layout = JSON.stringify([ranges, view.rules.texts, view.databases.signature]);
    if (layout === this.layout) return;
    const known = new Map(this.servers.map((server) => [server.client.member.id, server]));
    const bySlot = Array.from<MirroredServer | undefined>({ length: SLOT_COUNT });
    for (const { from, to, master } of ranges) {
      if (!known.has(master.id) || known.get(master.id)!.client.member.node !== master.node)
        known.set(master.id, new MirroredServer(this.mirror, this, master, expectationOf(view, master.id)));
      bySlot.fill(known.get(master.id), from, to + 1);
    }
    for (const server of this.servers) if (!bySlot.includes(server)) server.close();
    this.servers = [...known.values()].filter((server) => bySlot.includes(server));
    this.bySlot = bySlot;
    this.view = view;
    this.layout = layout;
    this.mirror.copyAll('a master or its slots have changed');
  }

  slotOf(database: number, key: Uint8Array): number {
    return this.view.slotOf(database, key, 0, key.length);
  }

  ownerOf(database: number, key: Uint8Array, start = 0, end = key.length): MirroredServer | undefined {
    return this.bySlot[this.view.slotOf(database, key, start, end)];
  }
}
