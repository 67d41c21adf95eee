/**
 * Tenants: all tenants that a proxy knows, from its own clients or from the reports of data nodes.
 *
 * A proxy has this only when it has served a tenant, or was asked for them. It talks to the data nodes once a second while a
 * tenant is active or connected, and is silent otherwise.
 */
import { CacheError, MINUTE_MS, SECOND_MS, sleep } from '../../../../base';
import { overLimit, Tenant } from '../../../../parts/tenants';
import { decodeReply, ReplyError, type CommandArgument, type Reply } from '../../../../resp';
import type { ProxyNode } from '../../proxy-node';
import { Message } from '../message';
import { Relay } from '../relay';
import { GATEWAY_USER, Sweep } from '../sweeps';
import type { Owner } from './limits';
import { NodeLinks } from './node-links';
import { TenantState, type TenantUsage } from './tenant-state';

/** Prefixes that never recur must not fill the memory. */
const TENANTS_MAX = 100_000;
const ROUND_EVERY_MS = SECOND_MS;
/** After this time without a command, the data nodes stop applying the limit that this gateway has given. */
const ACTIVE_MS = MINUTE_MS;
/** Counters are kept for so long after the last command of a tenant without keys and clients. */
const KEPT_MS = 10 * MINUTE_MS;

export class Tenants {
  readonly all = new Map<string, TenantState>();
  readonly active = new Set<TenantState>();
  /** Whether the usage is needed although no tenant is active, as for metrics. */
  isWatched = false;
  private keepsLinks = false;
  private readonly links: NodeLinks;
  private readonly cancel: () => void;

  constructor(private readonly node: ProxyNode) {
    this.links = new NodeLinks(node, this);
    this.cancel = node.world.timers.every(ROUND_EVERY_MS, () => this.tick());
  }

  stateOf(prefix: string): TenantState | null {
    if (!this.all.has(prefix) && this.all.size < TENANTS_MAX) this.all.set(prefix, new TenantState(prefix));
    return this.all.get(prefix) ?? null;
  }

  /** Must be called before each command of a tenant. It throws what the program's function for the limits throws. */
  use(tenant: TenantState, owner: Owner, user: string, nowMs: number): void {
    const wasActive = nowMs - tenant.activeMs < ACTIVE_MS;
    tenant.noteUse(owner, user, nowMs);
    if (!wasActive) {
      this.active.add(tenant);
      this.links.changed(tenant);
      // A data node must know that it has tenants before it begins to compress.
      if (this.active.size === 1) void this.links.sync();
    }
    if (tenant.renewLimits(nowMs)) this.links.changed(tenant);
    else if (wasActive) return;
    if (tenant.limits.bytes === undefined && tenant.limits.scriptMs === undefined) return;
    const announced = (tenant.announced = this.links.sync().then(() => {
      if (tenant.announced === announced) tenant.announced = null;
    }));
  }

  /** The error reply to a command that needs a limit which these servers cannot keep; else null. */
  obstacleFor({ limits }: TenantState, isScript: boolean, needsMemory: boolean): string | null {
    const { obstacle } = this.links;
    if (obstacle === null) return null;
    const names = [...(isScript ? ['scriptMs' as const] : []), ...(needsMemory ? ['bytes' as const] : [])];
    const name = names.find((each) => (limits[each] ?? Infinity) < Infinity);
    return name === undefined
      ? null
      : overLimit(name, `needs data nodes of slotcache 0.5 or later, but ${obstacle}`, 'ERR');
  }

  /** From now on the links stay open, because the servers add up a cache through them. */
  keepLinks(): void {
    if (!this.keepsLinks) void this.links.sync();
    this.keepsLinks = true;
  }

  /** A new master must soon get the limits. */
  viewChanged(): void {
    if (this.active.size > 0) void this.links.sync();
  }

  /** Returns the tenants that have keys or have used this proxy, the largest first. */
  async list(): Promise<TenantUsage[]> {
    await this.links.sync();
    const all = Array.from(this.all.values(), ({ usage }) => usage);
    return all.filter((each) => each.keys + each.connections + each.commands > 0).sort((a, b) => b.bytes - a.bytes);
  }

  /**
   * Closes the clients of a tenant at all gateways, and deletes its keys in all databases. Returns their number.
   * @throws CacheError BAD_SETTING, REPLY (rejects)
   */
  async remove(prefix: string): Promise<number> {
    const { links, node } = this;
    await links.sync();
    const tenant = this.all.get(prefix);
    // A part of a prefix would match the keys of many tenants.
    if (tenant === undefined)
      throw new CacheError(
        'BAD_SETTING',
        `no tenant has the prefix ${JSON.stringify(prefix)}; give it as it is listed`,
      );
    tenant.removed();
    links.announceRemoval(tenant);
    // The other gateways hear of it in their next round, and their clients may write until then.
    await sleep(node.world.timers, 1.5 * ROUND_EVERY_MS);
    const relay = Relay.aside(node);
    const sweep = new Sweep(node, new Tenant(prefix, true), 'FLUSHALL', 0);
    try {
      await sweep.run((database, words) => sendOver(relay, database, words));
    } finally {
      relay.session.kill();
    }
    await links.sync();
    if (tenant.sessions.size === 0) this.forget(tenant);
    return sweep.count;
  }

  stop(): void {
    this.cancel();
    this.links.stop();
  }

  private tick(): void {
    const nowMs = this.node.world.clock.monotonicMs();
    let isNeeded = this.isWatched || this.keepsLinks || this.active.size > 0;
    for (const tenant of this.all.values()) {
      const idleMs = nowMs - tenant.activeMs;
      isNeeded ||= tenant.sessions.size > 0;
      if (idleMs >= ACTIVE_MS) this.deactivate(tenant);
      if (idleMs >= KEPT_MS && tenant.sessions.size === 0 && tenant.stored.keys === 0) this.forget(tenant);
    }
    for (const tenant of this.active) this.renewLimitsOf(tenant, nowMs);
    this.isWatched = false;
    if (isNeeded) void this.links.sync();
  }

  /** The highest limit of all gateways counts. So one at which the tenant is silent must learn of a lower plan too. */
  private renewLimitsOf(tenant: TenantState, nowMs: number): void {
    try {
      if (tenant.renewLimits(nowMs)) this.links.changed(tenant);
    } catch {
      // The next command of the tenant meets the same error, and has a place for it.
    }
  }

  private forget(tenant: TenantState): void {
    this.all.delete(tenant.prefix);
    this.deactivate(tenant);
  }

  private deactivate(tenant: TenantState): void {
    if (this.active.has(tenant)) this.links.changed(tenant);
    this.active.delete(tenant);
  }
}

async function sendOver(relay: Relay, database: number, words: readonly CommandArgument[]): Promise<Reply> {
  const reply = await relay.run(GATEWAY_USER, database, 2, Message.of(words).bytes, '');
  const value =
    reply === null
      ? new ReplyError('ERR the proxy has stopped')
      : decodeReply(reply, 0, reply.length, { binary: true });
  if (value instanceof Error) throw value;
  return value;
}
