/**
 * Machine: the process of `slotcache node`. It runs the daemons that the cluster needs on this machine.
 *
 * No machine leads the others. In each round a machine reads the facts of the config servers and the cards of the other
 * machines, computes the plan (operations/machines), and does its own part. A round depends on nothing but those and the record,
 * so the process may end anywhere. Without facts it changes nothing, and keeps its daemons running.
 *
 * The facts are several reads, and other programs change the cluster too. So whatever removes something is done only if
 * two rounds in a row have found it necessary.
 */
import { join } from 'node:path';
import { pause, sleep, VERSION, type World } from '../../base';
import type { Caller, ChangeRequest, ConfigClient } from '../../operations';
import { isRefusal } from '../../operations/control/refusal';
import { readFacts, type Facts } from '../../operations/machines/facts';
import { firstHostOf, on, type Layout } from '../../operations/machines/layout';
import { holds, limitOf, SAME_SIZE } from '../../operations/machines/memory';
import { planOf, type Plan } from '../../operations/machines/placement';
import { commandRulesOf } from '../../parts/acl';
import { NOTHING_TO_REPORT, REPORT_EVERY_MS, type SelfReport } from '../../parts/views';
import { TLS_RELOAD_SECONDS, type NodeTls } from '../../platform/agent';
import { clusterCan } from '../../slots';
import { KEEP_REQUEST, RECOVERY_REQUEST, writeMachineLogin, type MachineLogin } from '../ctl/machine-login';
import { applicationUserOf, passwordRule, urlOf } from '../ctl/url';
import { admit, firstKeysOf, foundingOf, keysAfterAbsence, whyClone } from './admission';
import type { BackupJob, BackupOutcome } from './backup-job';
import { Backups } from './backups';
import type { Card, Cards } from './cards';
import { acceptedOf, applicationPasswordOf, crossSigned, fingerprintOf, type Keys } from './credentials';
import { Daemons } from './daemons';
import { FailoverLog } from './failover-log';
import { startLinesOf } from './lines';
import { askProxy, loginOf } from './login';
import { MasterSpread } from './master-spread';
import type { Supervision } from './processes';
import { writeRecord, type MachineRecord } from './record';
import { newGeneration, recoverySteps } from './recovery';
import { clusterNameOf, newNamesOf, renamingStep, renamingTrouble } from './renaming';
import { Review } from './review';
import { nextKeys } from './rotation';
import { daemonTrouble, outageText } from './self-check';
import { refuse } from './settings';
import type { Site } from './site';
import { rivalsAmong, Split, unwantedGroups } from './split';
import { Troubles } from './troubles';

type Connection = Pick<Caller, 'close' | 'control'>;

/** What a machine needs besides its `World`. */
export interface Surroundings {
  readonly cards: Pick<Cards, keyof Cards>;
  readonly processes: Supervision;
  /** Creates the directory, and makes it the working directory. */
  enter(): void;
  /** Reads the secret file. @throws CacheError BAD_SETTING */
  readKey(): string;
  readMemory(): { totalBytes: number; availableBytes: number };
  connect(login: MachineLogin, tls: NodeTls): Connection;
  readonly runBackupJob: (job: BackupJob) => Promise<BackupOutcome>;
  /** Is called when applications can connect, and after a change of the secret. */
  printUrl(url: string): void;
}

const CALM_ROUND_MS = 2000;
const BUSY_ROUND_MS = 500;
/** After so many rounds without news they become rarer. Neither a failover nor the restart of a daemon waits for one. */
const CALM_ROUNDS_MAX = 15;
const RESTING_ROUND_MS = 5000;
/** After this time a daemon has read its new certificates, and a connection that was being opened has logged in. */
const KEYS_SETTLE_MS = 1000 * TLS_RELOAD_SECONDS + 1500;
/** A sole peer waits so long before it founds a cluster, because one that it has founded before would ask for its card. */
const SOLE_FOUNDER_LOOKS = 10;
/** The ids of added config servers lie between those of the founders and those that a leader assigns. */
const FIRST_ADDED_ID = 1000;
const ADDED_IDS = 90_000;

