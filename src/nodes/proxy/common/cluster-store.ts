/**
 * ClusterStore: keeps settings and libraries at the config servers, which give them to all servers.
 *
 * Each change is sent there, even if this proxy's view has it already, because only the leader can put the changes of two
 * proxies in order. Requests have connections of their own, so that no renewal of the lease waits behind them.
 *
 * Applications must start while the config servers are down. So what is kept already succeeds then, and so does a new
 * name, which is sent later. Another content for a kept name is refused, because the config servers would undo it.
 */
import { pause } from '../../../base';
import { addressOf, networkOf } from '../../../net';
import type { Member } from '../../../slots';
import {
  COMMON_BYTES_MAX,
  commonEntryOf,
  commonKeyOf,
  ConfigConnection,
  connectAsSet,
  entryValueOf,
  type CommonName,
  type CommonValue,
  type Connect,
  type Words,
} from '../../../parts/views';
import type { ProxyNode } from '../proxy-node';
import { inventoryOf } from './server-requests';
import type { CommonStore } from './store';

/** After so long without an answer the config servers count as down. An election is shorter. */
const OUTAGE_MS = 3000;
const REQUEST_MS_MAX = 2000;
const SUPPLY_MS_MAX = 1000;
const RETRY_MS = 200;
const NOT_KEPT = 'UNKNOWNOUTCOME the config servers do not answer; the change may be undone, so repeat it';
const UNAVAILABLE = 'CLUSTERDOWN the config servers, which keep settings and libraries, do not answer';

export class ClusterStore implements CommonStore {
  /** The values with new names that the config servers have not got yet, and the run ids of the servers that have. */
  private readonly unsent = new Map<string, CommonValue & { readonly runIds: readonly string[] }>();
  private isSending = false;
  private isStopped = false;

  constructor(
    private readonly node: ProxyNode,
    private connect: Connect | null,
  ) {}

  get isActive(): boolean {
    return this.node.router.view.cluster !== '';
  }

  get names(): readonly CommonName[] {
    return [...this.node.router.view.common, ...this.unsent.values()];
  }

  stop(): void {
    this.isStopped = true;
  }

  refusalOf(values: readonly CommonValue[]): string | null {
    if (!this.isActive) return null;
    const kind = values.find((value) => value.content.length > COMMON_BYTES_MAX[value.kind])?.kind;
    if (kind !== undefined) return `ERR a ${kind} for all servers has at most ${COMMON_BYTES_MAX[kind]} bytes`;
    const isOutage = this.nowMs - (this.node.controlPlane!.viewConfirmedMs ?? -Infinity) > OUTAGE_MS;
    return isOutage && !this.node.mayServe && this.contradictsView(values) ? `${UNAVAILABLE}; try again later` : null;
  }

  async keep(values: readonly CommonValue[], holders: readonly Member[]): Promise<string | null> {
    if (!this.isActive || values.length === 0) return null;
    const untilMs = this.nowMs + OUTAGE_MS;
    for (const value of values) this.unsent.delete(commonKeyOf(value));
    for (;;) {
      const error = await this.ask(
        [...values.map((value) => this.requestOf(value)), ['COMMON', 'AWAIT']],
        REQUEST_MS_MAX,
      );
      if (error === null) return null;
      if (error !== UNAVAILABLE) return `ERR the servers have the change, but it will not last: ${error}`;
      if (!this.contradictsView(values)) break;
      if (this.nowMs >= untilMs || this.isStopped) return NOT_KEPT;
      await pause(this.node.world.timers, RETRY_MS);
    }
    const found = await Promise.all(holders.map((holder) => inventoryOf(this.node, holder, [])));
    const runIds = found.map(({ runId }) => runId).filter(Boolean);
    for (const value of values)
      if (commonEntryOf(this.node.router.view, value) === null)
        this.unsent.set(commonKeyOf(value), { ...value, runIds });
    if (!this.isSending) void this.sendLater();
    return null;
  }

  supply({ id }: Member): Promise<unknown> | null {
    return this.node.router.view.common.length === 0 ? null : this.ask([['COMMON', 'AWAIT', id]], SUPPLY_MS_MAX);
  }

  private contradictsView(values: readonly CommonValue[]): boolean {
    return values.some((value) => {
      const entry = commonEntryOf(this.node.router.view, value);
      if (entry === null) return false;
      // A server shows these flags in an order of its own.
      const isFlags = commonKeyOf(value) === 'setting notify-keyspace-events';
      return isFlags ? sorted(entry.value) !== sorted(value.content) : entry.value !== entryValueOf(value);
    });
  }

  /** Sends what the same processes have by then, because another proxy may have changed it meanwhile. */
  private async sendLater(): Promise<void> {
    const { node, unsent } = this;
    this.isSending = true;
    while (unsent.size > 0) {
      await pause(node.world.timers, RETRY_MS);
      if (this.isStopped) return;
      if (!node.mayServe) continue;
      const values = [...unsent.values()];
      const found = await Promise.all(node.backends.masters.map((master) => inventoryOf(node, master, values)));
      for (const value of values) {
        const key = commonKeyOf(value);
        const witnesses = found.filter(({ runId }) => value.runIds.includes(runId));
        const [first = null, ...others] = witnesses.map((inventory) => inventory.contentOf(value));
        const isAlike = first !== null && others.every((other) => other === first);
        const words = this.requestOf(isAlike ? { ...value, content: first } : value);
        const error = await this.ask([[...words, 'NEW']], REQUEST_MS_MAX);
        if (error === UNAVAILABLE) break;
        if (error !== null) node.world.log('warning', `The ${key} is not kept for all servers: ${error}`);
        if (unsent.get(key) === value) unsent.delete(key);
      }
    }
    this.isSending = false;
  }

  /** Resolves with null if all requests succeed, and else with the reason of a refusal or with `UNAVAILABLE`. */
  private ask(requests: readonly Words[], limitMs: number): Promise<string | null> {
    const { controlPlane, mayServe, settings, world } = this.node;
    const address = controlPlane!.connectedTo;
    if (address === null || !mayServe) return Promise.resolve(UNAVAILABLE);
    const password = controlPlane!.password();
    const left = password === '' ? [...requests] : [['AUTH', password], ...requests];
    return new Promise((resolve) => {
      const end = (error: string | null): void => {
        resolve(error);
        cancel();
        connection.close();
      };
      const sendNext = (answer?: unknown): void => {
        if (answer instanceof Error) end(/^REFUSED (.*)/.exec(answer.message)?.[1] ?? UNAVAILABLE);
        else if (left.length === 0) end(null);
        else connection.send(left.shift()!, sendNext);
      };
      const lost = (): void => end(UNAVAILABLE);
      const cancel = world.timers.after(limitMs, lost);
      const connection = new ConfigConnection(addressOf(address), { opened: sendNext, pushed: lost, lost });
      try {
        this.connect ??= connectAsSet(settings.values, networkOf(world));
        connection.begin(this.connect);
      } catch {
        lost();
      }
    });
  }

  /** It names the cluster, because the config servers may have lost their state a moment ago. */
  private requestOf({ content, kind, name }: CommonValue): Words {
    return ['COMMON', 'SET', kind, name, content, 'CLUSTER', this.node.router.view.cluster];
  }

  private get nowMs(): number {
    return this.node.world.clock.monotonicMs();
  }
}

function sorted(flags: string): string {
  return flags.split('').sort().join('');
}
