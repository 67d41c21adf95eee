/**
 * GroupUsage: tells the other masters what each limited quota has on this one, and hears the same from them (SLOTCACHE USAGE).
 *
 * A master sends a *report* as soon as a quota has changed by a step (quota.ts), and the smaller changes once a second. So what
 * the others do not know is bounded in bytes, however fast a team writes, and a cluster that is idle sends nothing. Each link
 * begins with a *whole* report. That also has the declarations of caches, for which the replicas of this master get it too.
 *
 * The members of a cluster have links to each other. Servers without config servers do not know each other, so their proxy
 * subscribes to the reports, and passes them on.
 *
 * A move takes bytes from one group to another, and the reports of the two do not arrive together. So a report counts only if
 * its group has no more slots in it than in the view of this node. For a moment the sum may be too low, but it is never too high.
 */
import * as v from 'valibot';
import { jsonOrNull, SECOND_MS, sum, type Parsed } from '../../../base';
import type { Flushable } from '../../../net';
import type { Group, Member } from '../../../slots';
import type { DataNode } from '../data-node';
import { TargetConnection } from '../moves/target-connection';
import type { Session } from '../session';
import { DECLARATION } from './cache-quotas';
import type { Quota } from './quota';
import type { Quotas } from './quotas';

/** A member that leaves so many reports unanswered gets a new link, and a whole report, when it is back. */
const UNANSWERED_MAX = 1000;
const RETRY_MS = 100;
/** A member of 0.6.0 does not know the command. */
const RETRY_AFTER_REFUSAL_MS = 10 * SECOND_MS;

type Report = Parsed<typeof REPORT>;
const REPORT = v.object({
  /** Reports are ordered by the epoch of their group, and within one run by their numbers. */
  ...v.entriesFromList(['epoch', 'number', 'slots'], v.number()),
  run: v.string(),
  /** The id of a quota, and its bytes. */
  rows: v.array(v.tuple([v.string(), v.number()])),
  /** Only a whole report has this. */
  caches: v.exactOptional(v.array(DECLARATION)),
});

interface Source {
  last: Omit<Report, 'rows' | 'caches'>;
  readonly bytes: Map<string, number>;
  /** The proxies that pass its reports on. */
  readonly carriers: Set<Session>;
  counts: boolean;
}

interface Peer {
  readonly group: Group;
  readonly member: Member;
  link: TargetConnection | null;
  isOpen: boolean;
  retryAtMs: number;
}

export class GroupUsage implements Flushable {
  inTurn = false;
  /** The number of groups that may have keys. */
  groupCount = 1;
  /** By the id of their group, or without config servers by their address. */
  private readonly sources = new Map<string, Source>();
  private peers: Peer[] = [];
  private readonly subscribers = new Map<Session, number>();
  private readonly due = new Set<Quota>();
  private isWholeDue = false;
  private hasShared = false;
  private isStopped = false;
  private number = 0;
  private slots = 0;

  constructor(
    private readonly node: DataNode,
    private readonly quotas: Quotas,
  ) {}

  // ── telling ──────────────────────────────────────────────────────────────────────────────────────────────────

  changed(quota: Quota): void {
    this.due.add(quota);
    this.node.turn.join(this);
  }

  limitChanged(quota: Quota): void {
    quota.elsewhereBytes = this.sumOf(quota.id);
    this.hasShared ||= quota.isShared;
    this.changed(quota);
  }

  tellAll(): void {
    this.isWholeDue = this.hasShared = true;
    this.node.turn.join(this);
  }

  /** A proxy gets the reports of this server, which is one of so many. */
  subscribe(proxy: Session, groupCount: number): void {
    this.subscribers.set(proxy, groupCount);
    this.follow();
    this.tellAll();
  }

  /** Must be called when the view or the role has changed. */
  follow(): void {
    const { moves } = this.node;
    const owners = moves?.view.groups.filter(({ id }) => moves.view.slotsOf(id).length > 0).length ?? 0;
    const slots = moves?.view.slotsOf(moves.group).length ?? 0;
    this.groupCount = Math.max(1, owners, ...this.subscribers.values());
    for (const [name, source] of this.sources) source.counts = this.mayCount(name, source);
    for (const quota of this.quotas.all) if (quota.isShared) this.recount(quota);
    this.isWholeDue ||= slots !== this.slots;
    this.slots = slots;
    this.followMembers();
    this.node.turn.join(this);
  }

  /** Must be called once a second. */
  review(nowMs: number): void {
    const { sessions } = this.node;
    const isGone = (session: Session): boolean => !sessions.has(session.id);
    const sizeBefore = this.subscribers.size + this.sources.size;
    for (const proxy of this.subscribers.keys()) if (isGone(proxy)) this.subscribers.delete(proxy);
    for (const [name, { carriers }] of this.sources) {
      for (const proxy of carriers) if (isGone(proxy)) carriers.delete(proxy);
      if (carriers.size === 0 && this.node.moves === null) this.sources.delete(name);
    }
    if (this.subscribers.size + this.sources.size < sizeBefore) this.follow();
    for (const { link } of this.peers) link?.checkSilence(nowMs);
    for (const quota of this.quotas.all) if (quota.isShared && quota.bytes !== quota.toldBytes) this.due.add(quota);
    this.flush();
  }

