/**
 * The engine `haproxy`, for version 2.6 and later. Backends change through its runtime API, because a reload would leave
 * the open connections in an old process.
 */
import { spawnSync } from 'node:child_process';
import { CacheError } from '../../../base';
import { addressText } from '../../../net';
import type { Backend } from '../protocol';
import { ask, SOCKET_NAME, type BalancerNode, type Engine } from './engine';

const VERSION_MS_MAX = 10_000;
/** A bit of `srv_check_state`. */
const CHECK_ENABLED = 4;
/** The answers to commands that have worked. */
const SUCCESS = /^(New server registered\.|Server deleted\.|)$/;

/** A line of `show servers state`, by the names of its columns. */
type Server = Readonly<Record<string, string>>;

export const haproxy: Engine = {
  fileName: 'haproxy.cfg',

  // 24 days is the longest timeout that HAProxy has. Without `fd-hard-limit` it sizes its tables by `ulimit -n`.
  configuration: ({ address: host, spec }, backends) => `# Written by cache-agent. Changes are overwritten.
global
  log stdout format iso daemon notice
  stats socket unix@${SOCKET_NAME} mode 600 level admin
  fd-hard-limit 65536
  noreuseport

defaults
  timeout connect 1s
  timeout client 24d
  timeout server 24d

frontend clients
  bind ${addressText({ host, port: spec.port })}
  option clitcpka
  option contstats
  default_backend proxies

frontend metrics
  mode http
  bind ${addressText({ host, port: spec.metricsPort })}
  timeout client 5s
  monitor-uri /ready
  monitor fail if { nbsrv(proxies) eq 0 }
  http-request use-service prometheus-exporter if { path /metrics }
  http-request return status 404

backend proxies
  log global
  balance leastconn
  retries 3
  option redispatch 1
  option srvtcpka
  option httpchk GET /ready
  http-check disable-on-404
  timeout check 1s
${backends.map((backend) => `  server ${backend.name} ${serverOptions(backend)}\n`).join('')}`,

  command({ haproxy: program }, file) {
    if (program === null) throw new CacheError('BAD_SETTING', 'this host has no haproxy: install it, or use builtin');
    return [program, '-db', '-f', file];
  },

  async apply(node, backends) {
    const commands = commandsFor(await serversOf(node), backends);
    for (const command of commands) {
      const answer = await ask(node, command);
      if (!SUCCESS.test(answer)) throw new CacheError('REPLY', `HAProxy refused '${command}': ${answer}`);
    }
    return commands;
  },
};

/** Returns why this program cannot run the configuration, or null. If it does not tell, it is tried. */
export function whyUnusable(program: string): string | null {
  const { status, stdout } = spawnSync(program, ['-vv'], { encoding: 'utf8', timeout: VERSION_MS_MAX });
  const [, major, minor] = (status === 0 && /^HA-?Proxy version (\d+)\.(\d+)/m.exec(stdout)) || [];
  if (major === undefined) return null;
  if (100 * Number(major) + Number(minor) < 206) return `it is version ${major}.${minor}, and 2.6 or later is needed`;
  return stdout.includes('prometheus-exporter') ? null : 'it was built without the Prometheus exporter (USE_PROMEX=1)';
}

/** These options are repeated for each server, because `add server` ignores `default-server`. */
function serverOptions(backend: Backend): string {
  const check = `check port ${backend.checkPort} inter 500ms fall 2 rise 2 on-marked-down shutdown-sessions`;
  return `${addressText(backend)} ${check}`;
}

async function serversOf(node: BalancerNode): Promise<Server[]> {
  const answer = await ask(node, 'show servers state proxies');
  const [version, header = '', ...lines] = answer.split('\n');
  if (version !== '1') throw new CacheError('REPLY', `HAProxy did not list its servers: ${answer}`);
  const columns = header.split(' ').slice(1);
  return lines.map((line) => Object.fromEntries(line.split(' ').map((value, i) => [columns[i], value])));
}

/** New servers come first, so that the clients of a removed one find them. */
function commandsFor(servers: readonly Server[], backends: readonly Backend[]): string[] {
  const unwanted = servers.filter((server) => !backends.some(({ name }) => name === server.srv_name));
  return [
    ...backends.flatMap((backend) => {
      const server = servers.find(({ srv_name }) => srv_name === backend.name);
      if (server === undefined) return addition(backend);
      return isAt(server, backend) ? repair(server) : [...removal(server), ...addition(backend)];
    }),
    ...unwanted.flatMap(removal),
  ];
}

function isAt(server: Server, { host, port, checkPort }: Backend): boolean {
  return server.srv_addr === host && Number(server.srv_port) === port && Number(server.srv_check_port) === checkPort;
}

/** A new server is in maintenance and unchecked. */
function addition(backend: Backend): string[] {
  const name = `proxies/${backend.name}`;
  return [`add server ${name} ${serverOptions(backend)}`, `enable health ${name}`, `set server ${name} state ready`];
}

function repair(server: Server): string[] {
  const name = `proxies/${server.srv_name}`;
  return [
    (Number(server.srv_check_state) & CHECK_ENABLED) === 0 && `enable health ${name}`,
    server.srv_uweight !== '1' && `set server ${name} weight 1`,
    server.srv_admin_state !== '0' && `set server ${name} state ready`,
  ].filter((command) => command !== false);
}

function removal(server: Server): string[] {
  const name = `proxies/${server.srv_name}`;
  return [`set server ${name} state maint`, `shutdown sessions server ${name}`, `del server ${name}`];
}
