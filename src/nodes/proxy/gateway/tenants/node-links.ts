/**
 * NodeLinks: the gateway's side of SLOTCACHE TENANTS. It has one connection to each data node.
 *
 * In a *round*, all nodes learn which tenants to count, the masters report what has changed, and then they get the ceilings
 * that follow from all reports. If a tenant seems to exceed its limit, they report twice; stored-bytes.ts says why.
 * Replicas only count, so that a new master knows its tenants at once.
 *
 * A node forgets what it was told when the connection ends. So a link is replaced whenever its node changes its role, and
 * a new link is told everything.
 */
import { within } from '../../../../base';
import { IDLE, ONLY_COUNTED, REMOVED } from '../../../../parts/tenants';
import { decodeReply, type CommandArgument } from '../../../../resp';
import type { Member } from '../../../../slots';
import type { ProxyNode } from '../../proxy-node';
import { loginOf } from '../../servers/link';
import { errorTextOf, isError } from '../../servers/replies';
import { SideLink } from '../../servers/side-link';
import type { Claim, Count } from './stored-bytes';
import type { TenantState } from './tenant-state';

/** A round does not wait longer for a master. Its last report is shown meanwhile, but causes no eviction. */
const ANSWER_MS_MAX = 500;
const TENANTS_PER_REQUEST = 500;
/** Without an excess, a ceiling is sent again only when it has changed by this share of the limit. */
const STEP_SHARE = 1 / 128;
const NO_REPORT = -1;
const NOT_OURS = /^(?:ERR unknown|NOPERM)/i;
/** A server that does not know the command may be upgraded. */
const ASK_AGAIN_MS = 30_000;

interface Tenants {
  /** Those that have sent a command lately. */
  readonly active: ReadonlySet<TenantState>;
  readonly all: ReadonlyMap<string, TenantState>;
  /** Returns null if there are too many. */
  stateOf(prefix: string): TenantState | null;
}

class NodeLink {
  readonly link: SideLink;
  readonly told = new Map<TenantState, Claim>();
  /** The first round of the node that is not reported yet. */
  round = 0;
  hasReported = false;
  /** Whether its last report may have keys that count in another group too, or lack some, because slots move. */
  isDoubtful = false;
  /** The error with which the server has refused to count, and when. */
  refusal: { readonly text: string; readonly atMs: number } | null = null;

  constructor(
    node: ProxyNode,
    readonly member: Member,
    readonly group: number,
  ) {
    this.link = new SideLink(node, member, { greeting: loginOf(node, 2, member), hasHeartbeat: true });
    this.link.request(['SLOTCACHE', 'LINK']);
  }

  get isMaster(): boolean {
    return this.member.role === 'master';
  }

  /** Returns the last reply. @param since NO_REPORT, or a round */
  tell(claims: readonly (readonly [TenantState, Claim])[], since: number): Promise<Buffer> {
    return new Promise((resolve) => {
      for (let at = 0; at === 0 || at < claims.length; at += TENANTS_PER_REQUEST) {
        const isLast = at + TENANTS_PER_REQUEST >= claims.length;
        const words: CommandArgument[] = ['SLOTCACHE', 'TENANTS', isLast ? since : NO_REPORT];
        for (const [tenant, claim] of claims.slice(at, at + TENANTS_PER_REQUEST)) {
          words.push(tenant.prefix, claim.limit, claim.ceiling);
          if (claim.limit < 0) this.told.delete(tenant);
          else this.told.set(tenant, claim);
        }
        this.link.request(words, isLast ? resolve : undefined);
      }
    });
  }
}

export class NodeLinks {
  /** Why the limits that need a data node cannot be kept; null if they can, or if that is not known yet. */
  obstacle: string | null = null;
  private readonly links = new Map<string, NodeLink>();
  /** The tenants of which the nodes must hear in the next round. */
  private due = new Set<TenantState>();
  /** The tenants whose reports have come since the last round. */
  private readonly reported: TenantState[] = [];
  /** The groups that have answered in the last round, and those of them that were trusted, as a text to compare. */
  private lastGroups = '';
  private last = Promise.resolve();
  private next: Promise<void> | null = null;
  private isStopped = false;

