/**
 * How one machine continues a cluster that has lost most of its config servers (`cachectl machines recover`).
 *
 * The machine gives its config server up, and founds a new control plane alone, under a higher *generation*. Other
 * machines see this on its card, and split.ts says whether they follow. Then the steps here bring the groups back. Each
 * depends only on the facts, so they may be interrupted anywhere.
 *
 * `Recovery` does all this for one machine. It also searches the cluster while no config server answers.
 */
import { join } from 'node:path';
import type { ChangeRequest, ConfigClient } from '../../operations';
import { readFacts, type Facts } from '../../operations/machines/facts';
import { on } from '../../operations/machines/layout';
import { KEEP_REQUEST, RECOVERY_REQUEST } from '../ctl/machine-login';
import { whyClone } from './admission';
import type { Card } from './cards';
import { loginOf } from './login';
import type { MachineHost } from './machine';
import type { MachineRecord } from './record';
import type { Secrets } from './secrets';
import { daemonTrouble, outageText } from './self-check';
import type { Ports } from './settings';
import { rivalsAmong, Split, unwantedGroups } from './split';

export class Recovery {
  readonly split: Split;
  /** What this machine knows while it gets no facts, and what it says about a split. Both are for cachectl. */
  outage = '';
  splitText = '';
  /** Why this machine has stopped by itself. */
  refusal: string | null = null;
  /** The cards of machines that the cluster has given up. */
  private readonly outsiders = { cards: [] as readonly Card[], isAsking: false };

  /** @param ended stops the machine */
  constructor(
    private readonly machine: MachineHost,
    private readonly secrets: Secrets,
    private readonly ended: AbortController,
  ) {
    this.split = new Split(machine.world.clock);
  }

  async takeRequests(): Promise<void> {
    const { clock, log } = this.machine.world;
    await this.takeRequest(RECOVERY_REQUEST, async () => {
      log('warning', 'This machine founds new config servers, as an operator has requested');
      await this.machine.daemons.retireConfig();
      this.machine.store(newGeneration(this.machine.record, clock.wallMs()));
    });
    await this.takeRequest(KEEP_REQUEST, async () => {
      log('warning', 'This side of the split stays, as an operator has requested');
      const generations = this.split.rivals.map(({ generation }) => generation);
      this.machine.store({ overruled: [...new Set([...(this.machine.record.overruled ?? []), ...generations])] });
    });
  }

  private async takeRequest(name: string, work: () => Promise<void>): Promise<void> {
    const { files } = this.machine.world;
    const path = join(this.machine.site.options.dir, name);
    if (files.size(path) === null) return;
    await work();
    this.machine.applyRecord();
    files.remove(path);
    files.syncDirectory(this.machine.site.options.dir);
  }

  async proceed(facts: Facts, cards: readonly Card[]): Promise<void> {
    const steps = await recoverySteps(this.machine.control, facts, cards, this.machine.site.ports);
    this.machine.noteBusy();
    if (steps === null) return this.machine.store({ isRecovering: false });
    for (const request of steps) await this.machine.change(request);
  }

  /** While this machine was away, the others may have replaced all config servers, recovered, or changed the secret. */
  async searchCluster(): Promise<void> {
    const { daemons, site, surroundings } = this.machine;
    const { cluster, configs, hosts = [] } = this.machine.record;
    const { cards, missing } = await surroundings.cards.read(this.machine.knownHosts);
    const absent = missing.filter(({ host }) => hosts.includes(host));
    const faults = daemons.faults.map((fault) => daemonTrouble(site, null, fault).problem);
    const foreign = absent.find(({ isForeign }) => isForeign);
    const cause = foreign
      ? `${foreign.host} ${foreign.reason}.`
      : outageText(
          site,
          [...cards.filter((card) => card.cluster === cluster), this.machine.card],
          absent.map(({ host }) => host),
        );
    const advice = this.machine.record.isRecovering === true ? 'the config servers do not answer yet' : cause;
    this.outage = [advice, ...faults].join('\n');
    if (await this.meetRivals(cards, null)) return;
    if (this.splitText !== '') this.outage = this.splitText;
    const isAlike = (card: Card): boolean =>
      card.cluster === cluster && card.generation === this.machine.card.generation;
    const named = cards.filter(isAlike).flatMap((card) => card.configs);
    const added = named.find((seat) => ![site, ...configs].some(({ host }) => host === seat.host));
    if (added !== undefined) this.machine.store({ configs: [...configs, added] });
    this.secrets.catchUp(cards, foreign !== undefined);
    this.machine.applyRecord();
  }

