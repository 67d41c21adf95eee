/**
 * The two ways for applications to survive the loss of a machine, as `slotcache url` prints them.
 */
import { Resolver } from 'node:dns/promises';
import { isIP } from 'node:net';
import { systemFile } from '../../base';
import { addressText } from '../../net';
import { shellWord } from '../../parts/documents';
import type { TcpAddress } from './login';

const LOOKUP_MS_MAX = 1000;
/** Without an answer, a server keeps its address for the longest time that HAProxy knows. */
const RESOLVERS = `resolvers system
  parse-resolv-conf
  hold valid 2s
${['nx', 'other', 'refused', 'timeout'].map((failure) => `  hold ${failure} 24d`).join('\n')}

`;

/** The JSON has the names of the options of ioredis. */
export function forSentinel(url: URL, sentinels: readonly TcpAddress[], name: string) {
  const [username, password] = [url.username, url.password].map(decodeURIComponent);
  const user = ['', 'default'].includes(username) ? null : { username, sentinelUsername: username };
  const login = password === '' ? {} : { ...user, password, sentinelPassword: password };
  const text = [
    `CACHE_SENTINELS=${sentinels.map(addressText).join()}`,
    `CACHE_MASTER_NAME=${name}`,
    ...(user === null ? [] : [`CACHE_USER=${shellWord(username)}`]),
    ...(password === '' ? [] : [`CACHE_PASSWORD=${shellWord(password)}`]),
    ...(url.protocol === 'rediss:' ? ['CACHE_TLS=yes'] : []),
  ].join('\n');
  return { value: { sentinels, name, ...login }, text };
}

/** HAProxy asks DNS without the search list of the system. Returns the host itself if DNS does not know it under a longer name. */
export async function fullNameOf(host: string, resolvConf = systemFile('/etc/resolv.conf')): Promise<string> {
  if (isIP(host) !== 0) return host;
  const servers = Array.from(resolvConf.matchAll(/^nameserver\s+(\S+)/gm), ([, address]) => address);
  const domains = [...resolvConf.matchAll(/^(?:search|domain)\s+(.*)/gm)].at(-1)?.[1].trim().split(/\s+/) ?? [];
  if (servers.length === 0 || domains.length === 0) return host;
  const resolver = new Resolver({ timeout: LOOKUP_MS_MAX, tries: 1 });
  resolver.setServers(servers);
  const names = [...(host.includes('.') ? [host] : []), ...domains.map((domain) => `${host}.${domain}`)];
  const answers = await Promise.allSettled(names.map((name) => resolver.resolve4(name)));
  return names.find((_, i) => answers[i].status === 'fulfilled') ?? host;
}

/**
 * The file has no password, so it outlasts a change of the secret. TLS passes through; only the checks end it.
 * @param near the hosts that get all connections while one of them serves, and their port for that
 */
export function forHaproxy(url: URL, hosts: readonly string[], near?: { hosts: readonly string[]; port: number }) {
  const tls = url.protocol === 'rediss:' ? ' check-ssl verify none' : '';
  const names = hosts.filter((host) => isIP(host) === 0);
  const lineOf = (host: string, name: string, isSpare: boolean, option = ''): string => {
    const isNear = near?.hosts.includes(host) === true;
    const rank = isNear ? ' on-marked-up shutdown-backup-sessions' : isSpare || near ? ' backup' : '';
    return `  server ${name} ${addressText({ host, port: isNear ? near.port : Number(url.port) })}${option}${rank}`;
  };
  const servers = [
    ...hosts.map((host) =>
      lineOf(host, host, false, names.includes(host) ? ' resolvers system resolve-prefer ipv4' : ''),
    ),
    ...(names.length > 0 ? ['  # These keep the address of the start, for names that only /etc/hosts has.'] : []),
    ...names.map((host) => lineOf(host, `${host}-at-start`, true)),
  ];
  const text = `# For HAProxy 2.6 or later, on each machine that runs an application. Print it again when machines come or go.
global
  fd-hard-limit 50000

${names.length > 0 ? RESOLVERS : ''}listen slotcache
  bind 127.0.0.1:6379
  mode tcp
  balance leastconn
  retries 3
  option redispatch 1
  option tcpka
  option allbackups
  timeout connect 1s
  timeout check 1s
  # Subscribers and blocked clients may be silent for any time. This is the longest timeout that HAProxy has.
  timeout client 24d
  timeout server 24d
  option tcp-check
  tcp-check send "PROXY READY\\r\\n"
  tcp-check expect min-recv 3 string +OK
  default-server check inter 1s fastinter 500ms fall 2 rise 2 on-marked-down shutdown-sessions init-addr libc,none${tls}
${servers.join('\n')}`;
  return { value: { configuration: `${text}\n` }, text };
}
