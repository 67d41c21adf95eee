/**
 * Machine: the process of `slotcache node`. It runs the daemons that the cluster needs on this machine.
 *
 * No machine leads the others. In each round a machine reads the facts of the config servers and the cards of the other
 * machines, computes the plan (placement.ts), and does its own part. A round depends on nothing but those and the record,
 * so the process may end anywhere. Without facts it changes nothing, and keeps its daemons running.
 *
 * The facts are several reads, and other programs change the cluster too. So whatever removes something is done only if
 * two rounds in a row have found it necessary.
 */
import { mkdirSync } from 'node:fs';
import { formatMemory, pause, sleep, type World } from '../../base';
import { Caller } from '../../operations/control/caller';
import type { ChangeRequest, ConfigClient } from '../../operations';
import { commandRulesOf } from '../../parts/acl';
import { adminPasswordOf, TLS_RELOAD_SECONDS, tlsContextOf } from '../../platform/agent';
import { writeMachineLogin, type MachineLogin } from '../ctl/machine-login';
import { passwordRule, urlOf } from '../ctl/url';
import { admit, firstKeysOf, foundingOf } from './admission';
import { Cards, type Card } from './cards';
import {
  acceptedOf,
  applicationPasswordOf,
  fingerprintOf,
  internalPasswordOf,
  readKey,
  type Keys,
} from './credentials';
import { AUTHORITIES_FILE, Daemons } from './daemons';
import { readFacts, type Facts } from './facts';
import { limitOf, NODE_BYTES_MIN, planOf, type Layout, type Plan } from './placement';
import { writeRecord, type MachineRecord } from './record';
import { nextKeys } from './rotation';
import type { Site } from './site';

const CALM_ROUND_MS = 2000;
const BUSY_ROUND_MS = 500;
const CALL_MS_MAX = 10_000;
/** After this time a daemon has read its new certificates, and a connection that was being opened has logged in. */
const KEYS_SETTLE_MS = 1000 * TLS_RELOAD_SECONDS + 1500;
/** A usual start or election is over before the first warning. */
const WARN_AFTER_MS = 3000;
const WARN_AGAIN_MS = 60_000;
/** The ids of added config servers lie between those of the founders and those that a leader assigns. */
const FIRST_ADDED_ID = 1000;
const ADDED_IDS = 90_000;

export class Machine {
  private readonly cards: Cards;
  private readonly daemons: Daemons;
  private readonly ended = new AbortController();
  private record: MachineRecord | null = null;
  /** The keys that all daemons of this machine have had for a while. */
  private settledKeys: Keys;
  private keysAppliedMs = Infinity;
  private caller: { readonly basis: string; readonly caller: Caller } | null = null;
  private login = '';
  private printedUrl = '';
  private addedConfigId: number | null = null;
  private readonly silentSinceMs = new Map<string, number>();
  /** What the last round and this one have found necessary, and the troubles that they have met. */
  private lastIntents = new Set<string>();
  private intents = new Set<string>();
  private readonly troubles = new Map<string, { warnAtMs: number; isPresent: boolean }>();
  private isBusy = true;

  /** @param printUrl is called when applications can connect, and after a change of the secret */
  constructor(
    private readonly world: World,
    private readonly site: Site,
    private readonly printUrl: (url: string) => void,
  ) {
    this.settledKeys = firstKeysOf(site);
    this.cards = new Cards(site.host, site.ports.card, this.settledKeys);
    this.daemons = new Daemons(world, site);
  }

  /** Resolves after `stop`, when all daemons have ended. Rejects with BAD_SETTING if the machine does not fit the others. */
  async run(): Promise<void> {
    const { cards, daemons, site, world } = this;
    const record = await this.awaitAdmission();
    if (record === null) return cards.close();
    mkdirSync(site.options.dir, { recursive: true });
    // cachectl finds the directory of a running machine in this way.
    process.chdir(site.options.dir);
    const unlock = world.files.lock(site.options.dir);
    this.store(record);
    this.settledKeys = record.keys;
    daemons.load();
    this.ended.signal.addEventListener('abort', () => this.caller?.caller.close());
    const stopped = new Promise((resolve) => this.ended.signal.addEventListener('abort', resolve));
    if (!this.ended.signal.aborted) await Promise.race([this.playRounds(), stopped]);
    await daemons.stop();
    cards.close();
    unlock();
  }

  stop(): void {
    this.ended.abort();
  }

  /** The first look comes before the own card is served, so a machine with wrong flags disturbs no other. */
  private async awaitAdmission(): Promise<MachineRecord | null> {
    const { cards, site, world } = this;
    const hosts = [...site.options.peers, ...(site.record?.configs.map(({ host }) => host) ?? [])];
    for (let looks = 0; !this.ended.signal.aborted; looks++) {
      const found = await cards.read(hosts);
      const outcome = admit(site, found.cards, found.missing);
      if (looks === 0) await cards.serve(site.bind, () => this.card);
      if (typeof outcome !== 'string') return outcome;
      this.trouble('admission', outcome);
      await sleep(world.timers, BUSY_ROUND_MS);
    }
    return null;
  }