  /** Machines that were given up may be the other side of a split. Most of them are off, so no round waits for their cards. */
  outsidersBesides({ hosts, machines }: Facts, known: readonly Card[]): Card[] {
    const { outsiders } = this;
    const { cards } = this.machine.surroundings;
    const replaced = machines.filter(({ state }) => state === 'replaced').map(({ host }) => host);
    const names = [...replaced, ...cards.callers].filter((host) => !hosts.includes(host));
    if (!outsiders.isAsking) {
      outsiders.isAsking = true;
      void cards.read(names).then((found) => {
        Object.assign(outsiders, { cards: found.cards, isAsking: false });
        for (const { host } of found.missing) cards.callers.delete(host);
      });
    }
    return outsiders.cards.filter(({ host }) => on(known, host).length === 0);
  }

  /** Reports a split, or joins the other side. Returns whether the round must end, because its facts may be of another side. */
  async meetRivals(cards: readonly Card[], facts: Facts | null): Promise<boolean> {
    const { machine, split } = this;
    this.refusal ??= whyClone(machine.site, cards);
    if (this.refusal !== null) this.ended.abort();
    if (this.ended.signal.aborted) return true;
    const asked = split.trustedConfigs(machine.record);
    const isDoubtful = rivalsAmong(machine.record, cards).some(({ host }) => on(asked, host).length > 0);
    machine.store(split.see(machine.record, cards, isDoubtful ? null : facts));
    const winner = split.winner(machine.record);
    if (winner !== null) await this.follow(winner, cards, facts);
    const troubles = split.troubles(machine.record, facts !== null);
    for (const trouble of troubles) machine.troubles.note(trouble);
    this.splitText = troubles.length === 0 ? '' : `${troubles[0].problem}\n${troubles[0].remedy}`;
    if (winner !== null || isDoubtful) machine.noteBusy();
    return winner !== null || isDoubtful;
  }

  /** The data that the other side has no use for are set aside before any daemon hears from it. */
  private async follow(
    { configs, generation, host, overruled, peers }: Card,
    cards: readonly Card[],
    facts: Facts | null,
  ): Promise<void> {
    const { machine } = this;
    const { daemons, site, surroundings } = machine;
    const joined = { ...machine.record, configs, generation, overruled, peers, outlived: [], isRecovering: false };
    // The other side may still list machines of this one.
    const asked = configs.filter((seat) => on(cards, seat.host).at(0)?.generation === generation);
    const connection = surroundings.connect(loginOf(site, { ...joined, configs: asked }, ''), surroundings.cards.tls);
    const theirs = await readFacts(connection.control).finally(() => connection.close());
    machine.world.log('warning', `This machine follows ${host}, on whose side the cluster goes on after a recovery`);
    // A daemon never goes back to a view with a lower version, and a recovery raises it far. The facts cannot show that,
    // because a config server without a majority may have passed the questions on to the other side.
    const hasRecovered = machine.card.generation > generation && facts?.view.groups.length !== 0;
    const ownVersion = hasRecovered ? Infinity : (facts?.view.version ?? 0);
    const isAhead = theirs.view.groups.length > 0 && ownVersion > theirs.view.version;
    const unwanted = isAhead ? daemons.groups : unwantedGroups(site.host, daemons.groups, theirs);
    // Otherwise the proxy would go on sending writes to the side that is given up.
    if (isAhead || unwanted.length > 0) await daemons.wantProxy(false);
    for (const group of unwanted) await daemons.giveGroupUp(group);
    await daemons.retireConfig();
    machine.store({ ...joined, ...this.split.see(joined, cards, null) });
  }
}

/** The time makes the generations of two machines differ that recover without knowing of each other. */
export function newGeneration(record: MachineRecord, wallMs: number): Partial<MachineRecord> {
  const { generation: former = 0, host, overruled = [] } = record;
  const generation = Math.max(Math.max(former, ...overruled) + 1, Math.floor(wallMs));
  return { generation, peers: [host], configs: [{ host, id: 1 }], isRecovering: true };
}

/**
 * @param cards those of all machines that answer, including this one
 * @returns the next changes; null when each group that has a surviving member serves
 */
export async function recoverySteps(
  control: ConfigClient,
  { hosts, members, sizes, view }: Facts,
  cards: readonly Card[],
  ports: Ports,
): Promise<ChangeRequest[] | null> {
  const seeds = cards.flatMap(({ groups, host }) => groups.map((group) => `${host}:${ports.ofGroup(group)}`));
  if (view.groups.length === 0) return [['CLUSTER RECOVER', ...seeds, 'FORCE']];
  const silent = hosts.filter((name) => !cards.some(({ host }) => host === name));
  if (silent.length > 0) return silent.map((host) => ['MACHINE SET', host, 'STATE', 'replaced']);
  const survivors = members.filter(({ id }) => seeds.includes(id));
  if (survivors.every(({ group }) => sizes.has(group))) return null;
  const { problems } = await control.read('STATUS');
  return problems.flatMap(({ command = '', 'waits-for': awaited = [] }): ChangeRequest[] => {
    const best = survivors.find(({ id }) => command.split(' ').includes(id));
    if (best === undefined || awaited.some((id) => seeds.includes(id))) return [];
    return [['GROUP FAILOVER', best.group, 'TO', best.id, 'FORCE']];
  });
}
