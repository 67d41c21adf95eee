/**
 * NodeLinks: the gateway's side of SLOTCACHE TENANTS. It has one connection to each data node.
 *
 * In a *round*, all nodes learn which tenants to count and their limits, and the masters report what has changed. The nodes
 * keep the limits themselves, so the reports are only shown. Replicas are told too, so that a new master knows its tenants at once.
 *
 * Servers without config servers cannot tell each other what their tenants have. So these links pass that on.
 *
 * A node forgets what it was told when the connection ends. So a link is replaced whenever its node changes its role, and
 * a new link is told everything.
 */
import { within } from '../../../../base';
import { IDLE, ONLY_COUNTED, REMOVED } from '../../../../parts/tenants';
import { decodeReply, type CommandArgument, type PushReply, type ReplyParser } from '../../../../resp';
import type { Member } from '../../../../slots';
import type { ProxyNode } from '../../proxy-node';
import { loginOf } from '../../servers/link';
import { errorTextOf, isError } from '../../servers/replies';
import { SideLink } from '../../servers/side-link';
import type { TenantState } from './tenant-state';

/** A round does not wait longer for a master. Its last report is shown meanwhile. */
const ANSWER_MS_MAX = 500;
const TENANTS_PER_REQUEST = 500;
/** A data node of 0.6.0 takes a ceiling with each limit. With this one, it keeps only its own keys to the limit. */
const NO_CEILING = 2 ** 52;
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
  /** The limit of each tenant, or ONLY_COUNTED. */
  readonly told = new Map<TenantState, number>();
  /** The first round of the node that is not reported yet. */
  round = 0;
  hasReported = false;
  /** Whether its last report may have keys that count in another group too, or lack some, because slots move. */
  isDoubtful = false;
  /** The error with which the server has refused to count, and when. */
  refusal: { readonly text: string; readonly atMs: number } | null = null;

  /** @param relay takes what the server says to the others; null if it needs no such help */
  constructor(
    node: ProxyNode,
    readonly member: Member,
    readonly group: number,
    relay: ((report: string) => void) | null,
  ) {
    const pushed = ({ buffer, end, start }: ReplyParser): boolean => {
      relay?.(String((decodeReply(buffer, start, end) as PushReply).values[0]));
      return false;
    };
    this.link = new SideLink(node, member, {
      greeting: loginOf(node, relay ? 3 : 2, member),
      hasHeartbeat: true,
      pushed,
    });
    this.link.request(['SLOTCACHE', 'LINK']);
  }

  get isMaster(): boolean {
    return this.member.role === 'master';
  }

  /** Returns the last reply. @param since NO_REPORT, or a round */
  tell(claims: readonly (readonly [TenantState, number])[], since: number): Promise<Buffer> {
    return new Promise((resolve) => {
      for (let at = 0; at === 0 || at < claims.length; at += TENANTS_PER_REQUEST) {
        const isLast = at + TENANTS_PER_REQUEST >= claims.length;
        const words: CommandArgument[] = ['SLOTCACHE', 'TENANTS', isLast ? since : NO_REPORT];
        for (const [tenant, limit] of claims.slice(at, at + TENANTS_PER_REQUEST)) {
          words.push(tenant.prefix, limit, NO_CEILING);
          if (limit < 0) this.told.delete(tenant);
          else this.told.set(tenant, limit);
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
  /** The tenants whose sums may be outdated. */
  private readonly reported = new Set<TenantState>();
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
    for (const link of this.usable) if (link.isMaster) void link.tell([[tenant, REMOVED]], NO_REPORT);
  }

  stop(): void {
    this.isStopped = true;
  }

  private get usable(): NodeLink[] {
    return [...this.links.values()].filter(({ link, refusal }) => refusal === null && !link.isClosed);
  }

  private async round(): Promise<void> {
    const { due, node, reported, tenants } = this;
    const opened = this.followView();
    this.due = new Set();
    const answers = this.usable.flatMap((link) => this.ask(link, opened.includes(link) ? tenants.active : due) ?? []);
    if (answers.length > 0)
      await within(node.world.timers, ANSWER_MS_MAX, 'a round', Promise.all(answers)).catch(() => undefined);
    const masters = [...this.links.values()].filter(({ isMaster }) => isMaster);
    const refusing = masters.find(({ refusal }) => refusal !== null);
    this.obstacle = refusing === undefined ? null : `${refusing.member.id} answers: ${refusing.refusal!.text}`;
    const isMoving = masters.some(({ isDoubtful }) => isDoubtful);
    for (const tenant of reported) tenant.addUpGroups(isMoving);
    if (!isMoving) reported.clear();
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
    const relays = !node.isFollower && groups.length > 1;
    for (const { id, member } of added) {
      const relay = relays && member.role === 'master' ? (report: string) => this.passOn(member, report) : null;
      links.set(member.id, new NodeLink(node, member, id, relay));
    }
    // Each server then reports all that it has, which a new link needs.
    for (const { isMaster, link } of relays && added.length > 0 ? this.usable : [])
      if (isMaster) link.request(['SLOTCACHE', 'USAGE', groups.length]);
    return added.map(({ member }) => links.get(member.id)!);
  }

  private passOn(sender: Member, report: string): void {
    for (const { isMaster, link, member } of this.usable)
      if (isMaster && member !== sender) link.request(['SLOTCACHE', 'USAGE', sender.id, report]);
  }

  private forgetGroup(group: number): void {
    for (const tenant of this.tenants.all.values()) {
      tenant.byGroup.delete(group);
      this.reported.add(tenant);
    }
  }

  /** Tells what has changed, and asks a master for its report. Returns null if nobody should wait for the answer. */
  private ask(link: NodeLink, tenants: Iterable<TenantState>): Promise<void> | null {
    const claims: [TenantState, number][] = [];
    for (const tenant of tenants) {
      const limit = tenant.limits.bytes === undefined ? ONLY_COUNTED : Math.floor(tenant.bytesMax);
      const claim = this.tenants.active.has(tenant) ? limit : IDLE;
      if (claim !== (link.told.get(tenant) ?? IDLE)) claims.push([tenant, claim]);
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
      const { byGroup } = tenant;
      const [keys, bytes, , evictedKeys, removals] = rows.slice(at + 1, at + 6);
      if (removals > (byGroup.get(link.group)?.removals ?? Infinity)) tenant.removed();
      byGroup.set(link.group, { keys, bytes, evictedKeys, removals });
      this.reported.add(tenant);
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
}
