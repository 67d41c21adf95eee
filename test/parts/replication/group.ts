/**
 * Group: servers that replicate each other over links that may fail. It checks how many full and partial syncs
 * each master has served, and that all servers have the same data.
 */
import { differences } from '../../drill/keyspaces';
import { LinkProxy } from '../../drill/link-proxy';
import type { Folder } from '../../harness/folder';
import { Member, type SyncCounts } from '../../drill/member';
import { PEER, type Settings, type Target } from '../../drill/server-process';
import { AS_ORACLE } from '../../compatibility/oracle/oracle-stage';

export interface Formation {
  readonly name: string;
  /** For each server, whether it is ours. The first one is the master. */
  readonly areOurs: readonly boolean[];
  /** In a chain each server follows the previous one. In a star all follow the first. */
  readonly shape: 'chain' | 'star';
}

/** The expected syncs of each link. */
export type Expected = readonly Partial<SyncCounts>[];

const NONE: SyncCounts = { full: 0, partial: 0 };

export class Group {
  /** Everything that was wrong. */
  readonly problems: string[] = [];
  private hasHadStockMaster = false;

  private constructor(
    /** The servers in the order of the formation, beginning with the master. */
    readonly members: Member[],
    /** The link from each replica to its master. */
    readonly links: LinkProxy[],
    readonly isChain: boolean,
  ) {}

  /** Starts servers and links. No server replicates yet. */
  static async start(formation: Formation, ours: Target, folder: Folder, settings: Settings): Promise<Group> {
    const members = await Promise.all(
      formation.areOurs.map((isOurs, i) => {
        const target = isOurs ? ours : PEER;
        return Member.start(`${target.name} ${i}`, target, folder.at(`member-${i}`), {
          ...(isOurs && AS_ORACLE),
          ...settings,
        });
      }),
    );
    const group = new Group(members, [], formation.shape === 'chain');
    for (let i = 1; i < members.length; i++) group.links.push(await LinkProxy.open(group.masterOf(i).port));
    return group;
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map((member) => member.end('SIGKILL')));
    await Promise.all(this.links.map((link) => link.close()));
  }

  get master(): Member {
    return this.members[0];
  }

  get last(): Member {
    return this.members[this.members.length - 1];
  }

  masterOf(index: number): Member {
    return this.members[this.isChain ? index - 1 : 0];
  }

  async followAll(): Promise<void> {
    for (const [i, link] of this.links.entries()) {
      link.masterPort = this.masterOf(i + 1).port;
      await this.members[i + 1].follow(link.port);
      await this.members[i + 1].untilInSync(this.masterOf(i + 1));
    }
  }

  /** Makes the last server the master, and reverses the order of the others. */
  async reverseRoles(): Promise<void> {
    await this.last.follow(null);
    this.members.reverse();
    this.links.reverse();
  }

  async configure(name: string, value: string): Promise<void> {
    await Promise.all(this.members.map((member) => member.client.command('CONFIG', 'SET', name, value)));
  }

  /**
   * Runs an operation. Afterwards, the expected number of syncs must have been served, and all servers must
   * have the same data.
   */
  async expect(expected: Expected, operation: () => Promise<void>): Promise<void> {
    const masters = this.links.map((_, i) => this.masterOf(i + 1));
    const processes = masters.map((master) => master.server);
    const before = await Promise.all(masters.map((master) => master.syncCounts()));
    await operation();
    for (const [i, master] of masters.entries()) {
      const from = master.server === processes[i] ? before[i] : NONE;
      const should = sumOf(expected.filter((_, link) => masters[link] === master));
      const least = from.full + from.partial + should.full + should.partial;
      await master.until('stats', (info) => Number(info.sync_full) + Number(info.sync_partial_ok) >= least);
      await this.members[i + 1].untilInSync(master);
      const is = subtract(await master.syncCounts(), from);
      if (shown(is) !== shown(should))
        this.problems.push(`${master.name} served ${shown(is)} instead of ${shown(should)}`);
    }
    await this.compare();
  }

  /** Records the differences between the replicas and the master. */
  async compare(): Promise<void> {
    const [master, ...replicas] = this.members;
    // Details that a redis-server does not replicate are also missing on the replicas of its replicas. A former master
    // keeps them after a partial sync.
    this.hasHadStockMaster ||= this.members.slice(0, -1).some(({ target }) => !target.isOurs);
    for (const [i, replica] of replicas.entries()) {
      await replica.untilInSync(this.masterOf(i + 1));
      const found = await differences(master, replica, this.hasHadStockMaster ? 'as-replicated-by-7.0' : 'whole');
      this.problems.push(...found.map((difference) => `${replica.name}: ${difference}`));
    }
  }
}

function sumOf(all: Expected): SyncCounts {
  return all.reduce<SyncCounts>(
    (sum, { full = 0, partial = 0 }) => ({ full: sum.full + full, partial: sum.partial + partial }),
    NONE,
  );
}

function subtract(a: SyncCounts, b: SyncCounts): SyncCounts {
  return { full: a.full - b.full, partial: a.partial - b.partial };
}

function shown({ full, partial }: SyncCounts): string {
  return `${full} full syncs and ${partial} partial ones`;
}