  constructor(
    private readonly node: ProxyNode,
    private readonly tenants: Tenants,
  ) {}

  /** Must be called when a tenant has become active or idle, or has another limit of bytes. */
  changed(tenant: TenantState): void {
    this.due.add(tenant);
  }

  /** Resolves after a round that begins after this call. */
  sync(): Promise<void> {
    return (this.next ??= this.last =
      this.last.then(() => {
        this.next = null;
        return this.isStopped ? undefined : this.round();
      }));
  }

  /** Makes all gateways close the clients of a tenant. */
  announceRemoval(tenant: TenantState): void {
    for (const link of this.usable) if (link.isMaster) void link.tell([[tenant, codeAsClaim(REMOVED)]], NO_REPORT);
  }

  stop(): void {
    this.isStopped = true;
  }

  private get usable(): NodeLink[] {
    return [...this.links.values()].filter(({ link, refusal }) => refusal === null && !link.isClosed);
  }

  private async round(): Promise<void> {
    const { node, tenants } = this;
    const startMs = node.beginTurn();
    const opened = this.followView();
    const { due } = this;
    this.due = new Set();
    const heard = await this.askEach(this.usable, (link) => (opened.includes(link) ? tenants.active : due));
    const masters = [...this.links.values()].filter(({ isMaster }) => isMaster);
    const refusing = masters.find(({ refusal }) => refusal !== null);
    this.obstacle = refusing === undefined ? null : `${refusing.member.id} answers: ${refusing.refusal!.text}`;
    let trusted = heard.filter(({ isDoubtful }) => !isDoubtful);
    const changed = new Set([...due, ...this.reported.splice(0)]);
    const groups = groupsText(heard, trusted);
    if (groups !== this.lastGroups) for (const tenant of tenants.all.values()) changed.add(tenant);
    const suspects = [...changed].filter(({ bytesMax, stored }) => stored.reportedBytes > bytesMax);
    const firstReports = new Map(suspects.map((tenant) => [tenant, new Map(tenant.stored.byGroup)]));
    if (suspects.length > 0) trusted = (await this.askEach(trusted, () => [])).filter(({ isDoubtful }) => !isDoubtful);
    this.lastGroups = groupsText(heard, trusted);
    const isMoving = masters.some(({ isDoubtful }) => isDoubtful);
    const count: Count = { trusted: trusted.map(({ group }) => group), isMoving, startMs, endMs: node.beginTurn() };
    for (const tenant of changed) tenant.stored.addUp(tenant.bytesMax, count, firstReports.get(tenant) ?? null);
    // A ceiling has a meaning only together with a report, and the node may have forgotten the tenant since an older one.
    await this.answered(heard.map((link) => this.sendCeilings(link, changed, masters.length)));
  }

  /** Returns the masters that have reported in time. */
  private async askEach(links: NodeLink[], tenantsOf: (link: NodeLink) => Iterable<TenantState>): Promise<NodeLink[]> {
    const heard = new Set<NodeLink>();
    await this.answered(links.map((link) => this.ask(link, tenantsOf(link))?.then(() => heard.add(link)) ?? null));
    return links.filter((link) => heard.has(link) && !link.link.isClosed);
  }

  private async answered(requests: readonly (Promise<unknown> | null)[]): Promise<void> {
    const awaited = requests.filter((each) => each !== null);
    if (awaited.length > 0)
      await within(this.node.world.timers, ANSWER_MS_MAX, 'a round', Promise.all(awaited)).catch(() => undefined);
  }

  /** Returns the links that it has opened. */
  private followView(): NodeLink[] {
    const { links, node } = this;
    const { groups } = node.router.view;
    const nowMs = node.world.clock.monotonicMs();
    const members = new Map(groups.flatMap(({ id, members }) => members.map((member) => [member.id, { id, member }])));
    for (const [id, { group, link, member, refusal }] of links) {
      const now = members.get(id);
      const isUsable = refusal === null ? !link.isClosed : nowMs - refusal.atMs < ASK_AGAIN_MS;
      if (isUsable && now?.id === group && now.member.role === member.role) continue;
      link.close();
      links.delete(id);
      if (!groups.some((each) => each.id === group)) this.forgetGroup(group);
    }
    const added = [...members.values()].filter(({ member }) => !links.has(member.id));
    for (const { id, member } of added) links.set(member.id, new NodeLink(node, member, id));
    return added.map(({ member }) => links.get(member.id)!);
  }

