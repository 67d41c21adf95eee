/**
 * ControlPlaneClient: lets a proxy follow the config servers: which view it uses, and whether it may send commands.
 *
 * The proxy renews a *lease* ten times a second unless it is at rest; lease-fence.ts says which servers rely on it. Shortly before the lease
 * ends, new commands for those are parked, so that the ones in flight can still be answered. The clock is checked at
 * the beginning of each turn and again before anything is sent. So a process that was stopped in between acknowledges
 * nothing that it must not. (Promises F1 and F2 of docs/reference/guarantees.md.)
 *
 * A view is *in force* when no command is in flight any more to a server that the view replaces or is going to
 * replace, and the replies that had come have been sent. The proxy reports this to the config servers. Stock Redis
 * servers have no leases, so a change of their master waits until all proxies have reported it.
 */
import { isAbsolute, join } from 'node:path';
import { isFailpointOn, type World } from '../../base';
import { addressOf, addressText, networkOf, reachableHost, type Address, type ReplyHandler } from '../../net';
import type { Reply } from '../../resp';
import type { ClusterView } from '../../slots';
import {
  connectAsSet,
  CrossSlotUses,
  WholeRequests,
  Lease,
  readProxyAnswer,
  StoredView,
  ViewLink,
  type Connect,
  type SelfReport,
  type ViewFollower,
  type Words,
} from '../../parts/views';
import { KeptSettings } from './common/kept-settings';
import type { ProxySettings } from './settings';

/** The last part of a lease, in which no commands are sent: 50 of 800 ms. */
const RESERVED_FRACTION = 1 / 16;
/** For so long an answer of the leader tells which servers are busy. */
const BUSY_KNOWN_MS = 500;

/** What the client needs of its proxy. */
export interface ControlPlaneHost {
  readonly world: World;
  readonly settings: ProxySettings;
  readonly runId: string;
  readonly statistics: { readonly commands: number };
  readonly fence: { readonly isNeeded: boolean };
  readonly workers: { readonly number: number };
  readonly external: { readonly report: string | null };
  /** The addresses on which the proxy listens. */
  readonly addresses: readonly Address[];
  /** The version of the newest view; −1 for none. */
  readonly knownVersion: number;
  acceptView(view: ClusterView): boolean;
  /** `mayServe` has changed. */
  leaseChanged(): void;
  leaseLapsed(): void;
}

export class ControlPlaneClient implements ViewFollower {
  readonly kind = 'PROXY';
  readonly runId: string;
  readonly lease = new Lease();
  readonly uses = new CrossSlotUses((words) => this.link.ask(words, () => undefined));
  readonly wholeRequests = new WholeRequests((words, answered) => this.link.ask(words, answered));
  /** Whether commands may be sent to the servers that rely on the lease. */
  mayServe = false;

  private readonly link: ViewLink;
  private readonly kept: KeptSettings<ProxySettings['table']>;
  private isLapsed = true;
  /** Commands may be sent until then unless the lease is renewed, monotonic ms. */
  private sendUntilMs = -Infinity;
  /** The address by which the config servers know the proxy; '' before it has registered. */
  private address = '';
  private refusalReason = '';
  /** A view without groups does not set it, because empty config servers may still be given a former id. */
  private cluster = '';
  private storedView: StoredView | null = null;
  private busy: readonly string[] = [];
  /** The count of commands when the last renewal was answered. */
  private commands = 0;
  private wasUsed = true;
  private answeredMs = -Infinity;
  private leaderVersion = Infinity;
  private onCaughtUp = (): void => undefined;
  /** When the leader last confirmed that there is no newer view, monotonic ms; null before that. */
  viewConfirmedMs: number | null = null;
  /** Resolves when the proxy first has a view that is as new as the leader's. Another config server may lag. */
  readonly caughtUp = new Promise<void>((resolve) => (this.onCaughtUp = resolve));