export class Machine {
  /** It is null without a destination. */
  readonly backups: Backups | null;
  private readonly cards: Surroundings['cards'];
  private readonly daemons: Daemons;
  private readonly troubles: Troubles;
  private readonly review: Review;
  private readonly failovers: FailoverLog;
  private readonly split: Split;
  private readonly masters: MasterSpread;
  private readonly ended = new AbortController();
  private record: MachineRecord | null = null;
  /** The keys that all daemons of this machine have had for a while. */
  private settledKeys: Keys;
  private keysAppliedMs = Infinity;
  /** Reports have a connection of their own, so that they do not wait behind a long change. */
  private connections: { readonly basis: string; readonly rounds: Connection; readonly reports: Connection } | null =
    null;
  private login = '';
  private printedUrl = '';
  private addedConfigId: number | null = null;
  private readonly silentSinceMs = new Map<string, number>();
  /** What the last round and this one have found necessary. */
  private lastIntents = new Set<string>();
  private intents = new Set<string>();
  private isBusy = true;
  /** The facts of the last round; null if it has got none. Then `outage` says what this machine knows. */
  private facts: Facts | null = null;
  private outage = '';
  private splitText = '';
  /** Why this machine has stopped by itself. */
  private refusal: string | null = null;
  /** The cards of machines that the cluster has given up. */
  private readonly outsiders = { cards: [] as readonly Card[], isAsking: false };
  /** The lines take long to compute, so that is done only when their basis changes. */
  private startLinesBasis = '';

  constructor(
    private readonly world: World,
    private readonly site: Site,
    private readonly surroundings: Surroundings,
  ) {
    this.settledKeys = firstKeysOf(site);
    this.cards = surroundings.cards;
    this.daemons = new Daemons(world, site, surroundings.processes);
    this.troubles = new Troubles(world);
    this.review = new Review(site, this.troubles);
    this.failovers = new FailoverLog(world);
    this.split = new Split(world.clock);
    this.masters = new MasterSpread(world.clock);
    const hasDestination = site.options['backup-destination'] !== '';
    this.backups = hasDestination ? new Backups(world, site, surroundings.runBackupJob) : null;
  }

  /** Resolves after `stop`, when all daemons have ended. Rejects with BAD_SETTING if the machine does not fit the others. */
  async run(): Promise<void> {
    const { cards, daemons, site, world } = this;
    const admission = await this.awaitAdmission();
    if (admission === null) return cards.close();
    this.surroundings.enter();
    const unlock = world.files.lock(site.options.dir);
    this.record = site.record;
    this.store(admission.record);
    cards.useKeys(this.record!.keys, this.record!.crossCertificates);
    this.settledKeys = this.record!.keys;
    daemons.load();
    // The proxy of a new machine waits for the settings of the cluster, because it takes some only at its start.
    if (site.record === null && admission.record.cluster !== '') await daemons.wantProxy(false);
    this.store(this.split.see(this.record!, admission.cards, null));
    const stopped = new Promise((resolve) => this.ended.signal.addEventListener('abort', resolve));
    if (!this.ended.signal.aborted) await Promise.race([this.playRounds(), this.sendReports(), stopped]);
    this.disconnect();
    await daemons.stop();
    cards.close();
    unlock();
    if (this.refusal !== null) refuse(this.refusal);
  }

  stop(): void {
    this.ended.abort();
  }

  /** The first look comes before the own card is served, so a machine with wrong flags disturbs no other. */
  private async awaitAdmission(): Promise<{ record: MachineRecord; cards: readonly Card[] } | null> {
    const { cards, site, world } = this;
    for (let looks = 0; !this.ended.signal.aborted; looks++) {
      const found = await cards.read(this.knownHosts);
      const outcome = admit(site, found.cards, found.missing);
      if (looks === 0)
        await cards.serve(
          site.bind,
          () => this.card,
          async (words) => askProxy(world.timers, this.machineLogin, words),
        );
      if (typeof outcome === 'string') this.troubles.note({ kind: 'admission', id: '', problem: outcome, remedy: '' });
      else if (outcome.cluster !== '' || outcome.peers.length > 1 || looks >= SOLE_FOUNDER_LOOKS) {
        if (outcome.cluster === '' && site.record === null && site.weakness !== null) refuse(site.weakness);
        return { record: outcome, cards: found.cards };
      }
      this.troubles.sweep();
      await sleep(world.timers, BUSY_ROUND_MS);
    }
    return null;
  }

