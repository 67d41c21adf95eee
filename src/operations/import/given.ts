/**
 * The external server as the user has given it.
 */
import { CacheError } from '../../base';
import { NO_ACCESS, parseExternalUrl, type ExternalAccess } from '../../parts/external';
import { addressText } from '../../net';
import { FEEDS, type DualWrite, type ExternalTarget, type FeedName } from '../../slots';
import type { Running } from './progress';

/** What the options and the environment add to the URL. */
export type Additions = Partial<Pick<ExternalAccess, 'password' | 'sentinelPassword' | 'authorities' | 'serverName'>>;

export interface GivenServer {
  readonly external: DualWrite['external'];
  /** host:port, which may be shown. */
  readonly address: string;
  readonly target: ExternalTarget;
  /** Without it, the settings of proxies and mirror apply. */
  readonly access: ExternalAccess | null;
  readonly feed: FeedName | undefined;
}

/** Each direction has its own variable, so that the password of a former source is not sent to a new target. */
export function passwordVariableOf(external: DualWrite['external']): string {
  return `CACHECTL_${external.toUpperCase()}_PASSWORD`;
}

export function wordsOfAdditions(additions: Additions): string[] {
  return Object.keys(additions).length === 0 ? [] : ['ACCESS', JSON.stringify(additions)];
}

/** @throws CacheError BAD_SETTING */
export function givenServer(
  url: string,
  external: DualWrite['external'],
  additions: Additions,
  options: { feed?: string | undefined; masterName?: string | undefined },
): GivenServer {
  const { access, address, masterName: ofUrl, seeds } = parseExternalUrl(url);
  const { feed: feedText, masterName = ofUrl } = options;
  const feed = FEEDS.find((each) => each === feedText?.toLowerCase());
  if (feedText !== undefined && feed === undefined)
    throw new CacheError('BAD_SETTING', `the feed is one of ${FEEDS.join(', ')}`);
  return {
    external,
    address: addressText(address),
    target: { ...address, seeds, ...(masterName && { masterName }) },
    access: Object.keys(additions).length === 0 ? access : { ...(access ?? NO_ACCESS), ...additions },
    feed,
  };
}

/** Adds what the running dual write knows of this server. Returns null if that is with another one. */
export function asRunning(given: GivenServer, shown: Running): GivenServer | null {
  const { kind, 'master-name': masterName, seeds = [] } = shown;
  if (shown[given.external] !== given.address || (given.target.masterName ?? masterName) !== masterName) return null;
  return { ...given, target: { ...given.target, seeds, ...(kind && { kind }), ...(masterName && { masterName }) } };
}

/** Whether a repetition brings a login that is to replace the stored one. */
export function replacesAccess({ access }: GivenServer, url: string, needsUrl: boolean): boolean {
  if (access === null || !(access.password || access.sentinelPassword || access.authorities)) return false;
  // With an address alone, a password from the environment would be sent without its user, or without TLS.
  return url.includes('://') || !needsUrl;
}