  /** @param connect opens connections to config servers; null for what the settings say */
  constructor(
    private readonly host: ControlPlaneHost,
    connect: Connect | null,
  ) {
    const { world, settings, runId } = host;
    this.runId = runId;
    this.kept = new KeptSettings(settings);
    const servers = settings.values['config-servers'].map(addressOf);
    this.link = new ViewLink(world, servers, this, connect ?? connectAsSet(settings.values, networkOf(world)));
    settings.onChange('config-servers', (addresses) => this.link.useServers(addresses.map(addressOf)));
  }

  /** The connected config server as `host:port`; null if there is none. */
  get connectedTo(): string | null {
    return this.link.connectedTo;
  }

  /** The end of an error reply that says why no config server answers; else ''. */
  get outageNote(): string {
    return this.link.outageNote;
  }

  /** The version of the view in force; −1 for none. */
  get versionInForce(): number {
    return this.link.versionInForce;
  }

  /** The cluster of the config servers if it is not that of the view; else ''. */
  get foreignCluster(): string {
    return this.link.foreignCluster;
  }

  /** The members that are busy with a long command; null while no config server answers. */
  get busyMembers(): readonly string[] | null {
    return this.host.world.clock.monotonicMs() - this.answeredMs < BUSY_KNOWN_MS ? this.busy : null;
  }

  start(): void {
    const { dir, 'view-file': file } = this.host.settings.values;
    const { number } = this.host.workers;
    // Two processes must not write one file.
    const path = (isAbsolute(file) ? file : join(dir, file)) + (number > 1 ? `.${number}` : '');
    if (file !== '') this.storedView = new StoredView(this.host.world, path);
    this.link.start();
  }

  /** Routes by the view of `view-file`, if there is one. */
  useStoredView(): void {
    const view = this.storedView?.read() ?? null;
    // Without the id of its cluster, its version could hide the views of other config servers for ever.
    if (view === null || view.cluster === '' || view.groups.length === 0) return;
    this.host.world.log('warning', `No config server has sent a view yet: the stored view ${view.version} is used`);
    this.cluster = view.cluster;
    this.uses.follow(view);
    this.host.acceptView(view);
    this.kept.apply(view.proxySettings);
  }

  /** Deregisters the proxy if a config server is connected, and then calls `done`. */
  stop(done: () => void): void {
    this.link.stop(this.address === '' ? null : ['PROXY', 'DEREGISTER', this.address], done);
  }

  // ── the lease ────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Checks whether the lease has ended. Must be called at the beginning of each turn, before anything is sent, and
   * regularly.
   */
  checkLease(nowMs: number): void {
    if (nowMs < this.sendUntilMs || this.isLapsed || isFailpointOn('proxy-ignores-lapsed-lease')) return;
    this.isLapsed = !this.lease.isHeld(nowMs);
    if (this.mayServe) {
      this.mayServe = false;
      this.host.leaseChanged();
    }
    if (this.isLapsed) this.host.leaseLapsed();
  }

  renewed(sentMs: number, arrivedMs: number, answer: readonly Reply[]): void {
    const { busy = [], leaseMs, refusal } = readProxyAnswer(answer);
    this.uses.repeat();
    this.wasUsed = this.commands !== this.host.statistics.commands;
    this.commands = this.host.statistics.commands;
    this.busy = busy;
    this.answeredMs = arrivedMs;
    this.leaderVersion = Number(answer[1]);
    if (this.leaderVersion <= this.host.knownVersion) {
      this.viewConfirmedMs = sentMs;
      this.onCaughtUp();
    }
    if (leaseMs > 0) this.granted(sentMs, arrivedMs, leaseMs);
    // The first renewal leaves before the first view has come.
    const isStarting = this.sendUntilMs === -Infinity;
    if (refusal !== '' && refusal !== this.refusalReason)
      this.host.world.log(isStarting ? 'notice' : 'warning', `The config servers grant no lease: ${refusal}`);
    this.refusalReason = refusal;
  }

  /** Nothing relies on the lease of a proxy without commands, if all its servers fence themselves. */
  isAtRest(): boolean {
    const { fence, statistics } = this.host;
    const isUnused = !this.wasUsed && statistics.commands === this.commands;
    return (
      isUnused &&
      this.mayServe &&
      !fence.isNeeded &&
      this.busy.length === 0 &&
      this.versionInForce >= this.leaderVersion
    );
  }