  private get card(): Card {
    const { settledKeys, site } = this;
    const { cluster = '', configs = [], keys = settledKeys } = this.record ?? site.record ?? {};
    return {
      host: site.host,
      zone: site.zone,
      peers: site.options.peers,
      founding: foundingOf(site),
      cluster,
      configs,
      dataBytes: site.dataBytes,
      groups: this.daemons.groups,
      uses: [keys.used, settledKeys.used].map(fingerprintOf),
      accepts: acceptedOf(keys)
        .filter((key) => acceptedOf(settledKeys).includes(key))
        .map(fingerprintOf),
    };
  }

  private async playRounds(): Promise<void> {
    const { signal } = this.ended;
    while (!signal.aborted) {
      this.lastIntents = this.intents;
      this.intents = new Set();
      this.isBusy = false;
      await this.round().catch((error: Error) => this.trouble('round', error.message.replace(/\s*\n\s*/g, ' ')));
      for (const [subject, trouble] of this.troubles) {
        if (!trouble.isPresent) this.troubles.delete(subject);
        trouble.isPresent = false;
      }
      const isBusy = this.isBusy || this.printedUrl === '' || this.intents.size > 0;
      await pause(this.world.timers, isBusy ? BUSY_ROUND_MS : CALM_ROUND_MS);
    }
  }

  private async round(): Promise<void> {
    const { site } = this;
    this.applyRecord();
    const facts = await readFacts(this.control, site.options).catch(async (error: unknown) => {
      await this.findConfigs();
      throw error;
    });
    const { cluster, configs } = this.record!;
    if (![facts.view.cluster, ''].includes(cluster))
      throw new Error(`The config servers have lost the cluster ${cluster}. See 'cachectl status'`);
    const seats = facts.configs.map(({ host, id }) => ({ host, id }));
    // A config server that has lost its disk leaves the list for a moment.
    const isListed = seats.length >= configs.length || this.isConfirmed(['configs', seats]);
    this.store({ cluster: facts.isFormed ? facts.view.cluster : '', configs: isListed ? seats : configs });
    const { cards } = await this.cards.read(facts.hosts);
    const all = [...cards.filter((card) => card.cluster === '' || card.cluster === facts.view.cluster), this.card];
    const layout = this.layoutOf(facts, all);
    // Without the cards of all founders, the machines would place the first groups differently.
    if (this.ended.signal.aborted || (!facts.isFormed && layout.hosts.length < layout.configCount)) return;
    const plan = planOf(layout);
    await this.placeDaemons(facts, layout, plan);
    await this.keepUser(facts);
    await this.followSecret(facts, all);
    this.applyRecord();
    await this.changeCluster(facts, layout, plan);
  }

