/**
 * The external server as the user has given it: in a URL, in files, and in the environment.
 */
import { Readable } from 'node:stream';
import { decodeText, realWorld } from '../../base';
import { Endpoint, NO_ACCESS, parseExternalUrl, type ExternalAccess } from '../../external';
import { addressText } from '../../net';
import { FEEDS, type DualWrite, type ExternalTarget, type FeedName } from '../../slots';
import { EXIT, Failure } from '../failure';
import { readUserFile } from '../platform/spec-file';
import { passwordFrom } from '../terminal';
import { valuesOf, type VerbContext, type VerbOptions } from '../verb';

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

export async function readAdditions(
  url: string,
  external: DualWrite['external'],
  options: VerbOptions,
): Promise<Additions> {
  const { sentinelPasswordFile, sourceCa, sourceName, sourcePasswordFile } = valuesOf(options);
  const isInUrl = sourcePasswordFile === undefined && url.includes('@') && parseExternalUrl(url).access?.password;
  const password = isInUrl ? '' : await readPassword(sourcePasswordFile, passwordVariableOf(external));
  const sentinelPassword = await readPassword(sentinelPasswordFile, 'CACHECTL_SENTINEL_PASSWORD');
  if ((sourceCa ?? sourceName) !== undefined && !parseExternalUrl(url).access?.usesTls)
    throw new Failure(EXIT.usage, '--source-ca and --source-name need a URL that begins with rediss://');
  return {
    ...(password && { password }),
    ...(sentinelPassword && { sentinelPassword }),
    ...(sourceCa && { authorities: readCertificates(sourceCa) }),
    ...(sourceName && { serverName: sourceName }),
  };
}

export function wordsOfAdditions(additions: Additions): string[] {
  return Object.keys(additions).length === 0 ? [] : ['ACCESS', JSON.stringify(additions)];
}

export function givenServer(
  url: string,
  external: DualWrite['external'],
  additions: Additions,
  options: VerbOptions,
): GivenServer {
  const { access, address, masterName: ofUrl, seeds } = parseExternalUrl(url);
  const { feed: feedText, masterName = ofUrl } = valuesOf(options);
  const feed = FEEDS.find((each) => each === feedText?.toLowerCase());
  if (feedText !== undefined && feed === undefined)
    throw new Failure(EXIT.usage, `the feed is one of ${FEEDS.join(', ')}`);
  return {
    external,
    address: addressText(address),
    target: { ...address, seeds, ...(masterName && { masterName }) },
    access: Object.keys(additions).length === 0 ? access : { ...(access ?? NO_ACCESS), ...additions },
    feed,
  };
}

export function endpointOf({ login }: VerbContext, { access, target }: GivenServer): Endpoint {
  const tls = { 'tls-client-cert-file': login?.cert ?? '', 'tls-client-key-file': login?.key ?? '' };
  return Endpoint.with(realWorld(), target, access, tls);
}

/** Returns '' if there is none. An error does not name the file, because that may be a misplaced password. */
export async function readPassword(file: string | undefined, variable: string): Promise<string> {
  if (file === undefined) return (process.env[variable] ?? '').replace(/[\r\n]+$/, '');
  try {
    return await passwordFrom(Readable.from([readUserFile(file)]));
  } catch (error) {
    throw new Failure(EXIT.usage, (error as Error).message.replace(`'${file}'`, 'the file of a password'));
  }
}

/** Such a file often has a private key too, which must not leave this machine. */
function readCertificates(file: string): string {
  const found = decodeText(readUserFile(file)).match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g);
  if (found === null) throw new Failure(EXIT.usage, `'${file}' has no certificate in the PEM format`);
  return `${found.join('\n')}\n`;
}
