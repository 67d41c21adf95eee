/**
 * The two ways for applications to survive the loss of a machine, as `cachectl url` prints them.
 */
import { addressText } from '../../net';
import type { TcpAddress } from './login';

/** The JSON has the names of the options of ioredis. */
export function forSentinel(url: URL, sentinels: readonly TcpAddress[], name: string) {
  const { password } = url;
  const login = password === '' ? {} : { password, sentinelPassword: password };
  const text = [
    `CACHE_SENTINELS=${sentinels.map(addressText).join()}`,
    `CACHE_MASTER_NAME=${name}`,
    ...(password === '' ? [] : [`CACHE_PASSWORD=${password}`]),
  ].join('\n');
  return { value: { sentinels, name, ...login }, text };
}

/** The file has no password, so it outlasts a change of the secret. TLS passes through; only the checks end it. */
export function forHaproxy(url: URL, proxies: readonly TcpAddress[]) {
  const tls = url.protocol === 'rediss:' ? ' check-ssl verify none' : '';
  const text = `# For HAProxy 2.6 or later, on each machine that runs an application. Print it again when machines come or go.
global
  fd-hard-limit 50000

listen slotcache
  bind 127.0.0.1:6379
  mode tcp
  balance leastconn
  retries 3
  option redispatch 1
  option tcpka
  timeout connect 1s
  timeout check 1s
  # Subscribers and blocked clients may be silent for any time. This is the longest timeout that HAProxy has.
  timeout client 24d
  timeout server 24d
  option tcp-check
  tcp-check send "PROXY READY\\r\\n"
  tcp-check expect min-recv 3 string +OK
  default-server check inter 1s fastinter 500ms fall 2 rise 2 on-marked-down shutdown-sessions init-addr libc,none${tls}
${proxies.map((proxy) => `  server ${proxy.host} ${addressText(proxy)}`).join('\n')}`;
  return { value: { configuration: `${text}\n` }, text };
}