  /** The config servers may all have been replaced while this machine was away. */
  private async findConfigs(): Promise<void> {
    const { cluster, configs, peers } = this.record!;
    const { cards } = await this.cards.read([...peers, ...configs.map(({ host }) => host)]);
    const named = cards.flatMap((card) => (card.cluster === cluster ? card.configs : []));
    const added = named.find((seat) => ![this.site, ...configs].some(({ host }) => host === seat.host));
    if (added !== undefined) this.store({ configs: [...configs, added] });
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
      configCount: options.peers.length,
      // The others know this machine only when its proxy has registered.
      hosts: cards.filter(({ host }) => facts.hosts.includes(host)),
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
      daemons.wantGroup(group, limitOf(layout, plan, group, daemons.limitOf(group), slotCount));
    }
    for (const group of daemons.groups.filter((each) => !own.includes(each)))
      if (facts.isFormed && this.isConfirmed(['retire', group])) await daemons.retireGroup(group);
    this.isBusy ||= plan.seats.length > facts.members.length || facts.isMoving;
    if (plan.short.length > 0)
      this.trouble(
        'short',
        `Group ${plan.short[0]} lacks a machine. Each member needs another one, with ${formatMemory(NODE_BYTES_MIN)} to spare. ` +
          "Add a machine, or make the shape smaller with 'cachectl shape'",
      );
    if (this.record!.configs.some(({ host }) => host === site.host)) {
      this.addedConfigId = null;
    } else if (plan.newConfig !== site.host || this.addedConfigId === null) {
      // A config server that was removed must not return with its log.
      if (daemons.hasConfig) await daemons.retireConfig();
      const isChosen = plan.newConfig === site.host && this.isConfirmed(['config']);
      this.addedConfigId = isChosen ? FIRST_ADDED_ID + (view.version % ADDED_IDS) : null;
      if (isChosen) daemons.wantConfig(this.addedConfigId);
    }
  }

  private async changeCluster(facts: Facts, layout: Layout, plan: Plan): Promise<void> {
    const { addedConfigId, daemons } = this;
    const { host, ports, zone } = this.site;
    for (const { group } of plan.seats.filter((seat) => seat.host === host)) {
      const id = `${host}:${ports.ofGroup(group)}`;
      if (plan.arrival?.host === host && plan.arrival.group === group) {
        if (daemons.isApplied) await this.change(['GROUP ADD', group, host, ports.ofGroup(group), 'ZONE', zone]);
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
    const isFirst = layout.hosts.every((other) => other.host >= host);
    if (isFirst && plan.changes.length > 0 && this.isConfirmed([facts.view.version, plan.changes]))
      for (const request of plan.changes) await this.change(request);
  }

  private async change(request: ChangeRequest): Promise<void> {
    this.isBusy = true;
    await this.control.change(...request);
    this.world.log('notice', `Changed the cluster: ${request.join(' ')}`);
  }

  private async keepUser({ isFormed, members, user }: Facts): Promise<void> {
    if (!isFormed) return;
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
      this.printUrl(url);
    }
  }

  private async followSecret({ hosts, user, view }: Facts, cards: readonly Card[]): Promise<void> {
    const { keys } = this.record!;
    let wanted: string;
    try {
      wanted = readKey(this.site.options['secret-file']);
    } catch (error) {
      return this.trouble('secret', `The secret stays as it is: ${(error as Error).message}`);
    }
    const next = nextKeys(keys, wanted, [...new Set([this.site.host, ...hosts])], cards);
    if (next === null) return;
    this.isBusy = true;
    if ('waitsFor' in next)
      return this.trouble('secret', `The change of the secret waits for ${next.waitsFor.join(', ')}`);
    if (next.used !== keys.used) {
      // The password of the other Redis is encrypted with that of the config servers.
      if (view.dualWrite !== null)
        return this.trouble('secret', 'The change of the secret waits for the end of the import');
      // The former password of the applications stays valid until the operator ends it.
      if (user?.accepts(applicationPasswordOf(keys.used)) === true)
        await this.control.change('USER SET', 'default', passwordRule(applicationPasswordOf(next.used)));
    }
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
    if (seat !== undefined && !daemons.hasConfig) daemons.wantConfig(peers.includes(site.host) ? null : seat.id);
    daemons.apply({ keys, tls: cards.tls, configs });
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
    writeRecord(this.world.files, this.site.options.dir, record);
    this.record = record;
    if (record.keys === before?.keys) return;
    this.cards.useKeys(record.keys);
    this.keysAppliedMs = Infinity;
  }

  private get machineLogin(): MachineLogin {
    const { configs, keys } = this.record!;
    const { host, localAddress, ports } = this.site;
    const password = internalPasswordOf(keys.used);
    const others = configs.map((seat) => seat.host).filter((other) => other !== host);
    const servers = others.length < configs.length ? [localAddress, ...others] : others;
    return {
      servers: servers.map((server) => ({ host: server, port: ports.config })),
      password,
      authorities: AUTHORITIES_FILE,
      proxy: { host: localAddress, port: ports.proxy, password: adminPasswordOf(password) },
      application: { host, port: ports.proxy, password: applicationPasswordOf(keys.used) },
    };
  }

  private get control(): ConfigClient {
    const { password, servers } = this.machineLogin;
    const basis = JSON.stringify([servers, this.cards.tls]);
    if (this.caller?.basis !== basis) {
      this.caller?.caller.close();
      const tls = tlsContextOf(this.cards.tls);
      const logins = servers.map((server) => ({ ...server, password, tls, name: `${server.host}:${server.port}` }));
      const options = { timers: this.world.timers, servers: logins, timeoutMs: CALL_MS_MAX, asksOnce: true };
      this.caller = { basis, caller: new Caller(options) };
    }
    return this.caller.caller.control;
  }

  /** Notes what this round finds necessary. Returns whether the last one did too. */
  private isConfirmed(intent: unknown): boolean {
    const text = JSON.stringify(intent);
    this.intents.add(text);
    return this.lastIntents.has(text);
  }

  /** Logs a trouble if it lasts, and then only from time to time. */
  private trouble(subject: string, text: string): void {
    const nowMs = this.world.clock.monotonicMs();
    const { warnAtMs } = this.troubles.get(subject) ?? { warnAtMs: nowMs + WARN_AFTER_MS };
    if (nowMs >= warnAtMs) this.world.log('warning', text);
    this.troubles.set(subject, { isPresent: true, warnAtMs: nowMs >= warnAtMs ? nowMs + WARN_AGAIN_MS : warnAtMs });
  }
}
