/**
 * A *card* is what a proxy tells its siblings about itself: the reply to PROXY CARD, as JSON. Later versions may add
 * fields. A proxy believes only the cards that it has asked for, so no client can make it name another address.
 */
import { createHash } from 'node:crypto';
import * as v from 'valibot';
import { FLAG, jsonOrNull, type Parsed } from '../../../base';
import { addressOf } from '../../../net';
import type { ProxyNode } from '../proxy-node';

const PORT_KINDS = ['plain', 'tls', 'sentinel', 'sentinelTls', 'replica', 'replicaTls', 'zone', 'zoneTls'] as const;
export type PortKind = (typeof PORT_KINDS)[number];
/** A port that the proxy does not have is absent or 0. */
export type Ports = Readonly<Partial<Record<PortKind, number>>>;

/** What the proxy is at a port besides its usual ones. */
export const PORT_ROLES = ['sentinel', 'replica', 'zone'] as const;
export type PortRole = (typeof PORT_ROLES)[number];
/** A client at the zone port is an ordinary one. */
export type ClientRole = Exclude<PortRole, 'zone'>;

/** The kind of port with this role, or of the usual one, for a client that uses TLS or does not. */
export function portKindOf(role: PortRole | null, isTls = false): PortKind {
  if (role === null) return isTls ? 'tls' : 'plain';
  return isTls ? `${role}Tls` : role;
}

/** Health falls by one with each check at which a proxy is not ready, down to 0, and rises with each other check. */
export const HEALTHY = 8;
/** The health of a proxy that drains or does not answer. */
export const GONE = -1;

const INTEGER = v.pipe(v.number(), v.safeInteger());
const WORD = v.custom<string>(isWord);

/** What proxies, and the workers of one, must agree on. */
export interface Opinion {
  readonly choice: Choice | null;
  readonly zoneChoices: readonly (Choice & { readonly zone: string })[];
  /** The names under which clients have asked for the master. */
  readonly names: readonly string[];
}

/** The proxy that is named as the master. Each change has a higher term. */
export type Choice = NonNullable<Card['choice']>;

export type Card = Parsed<typeof CARD>;
const CARD = v.object({
  choice: v.nullable(v.object({ term: INTEGER, id: WORD })),
  /** A proxy of 0.6.0 has neither of these two. */
  zone: v.optional(v.string(), ''),
  zoneChoices: v.optional(v.array(v.object({ term: INTEGER, id: WORD, zone: WORD })), []),
  names: v.pipe(
    v.array(v.unknown()),
    v.transform((names) => names.filter(isWord)),
  ),
  /** Identifies this run of the proxy, under whichever address it is reached. */
  id: WORD,
  health: INTEGER,
  ports: v.object(v.entriesFromList(PORT_KINDS, v.exactOptional(INTEGER))),
  /** Whether it has neither config servers nor `siblings`, so that it could not hand its clients on. */
  isAlone: FLAG,
  /** The host by which the proxy knows the one that has asked; null if it does not know it yet. */
  askerHost: v.nullish(WORD, null),
  /** The same for proxies whose middleware is the same; absent if it has none. */
  middleware: v.optional(v.string()),
});

/** Whether the text can be a word of a message of Sentinel. */
export function isWord(text: unknown): text is string {
  return typeof text === 'string' && /^[!-~\x80-\xff]{1,255}$/.test(text);
}

/** Returns null for anything that is not a card. */
export function parseCard(text: string): Card | null {
  return jsonOrNull(CARD, text);
}

/** The ports at which clients reach this proxy. */
export function ownPorts({ addresses, settings: { values } }: ProxyNode): Ports {
  const tls = values['tls-port'];
  const listening = addresses.flatMap((address) => ('port' in address && address.port !== tls ? address.port : []));
  const ports = {
    plain: values['port'] || (listening[0] ?? 0),
    tls,
    sentinel: values['sentinel-port'],
    sentinelTls: values['sentinel-tls-port'],
    replica: values['replica-port'],
    replicaTls: values['replica-tls-port'],
    zone: values['zone-port'],
    zoneTls: values['zone-tls-port'],
  };
  if (values['announce'] !== '') {
    const { port } = addressOf(values['announce']);
    ports[tls !== 0 && (ports.plain === 0 || port === tls) ? 'tls' : 'plain'] = port;
  }
  return { ...ports, tls: values['announce-tls-port'] || ports.tls };
}

/** Shows that a proxy is a sibling. Proxies cannot log in at each other, because they know no password of a user. */
export function siblingProof({ router, settings }: ProxyNode): string {
  const secret = router.view.cluster || settings.values['requirepass'];
  return createHash('sha256').update(`sibling ${secret}`).digest('hex');
}