  private forgetGroup(group: number): void {
    for (const tenant of this.tenants.all.values()) {
      tenant.stored.byGroup.delete(group);
      this.reported.push(tenant);
    }
  }

  /** Names new and idle tenants, and asks a master for its report. Returns null if nobody should wait for the answer. */
  private ask(link: NodeLink, tenants: Iterable<TenantState>): Promise<void> | null {
    const claims: [TenantState, Claim][] = [];
    for (const tenant of tenants) {
      const isActive = this.tenants.active.has(tenant);
      const limit = link.told.get(tenant)?.limit;
      const hasLostLimit = limit !== ONLY_COUNTED && tenant.limits.bytes === undefined;
      if (isActive && (limit === undefined || hasLostLimit)) claims.push([tenant, codeAsClaim(ONLY_COUNTED)]);
      else if (!isActive && limit !== undefined) claims.push([tenant, codeAsClaim(IDLE)]);
    }
    const asks = link.isMaster && link.link.silentMs < ANSWER_MS_MAX;
    if (!asks && claims.length === 0) return null;
    const answer = link.tell(claims, asks ? link.round : NO_REPORT).then((reply) => this.take(link, reply, asks));
    return asks ? answer : null;
  }

  private take(link: NodeLink, reply: Buffer, isReport: boolean): void {
    if (isError(reply)) return this.failed(link, errorTextOf(reply));
    if (!isReport || link.link.isClosed) return;
    const [round, isDoubtful, ...rows] = decodeReply(reply) as number[];
    if (!link.hasReported) this.forgetGroup(link.group);
    for (let at = 0; at < rows.length; at += 6) {
      const tenant = this.tenants.stateOf(String(rows[at]));
      if (tenant === null) continue;
      const { byGroup } = tenant.stored;
      const [keys, bytes, addedBytes, evictedKeys, removals] = rows.slice(at + 1, at + 6);
      if (removals > (byGroup.get(link.group)?.removals ?? Infinity)) tenant.removed();
      byGroup.set(link.group, { keys, bytes, addedBytes, evictedKeys, removals });
      this.reported.push(tenant);
    }
    link.round = round;
    link.isDoubtful = isDoubtful === 1;
    link.hasReported = true;
  }

  /** After any other error, such as BUSY, it is unknown what the node has taken. The next round opens a new link. */
  private failed(link: NodeLink, text: string): void {
    if (NOT_OURS.test(text) || text.includes('too many tenants'))
      link.refusal = { text: text.slice(0, 80), atMs: this.node.world.clock.monotonicMs() };
    link.link.close();
  }

  private sendCeilings(link: NodeLink, tenants: Iterable<TenantState>, groups: number): Promise<void> | null {
    const claims: [TenantState, Claim][] = [];
    for (const tenant of tenants) {
      const told = link.told.get(tenant);
      if (told === undefined || tenant.limits.bytes === undefined) continue;
      const claim = tenant.stored.claimFor(tenant.bytesMax, link.group, groups);
      const stepBytes = claim.isExceeded || told.isExceeded ? 0 : claim.limit * STEP_SHARE;
      if (claim.limit !== told.limit || Math.abs(claim.ceiling - told.ceiling) > stepBytes)
        claims.push([tenant, claim]);
    }
    if (claims.length === 0) return null;
    const isSilent = link.link.silentMs >= ANSWER_MS_MAX;
    const answer = link.tell(claims, NO_REPORT).then((reply) => this.take(link, reply, false));
    return isSilent ? null : answer;
  }
}

function codeAsClaim(code: number): Claim {
  return { limit: code, ceiling: 0, isExceeded: false };
}

function groupsText(...lists: (readonly NodeLink[])[]): string {
  return lists.map((links) => links.map(({ group }) => group)).join(';');
}