  private get knownHosts(): string[] {
    const { configs = [], hosts = [] } = this.record ?? this.site.record ?? {};
    return [...this.site.options.peers, ...configs.map(({ host }) => host), ...hosts, ...this.cards.callers];
  }

  private get card(): Card {
    const { settledKeys, site } = this;
    const record = this.record ?? site.record;
    const { cluster = '', configs = [], keys = settledKeys, peers = site.options.peers } = record ?? {};
    return {
      host: site.host,
      zone: site.zone,
      peers,
      generation: record?.generation ?? 0,
      overruled: record?.overruled ?? [],
      holdsOut: record !== null && this.split.holdsOut(record),
      fitsWorkers: record?.fitsWorkers === true,
      crossCertificates: record?.crossCertificates ?? [],
      founding: foundingOf(site),
      cluster,
      configs,
      dataBytes: site.dataBytes,
      groups: this.daemons.groups,
      wallMs: Math.floor(this.world.clock.wallMs()),
      ...(record?.renaming && { renaming: record.renaming }),
      ...(this.backups?.state && { backup: this.backups.state }),
      uses: [keys.used, settledKeys.used].map(fingerprintOf),
      accepts: acceptedOf(keys)
        .filter((key) => acceptedOf(settledKeys).includes(key))
        .map(fingerprintOf),
    };
  }

  private async playRounds(): Promise<void> {
    const { daemons, site, troubles } = this;
    let calmRounds = 0;
    while (!this.ended.signal.aborted) {
      const version = this.facts?.view.version;
      this.lastIntents = this.intents;
      this.intents = new Set();
      this.isBusy = false;
      await this.round().catch(({ message }: Error) => {
        const problem = `${site.host} cannot do its part: ${message.replace(/\s*\n\s*/g, ' ').replace(/\.?$/, '.')}`;
        if (this.record!.isRecovering === true || this.record!.renaming?.isDone === false) this.outage = problem;
        troubles.note(
          { kind: 'machine-stuck', id: site.host, problem, remedy: 'Mend the other problems first.' },
          true,
        );
      });
      for (const fault of daemons.faults) troubles.note(daemonTrouble(site, this.facts, fault));
      troubles.sweep();
      const isBusy = this.isBusy || this.printedUrl === '' || this.intents.size > 0;
      const isSame = !isBusy && troubles.isEmpty && version === this.facts?.view.version;
      // A sole founder that has lost its disk relies on being asked for its card soon.
      calmRounds = isSame && this.record!.peers.length > 1 ? calmRounds + 1 : 0;
      const calmMs = calmRounds > CALM_ROUNDS_MAX ? RESTING_ROUND_MS : CALM_ROUND_MS;
      await pause(this.world.timers, isBusy ? BUSY_ROUND_MS : calmMs);
    }
  }

  /** An older leader refuses reports, and one that misses them says so. */
  private async sendReports(): Promise<void> {
    const { dataBytes, host, plainPort, tlsPort, zone } = this.site;
    const own = { version: VERSION, zone, proxy: `${host}:${plainPort || tlsPort}`, dataBytes };
    while (!this.ended.signal.aborted) {
      const troubles = this.troubles.reported;
      const { notes } = this.review;
      const { setAsideNotes } = this.surroundings.processes;
      const report: SelfReport = {
        ...NOTHING_TO_REPORT,
        wallMs: Math.floor(this.world.clock.wallMs()),
        machine: { ...own, troubles, notes: [...(notes ?? []), ...setAsideNotes] },
      };
      if (notes !== null || troubles.length > 0)
        await this.connected.reports.control
          .read('NODE REPORT', 'MACHINE', clusterNameOf(this.record!), JSON.stringify(report))
          .catch(() => 0);
      await pause(this.world.timers, REPORT_EVERY_MS);
    }
  }

