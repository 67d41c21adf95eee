/**
 * The drill of moves: slots go to and fro under writes, and in each round one process is killed, frozen or cut off at one
 * step of the move. Afterwards the move must end by itself, every write that a replica had acknowledged must be there, and
 * no master may have a key of the other group.
 */
import type { Reply } from '../../../src/resp';
import { parseSlots, slotOf } from '../../../src/slots';
import { Cluster } from '../../harness/cluster';
import { askOf, connectResp3, type Node } from '../../harness/node';
import { insist, sleep, within } from '../../harness/until';
import { APPEND_ONLY, DOWN_AFTER_MS } from '../control/formation';
import { Zones, type Zone } from '../../harness/zones';
import { Client } from '../../../src/net';
import { realTimers } from '../../../src/base';
import { Folder } from '../../harness/folder';
import type { RoundOptions } from '../kill';
import { milliseconds, quantile, skipped, type Report } from '../../harness/report';

const FAULTS = ['kill', 'freeze', 'cut'] as const;
export const MOVE_VARIANTS = ['', '-redis'].flatMap((engine) => FAULTS.map((fault) => `move-${fault}${engine}`));

/** Their numbers have no common factor, so 15 rounds have each pair once. */
const VICTIMS = ['source', 'target', 'leader', 'proxy', 'both masters'] as const;
const STEPS = ['MOVE BEGIN', 'MOVE HOLD', 'MOVE GIVE'] as const;
const SLOTS = '0-15';
const COLD_KEYS = 20_000;
/** A frozen or isolated master is replaced within this time. */
const FAULT_MS = DOWN_AFTER_MS + 1000;
const WRITERS = 4;
const TAGS = Array.from({ length: 5000 }, (_, i) => `{${i}}`).filter((tag) => slotOf(tag) < 20);

export async function drillMoves(dist: string, variant: string, { rounds, seed }: RoundOptions): Promise<Report> {
  const reason = Zones.reasonAgainst();
  if (reason !== null) return skipped(reason);
  const folder = new Folder();
  // Each process has a zone of its own. Stock servers need a relay.
  const zones = Zones.make(10);
  const unused = [...zones.all];
  const rig = new Cluster(dist, folder.path, {
    configs: 3,
    groups: [2, 2],
    proxies: 2,
    engine: variant.endsWith('-redis') ? 'redis' : 'slotcache',
    serverFlags: APPEND_ONLY,
    placeOf: () => unused.shift()!,
    askMs: 2000,
  });
  const relay = rig.engine === 'redis' ? rig.newNode('server', 'relay', ['--save', '', ...rig.follows]) : null;
  const drill = new MoveDrill(
    rig,
    relay,
    FAULTS.find((fault) => variant.includes(fault))!,
  );
  let isGood = false;
  try {
    await Promise.all([rig.start(), relay?.start()]);
    await rig.ask('SET', 'failover-interval-ms', 0);
    await rig.ask('SET', 'failovers-at-once-percent', 100);
    await drill.fill();
    for (let round = seed - 1; round < seed - 1 + rounds; round++)
      await drill.round(VICTIMS[round % VICTIMS.length], STEPS[round % STEPS.length]);
    isGood = drill.failures.length === 0;
    const times = `the move ended ${milliseconds(quantile(drill.endMs, 0.5))} after the fault (median), ${milliseconds(quantile(drill.endMs, 1))} at most`;
    return {
      figures: `${rounds} rounds, ${drill.acknowledged.size - COLD_KEYS} acknowledged writes; ${times}`,
      values: { 'end of the move': drill.endMs },
      failures: drill.failures,
    };
  } finally {
    drill.isWriting = false;
    await rig.stop();
    zones.dispose();
    if (!isGood) folder.keep();
    if (!isGood) console.error(`${variant}: data and logs are kept in ${folder.path}`);
    folder.dispose();
  }
}

class MoveDrill {
  readonly failures: string[] = [];
  readonly endMs: number[] = [];
  /** Each key is its own value. */
  readonly acknowledged = new Set<string>();
  isWriting = false;
  private next = 0;

  constructor(
    private readonly rig: Cluster<Zone>,
    private readonly relay: Node<Zone> | null,
    private readonly fault: (typeof FAULTS)[number],
  ) {}

  async fill(): Promise<void> {
    const client = await this.rig.proxies[0].connect();
    const keys = Array.from({ length: COLD_KEYS }, () => this.newKey());
    await Promise.all(keys.map((key) => client.command('SET', key, key)));
    await client.command('WAIT', 1, 0);
    for (const key of keys) this.acknowledged.add(key);
    await client.close();
  }

