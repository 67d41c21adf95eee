/**
 * Reads what files and the environment add to the URL of an external server.
 */
import { decodeText, realWorld } from '../../../base';
import { Endpoint, parseExternalUrl } from '../../../parts/external';
import { passwordVariableOf, type Additions, type GivenServer } from '../../../operations';
import type { DualWrite } from '../../../slots';
import { EXIT, Failure } from '../failure';
import { readUserFile } from '../platform/spec-file';
import { readPasswords } from '../terminal';
import { valuesOf, type VerbContext, type VerbOptions } from '../verb';

export function readAdditions(url: string, external: DualWrite['external'], options: VerbOptions): Additions {
  const { sentinelPasswordFile, sourceCa, sourceName, sourcePasswordFile } = valuesOf(options);
  const isInUrl = sourcePasswordFile === undefined && url.includes('@') && parseExternalUrl(url).access?.password;
  const password = isInUrl ? '' : readPassword(sourcePasswordFile, passwordVariableOf(external));
  const sentinelPassword = readPassword(sentinelPasswordFile, 'CACHECTL_SENTINEL_PASSWORD');
  if ((sourceCa ?? sourceName) !== undefined && !parseExternalUrl(url).access?.usesTls)
    throw new Failure(EXIT.usage, '--source-ca and --source-name need a URL that begins with rediss://');
  return {
    ...(password && { password }),
    ...(sentinelPassword && { sentinelPassword }),
    ...(sourceCa && { authorities: readCertificates(sourceCa) }),
    ...(sourceName && { serverName: sourceName }),
  };
}

export function endpointOf({ login }: Pick<VerbContext, 'login'>, { access, target }: GivenServer): Endpoint {
  const tls = { 'tls-client-cert-file': login?.cert ?? '', 'tls-client-key-file': login?.key ?? '' };
  return Endpoint.with(realWorld(), target, access, tls);
}

/** Returns '' if there is none. An error does not name the file, because that may be a misplaced password. */
export function readPassword(file: string | undefined, variable: string): string {
  if (file === undefined) return (process.env[variable] ?? '').replace(/[\r\n]+$/, '');
  try {
    return readPasswords(file)[0];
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
