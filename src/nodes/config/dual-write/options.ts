/**
 * Reads the URL and the options of DUALWRITE START and UPDATE.
 *
 * A password comes in plain text, together with the address that it is for, and the leader seals it before it enters the
 * log. No request can supply a sealed access, or keep the password and change the rest. So someone who may read the view
 * through cache-admin cannot have the password sent to another address, or without TLS.
 */
import * as v from 'valibot';
import { CacheError, readJson } from '../../../base';
import { NO_ACCESS, parseExternalUrl, type ExternalAccess } from '../../../parts/external';
import { addressText } from '../../../net';
import { FEEDS, type DualWrite } from '../../../slots';

export const OPTIONS_USAGE = '[FEED feed] [SKIPUNKNOWNKEYS] [MASTERNAME name] [ACCESS json]';
/** The fields that ACCESS adds to those of the URL. */
const ACCESS = v.object(
  v.entriesFromList(['password', 'sentinelPassword', 'authorities', 'serverName'], v.exactOptional(v.string())),
);
/** The access is part of each view. */
const ACCESS_CHARS_MAX = 32_768;

export interface ExternalOptions {
  /** host:port, which may be shown. */
  readonly address: string;
  readonly access?: ExternalAccess;
  readonly fields?: Pick<DualWrite, 'feed' | 'skipsUnknownKeys' | 'masterName' | 'seeds'>;
}

/** @throws CacheError whose message has no password */
export function readExternalOptions(url: string, options: ReadonlyMap<string, string>): ExternalOptions {
  const parsed = parseExternalUrl(url);
  const access = options.has('ACCESS') ? withFields(parsed.access, options.get('ACCESS')!) : parsed.access;
  const masterName = options.get('MASTERNAME') ?? parsed.masterName;
  const feed = FEEDS.find((each) => each === options.get('FEED')?.toLowerCase());
  if (options.has('FEED') && feed === undefined) refuse(`the feed is one of ${FEEDS.join(', ')}`);
  if (masterName && !/^[!-~]{1,200}$/.test(masterName)) refuse('the name of a master is one word of ASCII');
  if (JSON.stringify(access).length > ACCESS_CHARS_MAX)
    refuse('password and authorities are too long; give only the authority of this server, and none if it is public');
  const fields = {
    ...(feed && { feed }),
    ...(options.has('SKIPUNKNOWNKEYS') && { skipsUnknownKeys: true }),
    ...(masterName && { masterName }),
    ...(parsed.seeds.length > 0 && { seeds: parsed.seeds }),
  };
  return { address: addressText(parsed.address), fields, ...(access && { access }) };
}

function withFields(ofUrl: ExternalAccess | null, json: string): ExternalAccess {
  const access = { ...(ofUrl ?? NO_ACCESS), ...readJson(ACCESS, json, 'ACCESS') };
  if (!access.usesTls && (access.authorities || access.serverName))
    refuse('authorities and a name for TLS need a URL that begins with rediss://');
  return access;
}

function refuse(message: string): never {
  throw new CacheError('BAD_MESSAGE', message);
}
