/**
 * Starts a cache-mirror on this machine, for a dual write that has none.
 *
 * It runs in the background, and ends by itself (daemon/cache-mirror.ts). Its settings come over standard input, so no
 * password is in its arguments, its environment or a file. That of the external server is in the view.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { quote, packagePath } from '../../../base';
import type { DualWriteFactsReply } from '../../../nodes/config';
import { NO_MIRROR } from '../../../operations';
import { addressText } from '../../../net';
import { EXIT, Failure } from '../failure';
import { makeTemporaryFolder } from '../temporary-folder';
import { valuesOf, type VerbContext, type VerbOptions } from '../verb';
import { readPassword } from './given';

export async function startOwnMirror(
  context: VerbContext,
  facts: DualWriteFactsReply,
  options: VerbOptions,
): Promise<void> {
  const settings = await accessSettings(context, facts, options);
  const dir = makeTemporaryFolder('mirror');
  const logfile = join(dir, 'mirror.log');
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('CACHECTL_'));
  const child = spawn(process.execPath, [packagePath('dist', 'bin', 'cache-mirror.js'), '-'], {
    cwd: dir,
    env: { ...Object.fromEntries(inherited), SLOTCACHE_MIRROR_IS_TEMPORARY: 'yes' },
    stdio: ['pipe', 'ignore', 'pipe'],
    // Ctrl-C for cachectl must not reach it.
    detached: true,
    windowsHide: true,
  });
  const lines = Object.entries({ ...settings, logfile, pidfile: 'mirror.pid', daemonize: 'yes' }).map(
    ([name, value]) => `${name} ${quote(Buffer.from(value))}\n`,
  );
  child.stdin.on('error', () => undefined).end(lines.join(''));
  const [output, [code]] = await Promise.all([text(child.stderr), once(child, 'exit')]);
  if (code !== 0) throw new Failure(EXIT.refused, `${NO_MIRROR}, and none could be started:\n${output.trim()}`);
  context.say(`Started a cache-mirror on this machine, which ends after the dual write. Its log is ${logfile}`);
}

async function accessSettings(
  context: VerbContext,
  facts: DualWriteFactsReply,
  options: VerbOptions,
): Promise<Record<string, string>> {
  if (context.login === null)
    throw new Failure(
      EXIT.refused,
      `${NO_MIRROR}, and cache-admin does not give out the password that one needs; start one, or use --servers and --password in place of --cluster`,
    );
  const { cacert, cert, key, password, servers, tls } = context.login;
  const given = readPassword(valuesOf(options).serverPasswordFile, 'CACHECTL_SERVER_PASSWORD');
  if (facts['server-password'] === 'other' && given === '')
    throw new Failure(
      EXIT.refused,
      `${NO_MIRROR}; to start one, give the password of the data nodes in CACHECTL_SERVER_PASSWORD or --server-password-file`,
    );
  // The mirror must survive the loss of the config server that the user has named.
  const configs = await context.control.read('CONFIG LIST');
  const others = configs.length > 1 ? configs.map(({ address }) => address).filter(Boolean) : [];
  return {
    'config-servers': [...new Set([...servers.map(addressText), ...others])].join(','),
    'config-password': password,
    'tls-config': tls ? 'yes' : 'no',
    'server-username': facts['server-username'],
    'server-password': { none: '', same: password, other: given }[facts['server-password']],
    'tls-servers': facts['tls-servers'],
    ...(cacert && { 'tls-ca-cert-file': resolve(cacert) }),
    ...(cert && { 'tls-client-cert-file': resolve(cert) }),
    ...(key && { 'tls-client-key-file': resolve(key) }),
  };
}