  private granted(sentMs: number, arrivedMs: number, leaseMs: number): void {
    const { lease } = this;
    // If the lease lapsed meanwhile, that must be handled before the new one counts.
    this.checkLease(arrivedMs);
    lease.renewed(sentMs, leaseMs, arrivedMs);
    this.sendUntilMs = lease.untilMs - leaseMs * RESERVED_FRACTION;
    if (arrivedMs >= this.sendUntilMs || this.mayServe) return;
    this.mayServe = true;
    this.isLapsed = false;
    this.host.leaseChanged();
  }

  // ── the view ─────────────────────────────────────────────────────────────────────────────────────────────────

  knownVersion(): number {
    return this.host.knownVersion;
  }

  knownCluster(): string {
    return this.cluster;
  }

  view(view: ClusterView): void {
    if (!this.host.acceptView(view)) return;
    this.uses.follow(view);
    this.kept.apply(view.proxySettings);
    if (view.groups.length > 0) this.cluster = view.cluster;
    this.storedView?.write(view);
    if (this.leaderVersion <= view.version) this.onCaughtUp();
  }

  /** @param isSettled whether `version` is in force (see `Backends.isSettled`) */
  viewInForce(version: number, isSettled: boolean): void {
    if (isSettled || isFailpointOn('view-acked-before-drained')) this.link.viewInForce(version);
  }

  // ── identity ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** The addresses of the proxies that hold a lease. `done` is not called if no config server answers. */
  listOtherProxies(done: (addresses: string[]) => void): void {
    this.link.ask(['PROXY', 'LIST'], (answer) => {
      if (!Array.isArray(answer)) return;
      const live = answer.filter((each) => each instanceof Map).filter((each) => Number(each.get('lease-left-ms')) > 0);
      done(
        live
          .map((each) => String(each.get('id')).split('/')[0])
          .filter((address) => address !== this.address.split('/')[0]),
      );
    });
  }

  /** The config servers refuse this until all proxies have middleware. The next view shows whether they have taken it. */
  requireMiddleware(): void {
    this.link.ask(['COMMON', 'SET', 'proxy-setting', 'require-middleware', 'yes', 'UNANIMOUS'], () => undefined);
  }

  /** `answered` is not called while no config server is connected. */
  sendReport(report: SelfReport, answered: ReplyHandler): void {
    const { lastRefusal, version: settingsVersion } = this.kept;
    const settingFault = lastRefusal && { ...lastRefusal, kind: 'proxy-setting' };
    const whole: SelfReport = {
      ...report,
      settingsVersion,
      overridden: this.kept.overridden(),
      ...(settingFault && { settingFault }),
    };
    this.link.ask(['NODE', 'REPORT', 'PROXY', this.runId, JSON.stringify(whole)], answered);
  }

  report(): string | null {
    return this.host.external.report;
  }

  /** Must be called when the address or the zone has changed. */
  registerAgain(): void {
    this.link.registerAgain();
  }

  password(): string {
    return this.host.settings.values['config-password'];
  }

  introduction(localAddress: string): Words | null {
    const { values } = this.host.settings;
    this.address = values['announce'] || this.ownAddress(localAddress);
    if (this.address === '') return null;
    const { number } = this.host.workers;
    if (number > 0) this.address += `/${number}`;
    const zone = values['zone'];
    return ['PROXY', 'REGISTER', this.runId, this.address, ...(zone === '' ? [] : ['ZONE', zone])];
  }

  /** Returns the address on which the proxy listens, or will listen; '' if it has no port. */
  private ownAddress(localAddress: string): string {
    const { values } = this.host.settings;
    const listening = this.host.addresses.find((address) => 'port' in address);
    const port = listening?.port ?? (values['port'] || values['tls-port']);
    return port === 0 ? '' : addressText({ host: reachableHost(localAddress, values['bind']), port });
  }
}