  private async round(): Promise<void> {
    const { daemons, site } = this;
    await daemons.dropErased();
    await this.takeRequests();
    this.applyRecord();
    if (this.record!.renaming?.isDone === false) return this.rename();
    const facts = await this.readFacts().catch(async (error: unknown) => {
      await this.searchCluster();
      throw error;
    });
    const { cluster, isRecovering = false } = this.record!;
    const { cards, missing } = await this.cards.read(isRecovering ? [...this.knownHosts, ...facts.hosts] : facts.hosts);
    if (await this.meetRivals([...cards, ...this.outsidersBesides(facts, cards)], facts)) return;
    const ofCluster = [
      ...cards.filter((card) => ['', cluster || facts.view.cluster].includes(card.cluster)),
      this.card,
    ];
    if (isRecovering) return this.recover(facts, ofCluster);
    const all = ofCluster.filter((card) => !this.split.rivals.includes(card));
    await this.remember(facts);
    await this.failovers.follow(this.control, facts.view);
    const layout = this.layoutOf(facts, all);
    if (this.ended.signal.aborted) return;
    // Without the cards of all founders, the machines would place the first groups differently.
    if (!facts.isFormed && layout.hosts.length < this.record!.peers.length) return;
    if (facts.isFormed && facts.hosts.includes(site.host)) this.backups?.step(facts, all, this.troubles);
    const plan = planOf(layout);
    await this.placeDaemons(facts, layout, plan);
    await this.enlist(facts, layout);
    await this.keepUser(facts);
    if (!facts.gone.includes(site.host)) await this.followSecret(facts, all);
    this.applyRecord();
    this.review.ofMemory(layout, daemons.promisedBytes, this.surroundings.readMemory());
    this.review.ofCluster(facts, layout, plan, this.record!, missing);
    this.review.ofBackups(all, facts.view.settings['backup-every'] ?? 0);
    this.review.ofClocks(all);
    await this.changeCluster(facts, layout, plan);
  }

  private async rename(): Promise<void> {
    const renaming = this.record!.renaming!;
    const { cards } = await this.cards.read(newNamesOf(renaming));
    const step = renamingStep(this.record!, cards);
    this.isBusy = true;
    if (step !== 'done' && 'waitsFor' in step) {
      if (step.waitsFor.length === 0) return;
      const trouble = renamingTrouble(this.record!, step.waitsFor, cards);
      this.outage = `${trouble.problem} ${trouble.remedy}`;
      return this.troubles.note(trouble);
    }
    if (step !== 'done') await this.change(step);
    this.store({ renaming: { ...renaming, isDone: true } });
    this.applyRecord();
  }

  private async readFacts(): Promise<Facts> {
    const { cluster, isRecovering, peers, shape = this.site.options } = this.record!;
    this.facts = null;
    const facts = await readFacts(this.control, { ...shape, configCount: peers.length });
    if (isRecovering !== true && ![facts.view.cluster, ''].includes(cluster))
      throw new Error(`the config servers have lost the cluster ${cluster}`);
    this.facts = facts;
    this.outage = '';
    return facts;
  }

  private async remember(facts: Facts): Promise<void> {
    const { groups, hosts, isFormed, replicas, view } = facts;
    const { configs } = this.record!;
    const seats = facts.configs.map(({ host, id }) => ({ host, id }));
    // A config server that has lost its disk leaves the list for a moment.
    const isListed = seats.length >= configs.length || this.isConfirmed(['configs', seats]);
    const shape = { groups, replicas };
    this.store({
      cluster: isFormed ? view.cluster : '',
      configs: isListed ? seats : configs,
      hosts: [...hosts].sort(),
      shape,
    });
    const basis = JSON.stringify([view.common, view.proxySettings]);
    if (basis !== this.startLinesBasis) this.store({ startLines: await startLinesOf(view) });
    this.startLinesBasis = basis;
  }

