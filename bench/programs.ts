/**
 * The servers that are compared, and how each is started.
 *
 * Our server and the peer get the same load and the same arguments: no persistence unless the bench measures
 * it, one listener, a temporary directory of the bench, so that no existing file is loaded or overwritten, and
 * defaults otherwise. Neither side is tuned. If you tune the peer, do it here and say so beside the table.
 */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { BenchError, type Program, run, scratchDirectory, ServerProcess } from './processes';
import type { Options } from './table';

const BUILD_FIRST = 'build first: npm run build';

/** Arguments of a data server, for ours and for Redis. */
const SERVER_ARGS = (port: number): string[] => [
  '--port',
  String(port),
  '--dir',
  scratchDirectory(),
  '--save',
  '',
  '--appendonly',
  'no',
];

/**
 * Arguments of cache-proxy with a static view: one group with one server owns all slots, and there is no
 * control plane.
 */
const PROXY_ARGS = (port: number, backendPort: number): string[] => [
  '--port',
  String(port),
  '--config-servers',
  '',
  '--group',
  `1 127.0.0.1:${backendPort}`,
];

export const CACHE_SERVER: Program = {
  name: 'cache-server',
  command: process.execPath,
  script: resolve('dist/bin/cache-server.js'),
  serve: SERVER_ARGS,
  versionFlag: '--version',
  remedy: BUILD_FIRST,
};

export const REDIS_SERVER: Program = {
  name: 'redis-server',
  command: 'redis-server',
  serve: SERVER_ARGS,
  versionFlag: '--version',
  remedy: 'install Redis (Debian package redis-server)',
};

/** Any of our daemons, with a directory of its own, because a node stores its identity there. */
export function daemon(name: string, portSetting: string, ...args: string[]): Program {
  return {
    ...CACHE_SERVER,
    name,
    script: resolve(`dist/bin/${name}.js`),
    serve: (port) => [portSetting, String(port), '--dir', mkdtempSync(join(scratchDirectory(), `${name}-`)), ...args],
  };
}

/** Returns a program with more settings. If a setting is given twice, the last one applies. */
export function withSettings(program: Program, ...settings: string[]): Program {
  return { ...program, serve: (port) => [...program.serve(port), ...settings] };
}

/** Makes a self-signed certificate. Returns its file, and the settings of a server that presents it. */
export async function newCertificate(): Promise<{ cert: string; settings: string[] }> {
  const [cert, key] = ['tls.crt', 'tls.key'].map((name) => join(scratchDirectory(), name));
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench'.split(' ');
  await run('openssl', [...request, '-keyout', key, '-out', cert], 'install it (Debian package openssl)');
  const settings = ['--tls-cert-file', cert, '--tls-key-file', key, '--tls-auth-clients', 'no'];
  return { cert, settings };
}

/** Returns a data server that keeps its files in `directory`. */
export function inDirectory(program: Program, directory: string, ...settings: string[]): Program {
  return withSettings(program, '--dir', directory, ...settings);
}

/** Returns our daemon with the native transport and with Node's. For a calibration both are copies of the peer. */
export function bothTransports(ours: Program, peer: Program, { calibrate }: Options): Program[] {
  return ['native', 'node'].map((transport) =>
    calibrate ? again(peer) : { ...withSettings(ours, '--transport', transport), name: `${ours.name} (${transport})` },
  );
}

/** Our proxy in front of the server at `backendPort`. */
export function cacheProxy(backendPort: number, ...more: number[]): Program {
  return {
    name: 'cache-proxy',
    command: process.execPath,
    script: resolve('dist/bin/cache-proxy.js'),
    serve: (port) => [
      ...PROXY_ARGS(port, backendPort),
      ...more.flatMap((at, i) => ['--group', `${i + 2} 127.0.0.1:${at}`]),
    ],
    versionFlag: '--version',
    remedy: BUILD_FIRST,
  };
}

/** twemproxy in front of these servers: one pool, default timeouts and limits. */
export function twemproxy(...backendPorts: number[]): Program {
  return {
    name: 'twemproxy',
    command: 'nutcracker',
    serve(port) {
      const file = join(scratchDirectory(), `nutcracker-${port}.yml`);
      writeFileSync(
        file,
        [
          'bench:',
          `  listen: 127.0.0.1:${port}`,
          '  hash: fnv1a_64',
          '  distribution: ketama',
          '  redis: true',
          '  servers:',
          ...backendPorts.map((at) => `   - 127.0.0.1:${at}:1`),
          '',
        ].join('\n'),
      );
      // Its statistics have a port of their own, 22222 by default. With the next port up, two processes can run
      // side by side.
      return ['--conf-file', file, '--stats-addr', '127.0.0.1', '--stats-port', String(port + 1)];
    },
    versionFlag: '--version',
    remedy: 'install twemproxy (Debian package nutcracker)',
  };
}

/** The two sides of a comparison. `null`: this side could not be started. */
export interface Contenders {
  readonly ours: ServerProcess | null;
  readonly peer: ServerProcess | null;
}

/** Returns a second copy of the peer, to take our place. All ratios should then be 1; any difference is noise. */
export function again(peer: Program): Program {
  return { ...peer, name: `${peer.name} again` };
}

/**
 * Starts both sides. If one cannot be started, the bench prints a line and continues. @throws BenchError if
 * neither can be started
 */
export async function startContenders(ours: Program, peer: Program): Promise<Contenders> {
  const contenders = { ours: await startIfPossible(ours), peer: await startIfPossible(peer) };
  if (contenders.ours === null && contenders.peer === null) throw new BenchError('nothing to measure');
  return contenders;
}

export async function stopContenders(contenders: Contenders): Promise<void> {
  await contenders.ours?.stop();
  await contenders.peer?.stop();
}

/**
 * Starts all programs, runs `work` and stops them. `work` gets null for a program that cannot be started.
 * @throws BenchError if none can be started
 */
export async function withServers<T>(
  programs: readonly Program[],
  work: (servers: readonly (ServerProcess | null)[]) => Promise<T>,
): Promise<T> {
  const servers: (ServerProcess | null)[] = [];
  try {
    for (const program of programs) servers.push(await startIfPossible(program));
    if (servers.every((server) => server === null)) throw new BenchError('nothing to measure');
    return await work(servers);
  } finally {
    for (const server of servers) await server?.stop();
  }
}

/** Starts a server. If that fails, prints the reason and returns null. */
export async function startIfPossible(program: Program): Promise<ServerProcess | null> {
  try {
    return await ServerProcess.start(program);
  } catch (error) {
    if (!(error instanceof BenchError)) throw error;
    console.error(error.message);
    return null;
  }
}

/** The same for a bench that needs each of the programs. */
export function withAll<T>(programs: readonly Program[], work: (servers: ServerProcess[]) => Promise<T>): Promise<T> {
  return withServers(programs, (servers) => {
    if (servers.includes(null)) throw new BenchError('a server has not started');
    return work(servers as ServerProcess[]);
  });
}
