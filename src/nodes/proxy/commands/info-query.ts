/**
 * INFO. The sections about the data cover all groups, whose masters are asked each time that a client wants one.
 *
 * A group that does not answer in time is named in `slotcache_missing_groups`, because sums that silently lack a group
 * would look like lost keys. INFO is never parked like other commands: clients send it when they connect, and tools
 * when something is wrong. A server that is only being connected is waited for.
 *
 * `INFO keysizes` blocks until a data node has counted its keys, so it must not use a shared connection. It is sent over
 * another one first, and `INFO all` then fetches the result.
 */
import { infoText, selectedSections, type Fields } from '../../../parts/metrics';
import { decodeReply, writeCommand, type ReplyWriter } from '../../../resp';
import type { Ticket } from '../clients/ticket';
import { replicaFields } from '../discovery/replica-port';
import type { ProxyNode } from '../proxy-node';
import { completeFields, SECTIONS } from '../reports/info';
import { SERVER_SECTIONS } from '../reports/server-totals';
import type { Backend } from '../servers/backend';
import { loginOf } from '../servers/link';
import { SideLink } from '../servers/side-link';
import type { LocalCall } from './local-call';
import { Split } from './split';

/** How long the servers have for their answers, ms. */
const ANSWER_MS_MAX = 1000;
/** How often connections that are being opened are checked, ms. */
const CHECK_EVERY_MS = 20;
/** The first of these sections that a client wants names the missing groups. */
const NAMING_MISSING = ['keyspace', 'stats', 'memory', 'persistence', 'keysizes'];
/** The connections on which servers are counting their keys. */
const countingLinks = new WeakMap<Backend, SideLink>();

export function info(call: LocalCall): void {
  const { node, session } = call;
  const sections = selectedSections(SECTIONS, call.shortTextsFrom(1));
  const isAsReplica = session.role === 'replica' && sections.includes('replication');
  if (isAsReplica && !node.siblings.admits(session)) return;
  const servers = sections.some((name) => name in SERVER_SECTIONS) ? node.backends.owners(session.lane) : [];
  const query = new InfoQuery(
    session.openParent(),
    node,
    sections,
    servers,
    isAsReplica ? replicaFields(node, session) : {},
  );
  for (let i = 1; i < call.argc; i++) if (call.is(i, 'keysizes')) return recount(node, servers, () => query.begin());
  query.begin();
}

/** Calls `done` when all servers have counted, or have failed to within `server-timeout`. */
function recount(node: ProxyNode, servers: readonly Backend[], done: () => void): void {
  const present = servers.filter((server) => (server.isReady && !server.isStalled) || isComing(server));
  let left = present.length;
  if (left === 0) done();
  for (const server of present) {
    const known = countingLinks.get(server);
    const link =
      known?.isClosed === false
        ? known
        : new SideLink(node, server.member, { greeting: loginOf(node, 2, server.member) });
    countingLinks.set(server, link);
    link.request(['INFO', 'keysizes'], () => {
      if (link.owed === 0) link.close();
      left--;
      if (left === 0) done();
    });
  }
}

/** CONFIG RESETSTAT. The shared connection keeps the question in order with the commands of the client. */
export function resetStatistics({ node, reply, session }: LocalCall): void {
  node.statistics.reset();
  for (const server of node.backends.owners(session.lane)) {
    const link = server.isReady ? server : node.sideLinks.controlOf(server.member);
    link.request(['INFO', 'stats'], (answer) =>
      node.statistics.serverTotals.reset(server.group.id, textOf(answer) ?? ''),
    );
  }
  reply.ok();
}

/** Returns one word of INFO that selects what the servers must tell, because Redis 6.2 takes no more. */
function wordFor(sections: readonly string[]): string {
  const needed = sections.filter((name) => name in SERVER_SECTIONS);
  if (needed.length === 1 && needed[0] !== 'keysizes') return needed[0];
  return needed.some((name) => SECTIONS[name].onlyOnRequest) ? 'all' : 'default';
}

/** Its last part is the question to the other workers. */
class InfoQuery extends Split {
  private ofWorkers: readonly Fields[] = [];
  /** Numbers of the servers that are not asked yet, because they are being connected. */
  private unasked: number[];

  constructor(
    parent: Ticket,
    private readonly node: ProxyNode,
    private readonly sections: readonly string[],
    private readonly servers: readonly Backend[],
    private readonly roleFields: Fields,
  ) {
    super(parent, 'concatenate', servers.length + 1);
    this.unasked = servers.map((_, i) => i);
  }

  begin(): void {
    const { clock, timers } = this.node.world;
    const untilMs = clock.monotonicMs() + ANSWER_MS_MAX;
    this.askReady();
    this.node.workers.ask('info', undefined, (fields) => {
      this.ofWorkers = fields;
      this.partEnded();
    });
    if (this.isOver) return;
    const cancelChecks = timers.every(CHECK_EVERY_MS, () => {
      if (this.isOver) return cancelChecks();
      this.node.beginTurn();
      if (clock.monotonicMs() < untilMs) this.askReady();
      else this.complete();
    });
  }

  /** Asks the servers that have become ready. Ends the query if no answer can come any more. */
  private askReady(): void {
    this.unasked = this.unasked.filter((part) => {
      const server = this.servers[part];
      if (server.isReady && !server.isStalled) this.ask(server, part);
      else if (isComing(server)) return true;
      else this.partEnded();
      return false;
    });
  }

  private ask(server: Backend, part: number): void {
    server.begin();
    server.expectFor(this, part, 0);
    writeCommand(server.out, ['INFO', wordFor(this.sections)]);
  }

  override writeReply(reply: ReplyWriter): void {
    const { node, ofWorkers, sections } = this;
    const { serverTotals } = node.statistics;
    const groups = this.servers.map(({ group }) => group.id);
    const texts = groups.map((_, i) => textOf(this.replies[i]));
    groups.forEach((group, i) => serverTotals.take(group, texts[i]));
    const missing = groups.filter((_, i) => texts[i] === null);
    const naming = NAMING_MISSING.find((name) => sections.includes(name));
    const completed = sections.map((name) => {
      const fields = completeFields(node, name, ofWorkers, serverTotals.fieldsOf(name, groups));
      if (name === 'replication') Object.assign(fields, this.roleFields);
      if (name === naming && missing.length > 0) fields['slotcache_missing_groups'] = missing.join(',');
      return [name, { title: SECTIONS[name].title, fields: () => fields }] as const;
    });
    reply.verbatim(infoText(Object.fromEntries(completed), node, []));
  }
}

/** Whether the server will soon be connected. Connects it if no command has needed it so far. */
function isComing(server: Backend): boolean {
  if (server.state === 'idle') server.open();
  return server.state === 'connecting';
}

/** Returns the text of a server's answer; null if it has not come or is an error. */
function textOf(reply: Uint8Array | undefined): string | null {
  const value = reply === undefined ? null : decodeReply(reply);
  return typeof value === 'string' ? value : null;
}
