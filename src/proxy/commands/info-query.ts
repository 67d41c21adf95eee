/**
 * INFO. The section Keyspace has the sums over all groups, asked from their masters each time that a client wants them.
 *
 * A group that does not answer in time is named in `slotcache_missing_groups`, because sums that silently lack a group
 * would look like lost keys. INFO is never parked like other commands: clients send it when they connect, and tools
 * when something is wrong. A server that is only being connected is waited for.
 */
import { infoCounts, infoText, parseInfo, type Fields } from '../../metrics';
import { decodeReply, type ReplyWriter } from '../../resp';
import type { Ticket } from '../clients/ticket';
import type { ProxyNode } from '../proxy-node';
import { SECTIONS, sectionsWith } from '../reports/info';
import type { Backend } from '../servers/backend';
import type { LocalCall } from './local-call';
import { Split } from './split';

/** How long the servers have for their answers, ms. */
const ANSWER_MS_MAX = 1000;
/** How often connections that are being opened are checked, ms. */
const CHECK_EVERY_MS = 20;
const QUESTION = Buffer.from('*2\r\n$4\r\nINFO\r\n$8\r\nkeyspace\r\n');
/** The words of INFO that select the section. */
const SELECTING = new Set(['keyspace', 'default', 'all', 'everything']);

export function info(call: LocalCall): void {
  const { node, reply, session } = call;
  const words = call.textsFrom(1);
  const hasKeyspace = words.length === 0 || words.some((word) => SELECTING.has(word.toLowerCase()));
  new InfoQuery(session.openParent(), node, words, hasKeyspace ? node.backends.owners(reply.protocol) : []).begin();
}

/** Its last part is the question to the other workers. */
class InfoQuery extends Split {
  private ofWorkers: readonly Fields[] = [];
  /** Numbers of the servers that are not asked yet, because they are being connected. */
  private unasked: number[];

  constructor(
    parent: Ticket,
    private readonly node: ProxyNode,
    private readonly words: readonly string[],
    private readonly servers: readonly Backend[],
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
    server.out.bytes(QUESTION, 0, QUESTION.length);
  }

  override writeReply(reply: ReplyWriter): void {
    const texts = this.servers.map((_, i) => textOf(this.replies[i]));
    const fields = keyspaceTotals(texts.filter((text) => text !== null));
    const missing = this.servers.filter((_, i) => texts[i] === null).map(({ group }) => group.id);
    if (missing.length > 0) fields['slotcache_missing_groups'] = missing.join(',');
    const sections = { ...sectionsWith(this.ofWorkers), keyspace: { ...SECTIONS['keyspace'], fields: () => fields } };
    reply.verbatim(infoText(sections, this.node, this.words));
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

/**
 * Adds up the lines of all servers, such as `db0:keys=5,expires=2,avg_ttl=1500`. The average TTL is that of all keys
 * with an expiry.
 */
function keyspaceTotals(texts: readonly string[]): Fields {
  const databases = new Map<number, Map<string, number>>();
  for (const [field, line] of texts.flatMap((text) => [...parseInfo(text)])) {
    if (!/^db\d+$/.test(field)) continue;
    const database = Number(field.slice(2));
    const counts = infoCounts(line);
    const sums = databases.get(database) ?? new Map<string, number>();
    databases.set(database, sums);
    for (const [name, count] of counts) {
      const weight = name === 'avg_ttl' ? (counts.get('expires') ?? 0) : 1;
      sums.set(name, (sums.get(name) ?? 0) + count * weight);
    }
  }
  const fields: Fields = {};
  for (const [database, sums] of [...databases].sort(([a], [b]) => a - b)) {
    const expires = sums.get('expires') ?? 0;
    const parts = [...sums].map(([name, sum]) => {
      return `${name}=${name === 'avg_ttl' && expires > 0 ? Math.round(sum / expires) : sum}`;
    });
    fields[`db${database}`] = parts.join(',');
  }
  return fields;
}