  /** While this machine was away, the others may have replaced all config servers, recovered, or changed the secret. */
  private async searchCluster(): Promise<void> {
    const { daemons, site } = this;
    const { cluster, configs, hosts = [], keys } = this.record!;
    const { cards, missing } = await this.cards.read(this.knownHosts);
    const absent = missing.filter(({ host }) => hosts.includes(host));
    const faults = daemons.faults.map((fault) => daemonTrouble(site, null, fault).problem);
    const foreign = absent.find(({ isForeign }) => isForeign);
    const cause = foreign
      ? `${foreign.host} ${foreign.reason}.`
      : outageText(
          site,
          [...cards.filter((card) => card.cluster === cluster), this.card],
          absent.map(({ host }) => host),
        );
    const advice = this.record!.isRecovering === true ? 'the config servers do not answer yet' : cause;
    this.outage = [advice, ...faults].join('\n');
    if (await this.meetRivals(cards, null)) return;
    if (this.splitText !== '') this.outage = this.splitText;
    const isAlike = (card: Card): boolean => card.cluster === cluster && card.generation === this.card.generation;
    const named = cards.filter(isAlike).flatMap((card) => card.configs);
    const added = named.find((seat) => ![site, ...configs].some(({ host }) => host === seat.host));
    if (added !== undefined) this.store({ configs: [...configs, added] });
    const wanted = this.wantedKey();
    if (wanted !== null && foreign && !acceptedOf(keys).includes(wanted))
      this.store({ keys: { ...keys, other: wanted } });
    else if (wanted !== null && this.settledKeys === keys) this.store({ keys: keysAfterAbsence(keys, wanted, cards) });
    this.applyRecord();
  }

  private async takeRequests(): Promise<void> {
    const { clock, log } = this.world;
    await this.takeRequest(RECOVERY_REQUEST, async () => {
      log('warning', 'This machine founds new config servers, as cachectl has requested');
      await this.daemons.retireConfig();
      this.store(newGeneration(this.record!, clock.wallMs()));
    });
    await this.takeRequest(KEEP_REQUEST, async () => {
      log('warning', 'This side of the split stays, as cachectl has requested');
      const generations = this.split.rivals.map(({ generation }) => generation);
      this.store({ overruled: [...new Set([...(this.record!.overruled ?? []), ...generations])] });
    });
  }

  private async takeRequest(name: string, work: () => Promise<void>): Promise<void> {
    const { files } = this.world;
    const path = join(this.site.options.dir, name);
    if (files.size(path) === null) return;
    await work();
    this.applyRecord();
    files.remove(path);
    files.syncDirectory(this.site.options.dir);
  }