  flush(): void {
    if (this.peers.length === 0 && this.hasShared) this.followMembers();
    const isWhole = this.isWholeDue;
    const changed = isWhole ? this.shared : [...this.due];
    this.isWholeDue = false;
    this.due.clear();
    for (const quota of changed) {
      quota.toldBytes = quota.bytes;
      quota.watch();
    }
    for (const peer of this.peers) if (peer.link === null) this.connect(peer);
    const peers = this.peers.filter(({ group, isOpen }) => isOpen && (isWhole || group.id !== this.node.moves!.group));
    if ((changed.length === 0 && !isWhole) || peers.length + this.subscribers.size === 0) return;
    const report = this.reportOf(changed, isWhole);
    for (const peer of peers) this.send(peer, report);
    for (const proxy of this.subscribers.keys()) {
      const writer = this.node.pushes.to(proxy);
      writer?.push(1);
      writer?.text(report);
      // The client that has deleted keys here may write in another group as soon as it has its reply.
      proxy.flush();
    }
  }

  stop(): void {
    this.isStopped = true;
    this.followMembers();
  }

  private get shared(): Quota[] {
    return [...this.quotas.all].filter(({ isShared }) => isShared);
  }

  private reportOf(quotas: readonly Quota[], isWhole: boolean): string {
    const { controlPlane, runId } = this.node;
    return JSON.stringify({
      epoch: controlPlane?.epoch ?? 0,
      number: ++this.number,
      slots: this.slots,
      run: runId,
      // Nobody hears of later changes when a limit is gone, so the last figure must not stay for the next limit.
      rows: quotas
        .filter(({ bytes }) => bytes > 0 || !isWhole)
        .map(({ bytes, id, isShared }) => [id, isShared ? Math.max(0, bytes) : 0]),
      ...(isWhole && { caches: this.quotas.caches.declarations }),
    } satisfies Report);
  }

  private followMembers(): void {
    const { controlPlane, isReplica, moves } = this.node;
    const isSender = this.hasShared && !this.isStopped && !isReplica && controlPlane?.duty === 'serve';
    const known = new Map(this.peers.map((peer) => [`${peer.member.id} ${peer.group.id} ${peer.group.epoch}`, peer]));
    const groups = isSender ? moves!.view.groups.filter(({ engine }) => engine === 'slotcache') : [];
    this.peers = groups.flatMap((group) => {
      const members = group.members.filter(({ role }) => (role === 'master') !== (group.id === moves!.group));
      return members.map((member) => {
        const name = `${member.id} ${group.id} ${group.epoch}`;
        const peer = known.get(name) ?? { group, member, link: null, isOpen: false, retryAtMs: 0 };
        known.delete(name);
        return peer;
      });
    });
    for (const { link } of known.values()) link?.close();
  }

  private connect(peer: Peer): void {
    const { node, quotas } = this;
    if (quotas.nowMs < peer.retryAtMs) return;
    const link = new TargetConnection(node, { ...peer.group, master: peer.member }, (_reason, isFinal) => {
      peer.link = null;
      peer.isOpen = false;
      peer.retryAtMs = quotas.nowMs + (isFinal ? RETRY_AFTER_REFUSAL_MS : RETRY_MS);
    });
    peer.link = link;
    link.open(() => {
      peer.isOpen = true;
      this.send(peer, this.reportOf(this.shared, true));
    });
  }

  private send({ link }: Peer, report: string): void {
    if (link!.owed >= UNANSWERED_MAX) link!.fail('it does not read');
    else link!.request(['SLOTCACHE', 'USAGE', this.node.moves!.group, report], () => undefined);
  }

  // ── hearing ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Takes SLOTCACHE USAGE. Returns false if the text is no report. */
  take(carrier: Session, name: string, text: string): boolean {
    const { sources } = this;
    const report = jsonOrNull(REPORT, text);
    if (report === null) return false;
    const { caches, rows, ...last } = report;
    for (const declaration of caches ?? []) this.quotas.caches.take(declaration);
    if (last.run === this.node.runId) return true;
    // Two proxies may know a server under different addresses.
    name = [...sources].find(([, each]) => each.last.run === last.run && this.node.moves === null)?.[0] ?? name;
    const source = sources.getOrInsert(name, { last, bytes: new Map(), carriers: new Set(), counts: false });
    source.carriers.add(carrier);
    if (last.epoch < source.last.epoch || (last.run === source.last.run && last.number < source.last.number))
      return true;
    const changed = new Set([...(caches === undefined ? [] : source.bytes.keys()), ...rows.map(([id]) => id)]);
    if (caches !== undefined) source.bytes.clear();
    for (const [id, bytes] of rows) source.bytes.set(id, bytes);
    source.last = last;
    source.counts = this.mayCount(name, source);
    for (const id of changed) {
      const quota = this.quotas.get(id);
      if (quota !== undefined) this.recount(quota);
    }
    return true;
  }

  private mayCount(name: string, { last }: Source): boolean {
    const { moves } = this.node;
    if (moves === null) return true;
    const group = moves.view.group(Number(name));
    return group !== null && group.id !== moves.group && last.slots <= moves.view.slotsOf(group.id).length;
  }

  private recount(quota: Quota): void {
    quota.elsewhereBytes = this.sumOf(quota.id);
    this.quotas.share(quota);
  }

  private sumOf(id: string): number {
    return sum([...this.sources.values()], ({ bytes, counts }) => (counts ? (bytes.get(id) ?? 0) : 0));
  }
}
