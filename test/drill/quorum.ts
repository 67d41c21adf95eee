/**
 * A master is killed and its replica is promoted. With `write-quorum 1`, all acknowledged writes must be on the
 * new master. After every failure, the two servers must have equal data as soon as they are in sync again.
 *
 * All rounds use the same two servers. In most rounds the master is killed under load, right after a reply,
 * which is the worst moment. The replica is promoted and its data are checked. The old master then returns as a
 * replica with the data that it persisted: nothing, an RDB file, or an append-only file, which may contain
 * writes that no replica ever received. In half of these rounds the link was stalled before, so that the last
 * writes of the master did not arrive. In the other rounds the replica is killed and restarted.
 *
 * The variant `none` has no write quorum. Then the last writes may be lost, but the two servers must still have
 * equal data.
 */
import { Random } from '../../src/base';
import { sleep, until } from '../harness/until';
import { differences } from './keyspaces';
import { Folder } from '../harness/folder';
import type { RoundOptions } from './kill';
import { LinkProxy } from './link-proxy';
import { judge, Load } from './load';
import { Member, type Persistence } from './member';
import { milliseconds, quantile, type Report, type Values } from '../harness/report';
import type { Settings, Target } from './server-process';

export const QUORUMS = ['1', 'none'] as const;
export type Quorum = (typeof QUORUMS)[number];

const LOAD_MS_MIN = 100;
const LOAD_MS_MAX = 500;
const ANSWER_WITHIN_MS = 1000;
const ACKNOWLEDGED_MIN = 20;
const REPLICA_DIES_ONE_IN = 4;
const LINK_HELD_ONE_IN = 2;
const LINK_HELD_MS_MAX = 60;
const PERSISTENCE_MODES: readonly Persistence[] = ['nothing', 'rdb', 'append-only'];
/** Long enough that no write times out while a replica is connected. */
const QUORUM_TIMEOUT_MS = 60_000;

export async function drillQuorum(target: Target, quorum: Quorum, { rounds, seed }: RoundOptions): Promise<Report> {
  const folder = new Folder();
  const drill = await QuorumDrill.begin(target, quorum, folder, seed);
  const failures: string[] = [];
  try {
    for (let round = 1; round <= rounds && failures.length === 0; round++) {
      const found = await drill.round(round);
      if (found.length === 0 || !target.isOurs) continue;
      folder.keep();
      failures.push(`round ${round} (seed ${seed}): ${found.join('; ')}; see ${folder.path}`);
    }
  } finally {
    await drill.stop();
    folder.dispose();
  }
  return { figures: drill.figures(), values: drill.values(), failures };
}

class QuorumDrill {
  private rounds = 0;
  private acknowledged = 0;
  private lost = 0;
  private partial = 0;
  private full = 0;
  private differing = 0;
  private readonly resyncMs: number[] = [];

  private constructor(
    private readonly quorum: Quorum,
    private readonly random: Random,
    private master: Member,
    private replica: Member,
    private readonly link: LinkProxy,
  ) {}

  static async begin(target: Target, quorum: Quorum, folder: Folder, seed: number): Promise<QuorumDrill> {
    const random = new Random(seed);
    const settings: Settings =
      quorum === 'none' || !target.isOurs
        ? {}
        : { 'write-quorum': quorum, 'write-quorum-timeout': String(QUORUM_TIMEOUT_MS) };
    const a = await Member.start('a', target, folder.at('a'), settings);
    const b = await Member.start('b', target, folder.at('b'), settings);
    const link = await LinkProxy.open(a.port);
    await b.follow(link.port);
    await b.untilInSync(a);
    return new QuorumDrill(quorum, random, a, b, link);
  }

  /** Runs a round. Returns what is wrong after it. */
  async round(round: number): Promise<string[]> {
    const { random } = this;
    this.rounds++;
    const { master, replica } = this;
    await master.setPersistence(PERSISTENCE_MODES[random.below(PERSISTENCE_MODES.length)]);
    await replica.setPersistence(PERSISTENCE_MODES[random.below(PERSISTENCE_MODES.length)]);
    const load = await Load.begin(master.server, random.uint32(), `round${round}`);
    await sleep(LOAD_MS_MIN + random.below(LOAD_MS_MAX - LOAD_MS_MIN));
    await until('the load has begun', () => load.acknowledged >= ACKNOWLEDGED_MIN);
    await Promise.race([load.nextAnswer(), sleep(ANSWER_WITHIN_MS)]);
    const found = random.below(REPLICA_DIES_ONE_IN) === 0 ? await this.replicaDies(load) : await this.masterDies(load);
    found.push(...(await this.compare()));
    await this.master.client.command('FLUSHALL');
    return found;
  }

  async stop(): Promise<void> {
    await this.master.end('SIGKILL');
    await this.replica.end('SIGKILL');
    await this.link.close();
  }

  values(): Values {
    const { acknowledged, full, lost, partial, resyncMs, rounds } = this;
    return { acknowledged, full, lost, partial, resyncMs, rounds };
  }

  figures(): string {
    const { acknowledged, resyncMs, differing, full, lost, partial, rounds } = this;
    return (
      `${rounds} rounds, ${acknowledged} acknowledged, ${lost} lost, ${differing} rounds with differing data; ` +
      `${partial} partial syncs, ${full} full syncs; time until in sync again ${milliseconds(quantile(resyncMs, 0.5))} median`
    );
  }

  private async masterDies(load: Load): Promise<string[]> {
    const { link, master: dead, random, replica: promoted } = this;
    if (random.below(LINK_HELD_ONE_IN) === 0) {
      link.hold();
      await sleep(random.below(LINK_HELD_MS_MAX));
    }
    const atMs = performance.now();
    load.end();
    await dead.end('SIGKILL');
    link.cut();
    // Replies that the master sent before it died still count.
    await load.settled();
    await promoted.follow(null);
    const { acknowledged, lost, oldestLostMs, problems } = await judge(promoted.client, load, atMs);
    await load.close();
    this.acknowledged += acknowledged;
    this.lost += lost;
    const found = [...problems];
    if (lost > 0 && this.quorum !== 'none') {
      found.push(`${lost} acknowledged operations are lost, the oldest ${milliseconds(oldestLostMs)} old`);
    }
    [this.master, this.replica] = [promoted, dead];
    await this.restartAsReplica();
    return found;
  }

  private async replicaDies(load: Load): Promise<string[]> {
    await this.replica.end('SIGKILL');
    await this.restartAsReplica();
    load.end();
    await load.settled();
    await load.close();
    return [];
  }

  private async restartAsReplica(): Promise<void> {
    const { link, master, replica } = this;
    const before = await master.syncCounts();
    const fromMs = performance.now();
    link.release();
    link.masterPort = master.port;
    await replica.begin(link.port);
    await replica.untilInSync(master);
    // The master sends nothing new until the replica has acknowledged the sync.
    await master.until('replication', ({ slave0 }) => slave0?.includes('state=online') === true);
    this.resyncMs.push(performance.now() - fromMs);
    const now = await master.syncCounts();
    this.partial += now.partial - before.partial;
    this.full += now.full - before.full;
  }

  private async compare(): Promise<string[]> {
    const found = await differences(
      this.master,
      this.replica,
      this.master.target.isOurs ? 'whole' : 'as-replicated-by-7.0',
    );
    if (found.length > 0) this.differing++;
    return found;
  }
}