  /** Machines that were given up may be the other side of a split. Most of them are off, so no round waits for their cards. */
  private outsidersBesides({ hosts, machines }: Facts, known: readonly Card[]): Card[] {
    const { cards, outsiders } = this;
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
  private async meetRivals(cards: readonly Card[], facts: Facts | null): Promise<boolean> {
    const { split } = this;
    this.refusal ??= whyClone(this.site, cards);
    if (this.refusal !== null) this.stop();
    if (this.ended.signal.aborted) return true;
    const asked = split.trustedConfigs(this.record!);
    const isDoubtful = rivalsAmong(this.record!, cards).some(({ host }) => on(asked, host).length > 0);
    this.store(split.see(this.record!, cards, isDoubtful ? null : facts));
    const winner = split.winner(this.record!);
    if (winner !== null) await this.follow(winner, cards);
    const troubles = split.troubles(this.record!, facts !== null);
    for (const trouble of troubles) this.troubles.note(trouble);
    this.splitText = troubles.length === 0 ? '' : `${troubles[0].problem}\n${troubles[0].remedy}`;
    this.isBusy ||= winner !== null || isDoubtful;
    return winner !== null || isDoubtful;
  }

  /** The data that the other side has no use for are set aside before any daemon hears from it. */
  private async follow({ configs, generation, host, overruled, peers }: Card, cards: readonly Card[]): Promise<void> {
    const { daemons, site } = this;
    const joined = { ...this.record!, configs, generation, overruled, peers, outlived: [], isRecovering: false };
    // The other side may still list machines of this one.
    const asked = configs.filter((seat) => on(cards, seat.host).at(0)?.generation === generation);
    const connection = this.surroundings.connect(loginOf(site, { ...joined, configs: asked }, ''), this.cards.tls);
    const theirs = await readFacts(connection.control).finally(() => connection.close());
    this.world.log('warning', `This machine follows ${host}, on whose side the cluster goes on after a recovery`);
    // A daemon never goes back to a view with a lower version.
    const ownVersion = this.facts?.view.version ?? (this.card.generation > generation ? Infinity : 0);
    const isAhead = theirs.view.groups.length > 0 && ownVersion > theirs.view.version;
    const unwanted = isAhead ? daemons.groups : unwantedGroups(site.host, daemons.groups, theirs);
    // Otherwise the proxy would go on sending writes to the side that is given up.
    if (isAhead || unwanted.length > 0) await daemons.wantProxy(false);
    for (const group of unwanted) await daemons.giveGroupUp(group);
    await daemons.retireConfig();
    this.facts = null;
    this.store({ ...joined, ...this.split.see(joined, cards, null) });
  }

  private async recover(facts: Facts, cards: readonly Card[]): Promise<void> {
    const steps = await recoverySteps(this.control, facts, cards, this.site.ports);
    this.isBusy = true;
    if (steps === null) return this.store({ isRecovering: false });
    for (const request of steps) await this.change(request);
  }

  private layoutOf(facts: Facts, cards: readonly Card[]): Layout {
    const { silentSinceMs } = this;
    const { options } = this.site;
    const nowMs = this.world.clock.monotonicMs();
    const silent = facts.hosts.filter((host) => !cards.some((card) => card.host === host));
    for (const host of silentSinceMs.keys()) if (!silent.includes(host)) silentSinceMs.delete(host);
    for (const host of silent) silentSinceMs.set(host, silentSinceMs.get(host) ?? nowMs);
    const afterMs = 1000 * options['replace-after'] || Infinity;
    return {
      ...facts,
      // The others know this machine only when it is listed, or its proxy has registered.
      hosts: cards
        .filter(({ host }) => facts.hosts.includes(host))
        .map((card) => ({
          ...card,
          dataBytes: on(facts.machines, card.host).at(0)?.['planned-bytes'] ?? card.dataBytes,
        })),
      lost: silent.filter((host) => nowMs - silentSinceMs.get(host)! >= afterMs),
    };
  }

  private async placeDaemons(facts: Facts, layout: Layout, plan: Plan): Promise<void> {
    const { daemons, site } = this;
    const { view } = facts;
    const own = plan.seats
      .filter((seat) => seat.host === site.host && !plan.held.includes(seat))
      .map(({ group }) => group);
    for (const group of own) {
      const slotCount = view.slotsOf(group).length + view.leftoversOf(group).length;
      daemons.wantGroup(
        group,
        limitOf(layout, plan.seats, { host: site.host, group }, daemons.limitOf(group), slotCount),
      );
    }
    for (const group of daemons.groups.filter((each) => !own.includes(each)))
      if (facts.isFormed && this.isConfirmed(['retire', group])) await daemons.retireGroup(group);
    this.isBusy ||= plan.seats.length > facts.members.length || facts.isMoving;
    if (this.record!.configs.some(({ host }) => host === site.host)) {
      this.addedConfigId = null;
    } else if (plan.newConfig !== site.host || this.addedConfigId === null) {
      // A config server that was removed must not return with its log.
      if (daemons.hasConfig && (await this.isRaftBehind(facts))) return;
      await daemons.retireConfig();
      const isChosen = plan.newConfig === site.host && this.isConfirmed(['config']);
      this.addedConfigId = isChosen ? FIRST_ADDED_ID + (view.version % ADDED_IDS) : null;
      if (isChosen) daemons.wantConfig(this.addedConfigId);
    }
  }

  /** Raft may still need the vote of a config server that has left the list. */
  private async isRaftBehind({ configs }: Facts): Promise<boolean> {
    const { voters } = await this.control.read('STATUS');
    return voters.some((voter) => !configs.some(({ id }) => id === voter));
  }

  /** Keeps the entry of this machine in the cluster's list. Less memory is recorded only if that takes no room away, or all have less. */
  private async enlist({ machines, view }: Facts, layout: Layout): Promise<void> {
    const { dataBytes, host } = this.site;
    const { state = '', 'planned-bytes': plannedBytes = null } = on(machines, host).at(0) ?? {};
    const isRemoved = state === 'removed' && this.record!.isListed === true;
    await this.daemons.wantProxy(!isRemoved);
    if (!clusterCan(view, 'machines')) return;
    if (isRemoved) {
      const remedy = `Stop its service, or let it return with 'cachectl machines add ${host}'.`;
      return this.troubles.note({
        kind: 'removed',
        id: host,
        problem: `${host} was removed from the cluster.`,
        remedy,
      });
    }
    if (state !== 'active' && state !== 'draining') {
      const memory = plannedBytes === null ? ['MEMORY', dataBytes] : [];
      return this.change(['MACHINE SET', host, 'STATE', 'active', ...memory]);
    }
    this.store({ isListed: true });
    if (plannedBytes === dataBytes) return;
    const haveAllShrunk = machines.every(
      (row) => row.state !== 'active' || SAME_SIZE * (row['data-bytes'] ?? Infinity) < (row['planned-bytes'] ?? 0),
    );
    const isKnown = on(layout.members, host).every(({ group }) => layout.sizes.has(group));
    const fits = isKnown && haveAllShrunk && holds(layout, this.card, layout.members);
    if (dataBytes > (plannedBytes ?? 0) || this.daemons.promisedBytes <= dataBytes || fits)
      await this.change(['MACHINE SET', host, 'MEMORY', dataBytes]);
  }

  private async changeCluster(facts: Facts, layout: Layout, plan: Plan): Promise<void> {
    const { addedConfigId, daemons } = this;
    const { host, ports, zone } = this.site;
    for (const { group } of plan.seats.filter((seat) => seat.host === host)) {
      const id = `${host}:${ports.ofGroup(group)}`;
      if (plan.arrival?.host === host && plan.arrival.group === group) {
        if (daemons.isApplied) await this.joinGroup(facts, group);
      } else if (facts.removed.includes(id) && this.isConfirmed(['admit', id])) {
        await this.change(['NODE ADMIT', id]);
      }
    }
    this.isBusy ||= addedConfigId !== null;
    if (addedConfigId !== null && daemons.isApplied)
      await this.change([
        'CONFIG ADD',
        addedConfigId,
        `${host}:${ports.peer}`,
        `${host}:${ports.config}`,
        'ZONE',
        zone,
      ]);
    if (firstHostOf(layout) !== host) return;
    if (plan.changes.length > 0 && this.isConfirmed([facts.view.version, plan.changes]))
      for (const request of plan.changes) await this.change(request);
    const due = await this.masters.step(this.control, facts, layout, plan);
    if (due !== null) await this.change(due);
  }

  /** A machine that returns may have old data, which the leader will not overwrite. They are put aside while the group serves. */
  private async joinGroup({ sizes }: Facts, group: number): Promise<void> {
    const { host, ports, zone } = this.site;
    try {
      await this.change(['GROUP ADD', group, host, ports.ofGroup(group), 'ZONE', zone]);
    } catch (error) {
      if (!isRefusal(error, 'unsafe') || !sizes.has(group)) throw error;
      if (this.isConfirmed(['afresh', group])) await this.daemons.retireGroup(group);
    }
  }

  private async change(request: ChangeRequest): Promise<void> {
    this.isBusy = true;
    await this.control.change(...request);
    this.world.log('notice', `Changed the cluster: ${request.join(' ')}`);
  }

  private async keepUser({ isFormed, members, view }: Facts): Promise<void> {
    if (!isFormed) return;
    const user = applicationUserOf(view);
    const { keys } = this.record!;
    if (user === null) {
      const rules = [
        'on',
        'resetpass',
        passwordRule(applicationPasswordOf(keys.used)),
        '~*',
        '&*',
        ...commandRulesOf('full', true),
      ];
      await this.control.change('USER SET', 'default', ...rules);
      return;
    }
    const url = urlOf(this.machineLogin, user);
    const isServing = this.daemons.isProxyUp && members.every(({ isMaster, state }) => !isMaster || state === 'fit');
    if (url !== this.printedUrl && isServing) {
      this.printedUrl = url;
      this.surroundings.printUrl(url);
    }
  }

  /** Returns null if the secret file is unusable. */
  private wantedKey(): string | null {
    try {
      return this.surroundings.readKey();
    } catch (error) {
      const { host: id, options } = this.site;
      const problem = `${id} could not start again: ${(error as Error).message}.`;
      this.troubles.note({
        kind: 'secret-file',
        id,
        problem,
        remedy: `Copy the secret to ${options['secret-file']} there.`,
      });
      return null;
    }
  }

  private async followSecret({ hosts, view }: Facts, cards: readonly Card[]): Promise<void> {
    const { keys } = this.record!;
    const wanted = this.wantedKey();
    const next = wanted === null ? null : nextKeys(keys, wanted, [...new Set([this.site.host, ...hosts])], cards);
    if (next === null) return;
    this.isBusy = true;
    const wait = (what: string, remedy: string): void =>
      this.troubles.note({
        kind: 'secret-waits',
        id: '',
        problem: `The change of the secret waits for ${what}.`,
        remedy,
      });
    if ('waitsFor' in next)
      return wait(
        next.waitsFor.join(', '),
        'Give all machines the same secret file. The change then takes some seconds.',
      );
    if (next.used !== keys.used) {
      // The password of the other Redis is encrypted with that of the config servers.
      if (view.dualWrite !== null) return wait('the end of the import', "See 'cachectl dualwrite show'.");
      // The former password of the applications stays valid until the operator ends it.
      if (applicationUserOf(view)?.accepts(applicationPasswordOf(keys.used)) === true)
        await this.control.change('USER SET', 'default', passwordRule(applicationPasswordOf(next.used)));
    }
    if (next.other !== null) wait(this.site.host, 'Wait a moment.');
    this.store({ keys: next });
    const step =
      next.other === null
        ? 'accepts only one secret'
        : next.used === keys.used
          ? 'accepts the new secret too'
          : 'uses the new secret';
    this.world.log('notice', `This machine ${step}`);
  }

  /** Brings the daemons and the login of cachectl in line with the record. */
  private applyRecord(): void {
    const { cards, daemons, site, world } = this;
    const { configs, keys, peers } = this.record!;
    const seat = configs.find(({ host }) => host === site.host);
    const areFounders = String(configs.map(({ host }) => host).sort()) === String(peers);
    if (seat !== undefined && !daemons.hasConfig) daemons.wantConfig(areFounders ? null : seat.id);
    daemons.apply({ ...this.record!, tls: cards.tls, trusted: this.split.trustedConfigs(this.record!) });
    const nowMs = world.clock.monotonicMs();
    this.keysAppliedMs = daemons.isApplied ? Math.min(this.keysAppliedMs, nowMs) : Infinity;
    if (nowMs - this.keysAppliedMs >= KEYS_SETTLE_MS) this.settledKeys = keys;
    this.isBusy ||= this.settledKeys !== keys;
    const login = this.machineLogin;
    if (JSON.stringify(login) !== this.login) writeMachineLogin(world.files, site.options.dir, login);
    this.login = JSON.stringify(login);
  }

  private store(changes: Partial<MachineRecord>): void {
    const before = this.record;
    const record = { ...before!, ...changes };
    if (JSON.stringify(record) === JSON.stringify(before)) return;
    if (before !== null && record.keys.used !== before.keys.used)
      record.crossCertificates = crossSigned(before.crossCertificates ?? [], before.keys.used, record.keys.used);
    writeRecord(this.world.files, this.site.options.dir, record);
    this.record = record;
    if (record.keys === before?.keys) return;
    this.cards.useKeys(record.keys, record.crossCertificates);
    this.keysAppliedMs = Infinity;
  }

  private get machineLogin(): MachineLogin {
    const configs = this.split.trustedConfigs(this.record!);
    return loginOf(this.site, { ...this.record!, configs }, this.outage, this.splitText);
  }

  private get control(): ConfigClient {
    return this.connected.rounds.control;
  }

  private get connected(): NonNullable<Machine['connections']> {
    const { cards, machineLogin: login, surroundings } = this;
    const basis = JSON.stringify([login.servers, cards.tls]);
    if (this.connections?.basis !== basis) {
      this.disconnect();
      this.connections = {
        basis,
        rounds: surroundings.connect(login, cards.tls),
        reports: surroundings.connect(login, cards.tls),
      };
    }
    return this.connections;
  }

  private disconnect(): void {
    this.connections?.rounds.close();
    this.connections?.reports.close();
  }

  /** Notes what this round finds necessary. Returns whether the last one did too. */
  private isConfirmed(intent: unknown): boolean {
    const text = JSON.stringify(intent);
    this.intents.add(text);
    return this.lastIntents.has(text);
  }
}