  async round(victim: (typeof VICTIMS)[number], step: (typeof STEPS)[number]): Promise<void> {
    const { rig } = this;
    const from = (await rig.view()).ownerOf(parseSlots(SLOTS)[0])!.id;
    const to = rig.groups.find((group) => group !== from)!;
    const [source, target, leader] = [await rig.masterOf(from), await rig.masterOf(to), await rig.leader()];
    const victims = {
      source: [source],
      target: [target],
      leader: [leader],
      proxy: [rig.proxies[1]],
      'both masters': [source, target],
    }[victim];
    const fail = (what: string): void => void this.failures.push(`${this.fault} of ${victim} at ${step}: ${what}`);
    this.isWriting = true;
    // The loss of the other proxy must go unnoticed. That of the leader must too, unless stock servers need its leases.
    const isUnharmed = (i: number): boolean =>
      victim === 'proxy' ? i % 2 === 0 : victim === 'leader' && rig.engine === 'slotcache';
    const writers = Array.from({ length: WRITERS }, (_, i) =>
      this.write(rig.proxies[i % 2], isUnharmed(i) ? fail : null),
    );
    const { reached } = await this.watchFor(leader, step);
    await rig.ask('SLOTS', 'MOVE', SLOTS, to, ...(this.relay === null ? [] : ['VIA', this.relay.address]));
    await within(reached, 60_000);
    const faultMs = performance.now();
    await this.inflict(victims);
    await insist('the move has ended', async () => !(await rig.isMoving()));
    this.endMs.push(performance.now() - faultMs);
    await rig.untilHealthy();
    this.isWriting = false;
    await Promise.all(writers);
    if ((await rig.view()).ownerOf(parseSlots(SLOTS)[0])!.id !== to) fail('the slots have not moved');
    await this.check(fail);
  }

  private newKey(): string {
    return `${TAGS[this.next % TAGS.length]}${this.next++}`;
  }

  private async watchFor({ port, zone: { host } }: Node<Zone>, step: string): Promise<{ reached: Promise<void> }> {
    let reach = (): void => undefined;
    const reached = new Promise<void>((resolve) => (reach = resolve));
    const client = await Client.connect({ host, port }, realTimers, {
      push: ({ values }) => String((values[1] as Map<Reply, Reply>).get('text')).startsWith(step) && reach(),
    });
    await client.command('HELLO', 3);
    await client.command('EVENTS', 'SUBSCRIBE');
    void reached.then(() => client.close());
    return { reached };
  }

  private async inflict(victims: readonly Node<Zone>[]): Promise<void> {
    const { fault } = this;
    await Promise.all(
      victims.map(async (each) =>
        fault === 'kill' ? each.kill() : fault === 'freeze' ? each.freeze() : each.zone.cut(),
      ),
    );
    await sleep(FAULT_MS);
    await Promise.all(
      victims.map(async (each) =>
        fault === 'kill' ? each.start() : fault === 'freeze' ? each.thaw() : each.zone.mend(),
      ),
    );
  }

  /** @param onError null if errors are expected */
  private async write(proxy: Node<Zone>, onError: ((what: string) => void) | null): Promise<void> {
    while (this.isWriting) {
      let client: Client | undefined;
      try {
        client = await connectResp3(proxy, 1000);
        while (this.isWriting) {
          const keys = Array.from({ length: 4 }, () => this.newKey());
          await within(Promise.all(keys.map((key) => client!.command('SET', key, key))), 10_000);
          if ((await within(client.command('WAIT', 1, 200), 10_000)) === 1)
            for (const key of keys) this.acknowledged.add(key);
          await sleep(10);
        }
      } catch (error) {
        onError?.(`a client has got: ${(error as Error).message}`);
        await sleep(50);
      }
      void client?.close();
    }
  }

  private async check(fail: (what: string) => void): Promise<void> {
    const { acknowledged, rig } = this;
    const client = await rig.proxies[0].connect();
    const keys = [...acknowledged];
    const missing: string[] = [];
    while (keys.length > 0) {
      const some = keys.splice(0, 1000);
      const values = (await client.command('MGET', ...some)) as Reply[];
      missing.push(...some.filter((key, i) => values[i] !== key));
    }
    await client.close();
    if (missing.length > 0) fail(`${missing.length} acknowledged writes are lost, such as ${missing[0]}`);
    for (const key of missing) acknowledged.delete(key);
    const view = await rig.view();
    for (const group of rig.groups) {
      const stored = (await askOf(await rig.masterOf(group), ['KEYS', '{*'])) as string[];
      const foreign = stored.filter((key) => view.ownerOf(slotOf(key))!.id !== group);
      if (foreign.length > 0) fail(`group ${group} has ${foreign.length} keys of the other one`);
    }
  }
}
