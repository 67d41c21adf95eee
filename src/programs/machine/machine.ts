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
import { pause, sleep, VERSION, type World } from '../../base';
import type { Caller, ChangeRequest, ConfigClient } from '../../operations';
import { isRefusal } from '../../operations/control/refusal';
import { readFacts, type Facts } from '../../operations/machines/facts';
import { firstHostOf, on, type Layout } from '../../operations/machines/layout';
import { holds, limitOf, SAME_SIZE } from '../../operations/machines/memory';
import { planOf, type Plan } from '../../operations/machines/placement';
import { commandRulesOf } from '../../parts/acl';
import { NOTHING_TO_REPORT, REPORT_EVERY_MS, type SelfReport } from '../../parts/views';
import type { NodeTls } from '../../platform/agent';
import { writeMachineLogin, type MachineLogin } from '../ctl/machine-login';
import { applicationUserOf, passwordRule, urlOf } from '../ctl/url';
import { admit, foundingOf } from './admission';
import type { BackupJob, BackupOutcome } from './backup-job';
import { Backups } from './backups';
import type { Card, Cards } from './cards';
import { applicationPasswordOf, crossSigned } from './credentials';
import { Daemons } from './daemons';
import { FailoverLog } from './failover-log';
import { startLinesOf } from './lines';
import { askProxy, loginOf } from './login';
import { MasterSpread } from './master-spread';
import type { Supervision } from './processes';
import { writeRecord, type MachineRecord } from './record';
import { Recovery } from './recovery';
import { clusterNameOf, newNamesOf, renamingStep, renamingTrouble } from './renaming';
import { Review } from './review';
import { Secrets } from './secrets';
import { daemonTrouble } from './self-check';
import { refuse } from './settings';
import type { Site } from './site';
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

/** What its parts use of a machine, once that has been admitted. */
export type MachineHost = Omit<Machine, 'backups' | 'run' | 'stop'>;

const CALM_ROUND_MS = 2000;
const BUSY_ROUND_MS = 500;
/** After so many rounds without news they become rarer. Neither a failover nor the restart of a daemon waits for one. */
const CALM_ROUNDS_MAX = 15;
const RESTING_ROUND_MS = 5000;
/** A sole peer waits so long before it founds a cluster, because one that it has founded before would ask for its card. */
const SOLE_FOUNDER_LOOKS = 10;
/** The ids of added config servers lie between those of the founders and those that a leader assigns. */
const FIRST_ADDED_ID = 1000;
const ADDED_IDS = 90_000;

export class Machine {
  /** It is null without a destination. */
  readonly backups: Backups | null;
  readonly daemons: Daemons;
  readonly troubles: Troubles;
  private readonly cards: Surroundings['cards'];
  private readonly review: Review;
  private readonly failovers: FailoverLog;
  private readonly secrets: Secrets;
  private readonly recovery: Recovery;
  private readonly masters: MasterSpread;
  private readonly ended = new AbortController();
  /** It is null for a new machine until that is admitted. */
  private stored: MachineRecord | null;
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
  /** The facts of the last round; null if it has got none. */
  private facts: Facts | null = null;
  private isClusterLost = false;
  /** The lines take long to compute, so that is done only when their basis changes. */
  private startLinesBasis = '';

  constructor(
    readonly world: World,
    readonly site: Site,
    readonly surroundings: Surroundings,
  ) {
    this.stored = site.record;
    this.cards = surroundings.cards;
    this.daemons = new Daemons(world, site, surroundings.processes);
    this.troubles = new Troubles(world);
    this.review = new Review(site, this.troubles);
    this.failovers = new FailoverLog(world);
    this.secrets = new Secrets(this);
    this.recovery = new Recovery(this, this.secrets, this.ended);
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
    this.store(admission.record);
    this.secrets.start();
    daemons.load();
    // The proxy of a new machine waits for the settings of the cluster, because it takes some only at its start.
    if (site.record === null && admission.record.cluster !== '') await daemons.wantProxy(false);
    this.store(this.recovery.split.see(this.record, admission.cards, null));
    const stopped = new Promise((resolve) => this.ended.signal.addEventListener('abort', resolve));
    if (!this.ended.signal.aborted) await Promise.race([this.playRounds(), this.sendReports(), stopped]);
    this.disconnect();
    await daemons.stop();
    cards.close();
    unlock();
    if (this.recovery.refusal !== null) refuse(this.recovery.refusal);
  }

  stop(): void {
    this.ended.abort();
  }

