/**
 * Cards: what the machines tell each other about themselves. Each serves its own as JSON over HTTPS, and polls the others.
 *
 * A machine must find out whether it has the right secret and the right peers before there is a cluster to ask, and
 * where the config servers are if it reaches none. Machines of different versions read each other's cards, so fields
 * may only be added.
 */
import { randomUUID, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { Agent, createServer, type Server } from 'node:https';
import * as v from 'valibot';
import { FLAG, jsonOrNull, KIB, objectOf, readJson, type Parsed } from '../../base';
import { httpRequest, lookUpAny, rememberName } from '../../net';
import type { ConfigSeat } from '../../operations/machines/layout';
import { infoField } from '../../parts/metrics';
import type { NodeTls } from '../../platform/agent';
import { RELAY_HEADER } from '../ctl/machine-login';
import { acceptedOf, cardTokenOf, tlsOf, type Keys } from './credentials';

export type Card = Parsed<typeof CARD>;
const CARD = v.object({
  /** Its version of slotcache. A machine of 0.6.0 does not tell it; see `Cards.withVersions`. */
  version: v.exactOptional(v.string()),
  host: v.string(),
  zone: v.string(),
  /** The memory for all its data nodes, and the groups for which it runs one. */
  dataBytes: v.number(),
  groups: v.array(v.number()),
  peers: v.array(v.string()),
  /** The shape that its flags give a new cluster, as a text. */
  founding: v.string(),
  /** The id of the cluster; '' until the machine has seen that it has formed. */
  cluster: v.string(),
  configs: v.array(objectOf<ConfigSeat>({ host: v.string(), id: v.number() })),
  /** These four are those of its record. */
  generation: v.exactOptional(v.number(), 0),
  overruled: v.exactOptional(v.array(v.number()), []),
  crossCertificates: v.exactOptional(v.array(v.string()), []),
  /** Whether it refuses to follow a later generation. */
  holdsOut: FLAG,
  /** The fingerprints of the keys that any of its daemons may use, and of those that all of them accept. */
  uses: v.array(v.string()),
  accepts: v.array(v.string()),
  /** The time by its clock. Version 0.4.0 does not tell. */
  wallMs: v.exactOptional(v.number()),
  renaming: v.exactOptional(v.object({ pairs: v.array(v.string()), isDone: FLAG })),
  /** Identifies this run of `slotcache node`. Version 0.4.0 has none. */
  run: v.exactOptional(v.string()),
  /** It has reached another process under the name of the machine that asks, which must therefore be a copy. */
  seesTwin: v.exactOptional(v.boolean()),
  /**
   * It is missing if the machine takes no backups. `lastMs` is the wall time of the newest backup in the destination, or 0
   * if there is none. `failedAtMs` is 0 unless the last job has failed.
   */
  backup: v.exactOptional(v.object({ lastMs: v.number(), failedAtMs: v.number(), isTaking: FLAG })),
});

/** The answer to a command that a machine has passed on to its proxy. */
const RELAYED = v.object({ reply: v.string() });

/** A machine that has given no card. `isForeign`: it has answered, but with other credentials or under another name. */
export interface NoCard {
  readonly host: string;
  readonly isForeign: boolean;
  readonly reason: string;
}

const RUN_HEADER = 'slotcache-run';
const ANSWER_MS_MAX = 3000;
/** The machine that is called back waits for its answer meanwhile. */
const CHECK_MS_MAX = 1500;
/** A connection outlasts the pause between two rounds, because a handshake costs more than a round. */
const KEPT_MS = 15_000;
const CARD_BYTES_MAX = 64 * KIB;
const CONNECTIONS_MAX = 1024;
const CALLERS_MAX = 16;
const OTHER_SECRET = 'has another secret; copy the same --secret-file to all machines';
const OTHER_NAME = 'has another name for itself; give all machines the same --peers';

export class Cards {
  tls: NodeTls;
  /** The machines that have asked for this card. A machine that has lost its disk finds its cluster through them. */
  readonly callers = new Set<string>();
  private readonly run = randomUUID();
  /** The run that has last answered under each name. */
  private readonly runs = new Map<string, string>();
  private readonly agent = new Agent({ keepAlive: true, lookup: lookUpAny });
  private server: Server | null = null;

  /** @param names those of its certificate */
  constructor(
    private readonly host: string,
    private readonly port: number,
    private keys: Keys,
    private readonly names: readonly string[] = [host],
  ) {
    this.tls = tlsOf(keys, names);
  }

  useKeys(keys: Keys, crossCertificates?: readonly string[]): void {
    this.keys = keys;
    this.tls = tlsOf(keys, this.names, crossCertificates);
    this.server?.setSecureContext({ cert: this.tls.certificate, key: this.tls.key });
  }

  /** @param address null for all */
  async serve(address: string | null, own: () => Card, askProxy: (words: string[]) => Promise<unknown>): Promise<void> {
    const { certificate: cert, key } = this.tls;
    const options = { cert, key, handshakeTimeout: ANSWER_MS_MAX, keepAliveTimeout: KEPT_MS };
    this.server = createServer(options, (request, response) => {
      const { authorization = '', from, [RUN_HEADER]: run, [RELAY_HEADER]: command } = request.headers;
      if (!this.admits(authorization)) return void response.writeHead(403, { connection: 'close' }).end();
      if (from !== undefined && this.callers.size < CALLERS_MAX) this.callers.add(from);
      const answer = (value: object): void => void response.end(JSON.stringify(value));
      if (typeof command !== 'string')
        return void this.seesTwin(from, run).then((seesTwin) => answer({ ...own(), run: this.run, seesTwin }));
      askProxy(command.split(' ')).then(
        (reply) => answer({ reply }),
        ({ message }: Error) => answer({ error: message }),
      );
    });
    this.server.maxConnections = CONNECTIONS_MAX;
    await once(this.server.listen(this.port, address ?? undefined), 'listening');
  }

  close(): void {
    this.agent.destroy();
    this.server?.close();
    this.server?.closeAllConnections();
  }

  async read(hosts: Iterable<string>): Promise<{ cards: Card[]; missing: NoCard[] }> {
    const others = [...new Set(hosts)].filter((host) => host !== this.host);
    const all = await Promise.all(others.map((host) => this.ask(host)));
    return {
      cards: all.filter((each): each is Card => !('reason' in each)),
      missing: all.filter((each) => 'reason' in each),
    };
  }

  /**
   * Returns the cards, with a version in each for which one can be found.
   *
   * UNTOLD VERSION: the card of 0.6.0 has no version, and the same fields as that of 0.5.0. So such a machine is asked for
   * the INFO of its proxy. If that does not answer, the machine passes.
   */
  withVersions(cards: readonly Card[]): Promise<Card[]> {
    const withVersion = async (card: Card): Promise<Card> => {
      if (card.version !== undefined) return card;
      const answer = await this.request(card.host, { [RELAY_HEADER]: 'INFO slotcache' }, CHECK_MS_MAX).catch(
        () => null,
      );
      const version = infoField(jsonOrNull(RELAYED, answer?.body ?? '')?.reply ?? '', 'slotcache_version');
      return version === null ? card : { ...card, version };
    };
    return Promise.all(cards.map(withVersion));
  }

  /** A caller with an unknown run has restarted, or is a clone. The machine at its name decides that. */
  private async seesTwin(host: string | undefined, run: unknown): Promise<boolean> {
    if (host === undefined || typeof run !== 'string' || this.runs.get(host) === run) return false;
    const found = await this.ask(host, true);
    return !('reason' in found) && (found.run ?? run) !== run;
  }

  /** @param isCheck whether this is a call back, which must cause none itself */
  private async ask(host: string, isCheck = false): Promise<Card | NoCard> {
    rememberName(host);
    try {
      const headers = { from: this.host, ...(!isCheck && { [RUN_HEADER]: this.run }) };
      const { body, status } = await this.request(host, headers, isCheck ? CHECK_MS_MAX : ANSWER_MS_MAX);
      if (status === 403) return { host, isForeign: true, reason: OTHER_SECRET };
      // The certificate does not tell which machine answers, because it has the names of the peers too.
      const card = readJson(CARD, body, 'its answer');
      if (card.host !== host) return { host, isForeign: true, reason: OTHER_NAME };
      if (card.run !== undefined) this.runs.set(host, card.run);
      return card;
    } catch (error) {
      const { code = '', message } = error as NodeJS.ErrnoException;
      if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return { host, isForeign: true, reason: OTHER_NAME };
      if (/^UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)/.test(code)) return { host, isForeign: true, reason: OTHER_SECRET };
      return { host, isForeign: false, reason: `does not answer at port ${this.port} (${code || message})` };
    }
  }

  private async request(host: string, headers: Record<string, string>, limitMs: number) {
    return httpRequest(new URL(`https://${host}:${this.port}`), {
      agent: this.agent,
      ca: this.tls.authorities,
      headers: { authorization: acceptedOf(this.keys).map(cardTokenOf).join(' '), ...headers },
      signal: AbortSignal.timeout(limitMs),
      bytesMax: CARD_BYTES_MAX,
    });
  }

  private admits(header: string): boolean {
    const given = header.split(' ', 2).map((token) => Buffer.from(token));
    return acceptedOf(this.keys)
      .map((key) => Buffer.from(cardTokenOf(key)))
      .some((token) => given.some((each) => each.length === token.length && timingSafeEqual(each, token)));
  }
}
