/**
 * Side: the masters of this cluster, or the external server. It sends commands for keys to their owners.
 */
import { CacheError, groupBy } from '../../base';
import { ClusterView, SLOT_COUNT } from '../../slots';
import { expectationOf } from '../../views';
import { databaseOf, keyOf, type KeyName } from '../key-name';
import type { Mirror } from '../mirror';
import { MirroredServer } from './mirrored-server';
import { allEnded, type CommandWords, type Outcome, type ServerClient } from './server-client';
import { TrackingFeed } from '../feeds/tracking-feed';

export class Side {
  servers: readonly MirroredServer[] = [];
  private bySlot: readonly (MirroredServer | undefined)[] = [];
  private view = ClusterView.empty;
  private layout = '';

  constructor(private readonly mirror: Mirror) {}

  /** Whether some changes are known only by CLIENT TRACKING. */
  get isTracked(): boolean {
    return this.servers.some(({ feed }) => feed instanceof TrackingFeed);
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

  ownerOf(database: number, key: Uint8Array, start = 0, end = key.length): MirroredServer | undefined {
    return this.bySlot[this.view.slotOf(database, key, start, end)];
  }

  /** Resolves when the feeds have reported all changes that were made before this call. */
  async sync(): Promise<void> {
    await allEnded(this.servers.map(({ feed }) => feed.sync()));
  }

  /** Sends some commands for each key, and returns their outcomes in the order of the names. */
  async run(
    names: readonly KeyName[],
    commandsOf: (key: Buffer, i: number, client: ServerClient) => readonly CommandWords[],
  ): Promise<Outcome[][]> {
    const keys = names.map(keyOf);
    const results: Outcome[][] = names.map(() => []);
    const runAt = async ([server, owned]: [MirroredServer | null, number[]]): Promise<void> => {
      if (server === null) throw new CacheError('BAD_VIEW', 'some slots have no group');
      for (const [database, indexes] of groupBy(owned, (i) => databaseOf(names[i]))) {
        const commands: CommandWords[] = [];
        const ends = indexes.map((i) => {
          for (const words of commandsOf(keys[i], i, server.client)) commands.push(words);
          return commands.length;
        });
        const outcomes = await server.client.send(commands, database);
        for (const [n, i] of indexes.entries()) results[i] = outcomes.slice(n === 0 ? 0 : ends[n - 1], ends[n]);
      }
    };
    const byOwner = groupBy(names.keys(), (i) => this.ownerOf(databaseOf(names[i]), keys[i]) ?? null);
    await allEnded(Array.from(byOwner, runAt));
    return results;
  }
}