  /** The first look comes before the own card is served, so a machine with wrong flags disturbs no other. */
  private async awaitAdmission(): Promise<{ record: MachineRecord; cards: readonly Card[] } | null> {
    const { cards, site, world } = this;
    for (let looks = 0; !this.ended.signal.aborted; looks++) {
      const found = await cards.read(this.knownHosts);
      const outcome = admit(site, await cards.withVersions(found.cards), found.missing);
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

  get record(): MachineRecord {
    return this.stored!;
  }

  get knownHosts(): string[] {
    const { configs = [], hosts = [] } = this.stored ?? {};
    return [...this.site.options.peers, ...configs.map(({ host }) => host), ...hosts, ...this.cards.callers];
  }

  get card(): Card {
    const { site, stored: record } = this;
    const { cluster = '', configs = [], peers = site.options.peers } = record ?? {};
    return {
      version: VERSION,
      host: site.host,
      zone: site.zone,
      peers,
      generation: record?.generation ?? 0,
      overruled: record?.overruled ?? [],
      holdsOut: record !== null && this.recovery.split.holdsOut(record),
      crossCertificates: record?.crossCertificates ?? [],
      founding: foundingOf(site),
      cluster,
      configs,
      dataBytes: site.dataBytes,
      groups: this.daemons.groups,
      wallMs: Math.floor(this.world.clock.wallMs()),
      ...(record?.renaming && { renaming: record.renaming }),
      ...(this.backups?.state && { backup: this.backups.state }),
      ...this.secrets.fingerprintsOf(record?.keys),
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
        if (this.record.isRecovering === true || this.record.renaming?.isDone === false) this.recovery.outage = problem;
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
      calmRounds = isSame && this.record.peers.length > 1 ? calmRounds + 1 : 0;
      const calmMs = calmRounds > CALM_ROUNDS_MAX ? RESTING_ROUND_MS : CALM_ROUND_MS;
      await pause(this.world.timers, isBusy ? BUSY_ROUND_MS : calmMs);
    }
  }

  /** A failed report is dropped, because a leader that misses reports says so. */
  private async sendReports(): Promise<void> {
    const { dataBytes, host, plainPort, tlsPort, zone } = this.site;
    const portNotes = this.site.portNotes.map((note) => `${host}: ${note}`);
    const own = { version: VERSION, zone, proxy: `${host}:${plainPort || tlsPort}`, dataBytes };
    while (!this.ended.signal.aborted) {
      const troubles = this.troubles.reported;
      const { notes } = this.review;
      const { setAsideNotes } = this.surroundings.processes;
      const report: SelfReport = {
        ...NOTHING_TO_REPORT,
        wallMs: Math.floor(this.world.clock.wallMs()),
        machine: { ...own, troubles, notes: [...(notes ?? []), ...setAsideNotes, ...portNotes] },
      };
      if (notes !== null || troubles.length > 0)
        await this.connected.reports.control
          .read('NODE REPORT', 'MACHINE', clusterNameOf(this.record), JSON.stringify(report))
          .catch(() => 0);
      await pause(this.world.timers, REPORT_EVERY_MS);
    }
  }

  private async round(): Promise<void> {
    const { daemons, recovery, site } = this;
    await daemons.dropErased();
    await recovery.takeRequests();
    this.applyRecord();
    if (this.record.renaming?.isDone === false) return this.rename();
    const facts = await this.readFacts().catch(async (error: unknown) => {
      await recovery.searchCluster();
      throw error;
    });
    const { cluster, isRecovering = false } = this.record;
    const { cards, missing } = await this.cards.read(isRecovering ? [...this.knownHosts, ...facts.hosts] : facts.hosts);
    if (await recovery.meetRivals([...cards, ...recovery.outsidersBesides(facts, cards)], facts)) {
      this.facts = null;
      return;
    }
    const ofCluster = [
      ...cards.filter((card) => ['', cluster || facts.view.cluster].includes(card.cluster)),
      this.card,
    ];
    if (isRecovering) return recovery.proceed(facts, ofCluster);
    const all = ofCluster.filter((card) => !this.recovery.split.rivals.includes(card));
    await this.remember(facts);
    await this.failovers.follow(this.control, facts.view);
    const layout = this.layoutOf(facts, all);
    if (this.ended.signal.aborted) return;
    // Without the cards of all founders, the machines would place the first groups differently.
    if (!facts.isFormed && layout.hosts.length < this.record.peers.length) return;
    if (facts.isFormed && facts.hosts.includes(site.host)) this.backups?.step(facts, all, this.troubles);
    const plan = planOf(layout);
    await this.placeDaemons(facts, layout, plan);
    await this.enlist(facts, layout);
    await this.keepUser(facts);
    if (!facts.gone.includes(site.host)) await this.secrets.follow(facts, all);
    this.applyRecord();
    this.review.ofMemory(layout, daemons.promisedBytes, this.surroundings.readMemory());
    this.review.ofCluster(facts, layout, plan, missing);
    this.review.ofBackups(all, facts.view.settings['backup-every'] ?? 0);
    this.review.ofClocks(all);
    await this.changeCluster(facts, layout, plan);
  }

  private async rename(): Promise<void> {
    const renaming = this.record.renaming!;
    const { cards } = await this.cards.read(newNamesOf(renaming));
    const step = renamingStep(this.record, cards);
    this.isBusy = true;
    if (step !== 'done' && 'waitsFor' in step) {
      if (step.waitsFor.length === 0) return;
      const trouble = renamingTrouble(this.record, step.waitsFor, cards);
      this.recovery.outage = `${trouble.problem} ${trouble.remedy}`;
      return this.troubles.note(trouble);
    }
    if (step !== 'done') await this.change(step);
    this.store({ renaming: { ...renaming, isDone: true } });
    this.applyRecord();
  }

  private async readFacts(): Promise<Facts> {
    const { cluster, isRecovering, peers, shape = this.site.options } = this.record;
    this.facts = null;
    this.isClusterLost = false;
    const facts = await readFacts(this.control, { ...shape, configCount: peers.length });
    this.isClusterLost = isRecovering !== true && ![facts.view.cluster, ''].includes(cluster);
    if (this.isClusterLost) throw new Error(`the config servers have lost the cluster ${cluster}`);
    this.facts = facts;
    this.recovery.outage = '';
    return facts;
  }

  private async remember(facts: Facts): Promise<void> {
    const { groups, hosts, isFormed, replicas, view } = facts;
    const { configs } = this.record;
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
    if (this.record.configs.some(({ host }) => host === site.host)) {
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
  private async enlist({ machines }: Facts, layout: Layout): Promise<void> {
    const { dataBytes, host } = this.site;
    const { state = '', 'planned-bytes': plannedBytes = null } = on(machines, host).at(0) ?? {};
    const isRemoved = state === 'removed' && this.record.isListed === true;
    await this.daemons.wantProxy(!isRemoved);
    if (isRemoved) {
      const remedy = `Stop its service, or let it return with 'slotcache machines add ${host}'.`;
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
    // An upgrade changes no size that the operator has set.
    if (plannedBytes === this.site.formerDataBytes && plannedBytes < dataBytes) return;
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

  /** Lets the next round come soon. */
  noteBusy(): void {
    this.isBusy = true;
  }

  async change(request: ChangeRequest): Promise<void> {
    this.noteBusy();
    await this.control.change(...request);
    this.world.log('notice', `Changed the cluster: ${request.join(' ')}`);
  }

  private async keepUser({ isFormed, members, view }: Facts): Promise<void> {
    if (!isFormed) return;
    const user = applicationUserOf(view);
    const { keys } = this.record;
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

  /** Brings the daemons and the login of cachectl in line with the record. */
  applyRecord(): void {
    const { cards, daemons, site, world } = this;
    const { configs, peers } = this.record;
    const seat = configs.find(({ host }) => host === site.host);
    const areFounders = String(configs.map(({ host }) => host).sort()) === String(peers);
    if (seat !== undefined && !daemons.hasConfig) daemons.wantConfig(areFounders ? null : seat.id);
    daemons.apply({ ...this.record, tls: cards.tls, trusted: this.recovery.split.trustedConfigs(this.record) });
    this.secrets.noteApplied();
    const login = this.machineLogin;
    if (JSON.stringify(login) !== this.login) writeMachineLogin(world.files, site.options.dir, login);
    this.login = JSON.stringify(login);
  }

  store(changes: Partial<MachineRecord>): void {
    const before = this.stored;
    const record = { ...before!, ...changes };
    if (JSON.stringify(record) === JSON.stringify(before)) return;
    if (before !== null && record.keys.used !== before.keys.used)
      record.crossCertificates = crossSigned(before.crossCertificates ?? [], before.keys.used, record.keys.used);
    writeRecord(this.world.files, this.site.options.dir, record);
    this.stored = record;
    if (record.keys !== before?.keys) this.secrets.keysChanged();
  }

  private get machineLogin(): MachineLogin {
    const configs = this.recovery.split.trustedConfigs(this.record);
    const login = loginOf(this.site, { ...this.record, configs }, this.recovery.outage, this.recovery.splitText);
    return this.isClusterLost ? { ...login, isClusterLost: true } : login;
  }

  get control(): ConfigClient {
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
