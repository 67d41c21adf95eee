/**
 * The drill `soak`: clients come and go for many minutes, at a cache-server and through a cache-proxy in front of it.
 * Half of them use TLS. They leave in all ways, also with unread replies, half-sent commands and unfinished handshakes.
 * The daemons must not keep a descriptor, and their memory must not grow after the first third of the time, in which
 * heaps and pools reach their size.
 */
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls';
import { encodeCommand } from '../../src/resp';
import { freePort } from '../harness/ports';
import { Authority, pemOf } from '../net/authority';
import { Folder } from '../harness/folder';
import { quantile, type Report } from '../harness/report';
import { ServerProcess, type Settings } from './server-process';

const CLIENTS = 8;
const PAUSE_MS = 40;
const SAMPLES_PER_MINUTE = 4;
const GROWTH_MIB_MAX = 8;
/**
 * By itself, V8 collects the old generation of these daemons only every seven minutes or so, and 20 MiB of garbage would
 * look like growth. So a signal that the daemons do not use makes them collect before each sample.
 */
const NODE = [process.execPath, '--expose-gc', '--import', `data:text/javascript,process.on('SIGURG', () => gc())`];
const LARGE = Buffer.alloc(300_000, 'v');
const SET_LARGE = encodeCommand(['SET', 'large', LARGE]);

/** `tcp` is the same as `socket`, or the socket below its TLS. */
type Visit = (socket: Socket, tcp: Socket) => Promise<unknown>;

const VISITS: readonly Visit[] = [
  (socket) => ask(socket, 'PING\r\n', '+PONG\r\n').then(() => socket.end()),
  (socket, tcp) => ask(socket, 'PING\r\n', '+PONG\r\n').then(() => tcp.resetAndDestroy()),
  (socket) => ask(socket, 'QUIT\r\n', '+OK\r\n'),
  (socket) => ask(socket, 'SET a 1\r\n'.repeat(100), '+OK\r\n'.repeat(100)).then(() => socket.destroy()),
  (socket) => ask(socket, SET_LARGE, '+OK\r\n').then(() => socket.end()),
  (socket) => ask(socket, '*x\r\n', '-ERR Protocol error: invalid multibulk length\r\n'),
  (socket) => abandon(socket, 'GET large\r\n'.repeat(20)),
  (socket) => abandon(socket, SET_LARGE.subarray(0, 100_000)),
  (socket) => abandon(socket, 'BLPOP never 0\r\n'),
  (socket) => abandon(socket, 'SUBSCRIBE news\r\n'),
  (socket) => abandon(socket, ''),
];

/** Bytes that a client sends to the TLS port instead of a handshake. The last are the start of a ClientHello. */
const FALSE_HANDSHAKES = ['', 'PING\r\n', Buffer.from('16030102000100', 'hex')];
/** One visit in so many fails its handshake. A prime, so that it replaces every kind of visit in turn. */
const FALSE_HANDSHAKE_PERIOD = 13;

interface Daemon {
  readonly name: string;
  readonly process: ServerProcess;
  readonly tlsPort: number;
  readonly samples: Sample[];
}

export async function drillSoak(binDirectory: string, transport: string, minutes: number): Promise<Report> {
  const folder = new Folder();
  const authority = new Authority(folder.at(), 'authority');
  const pair = authority.issue('node');
  const secureContext = createSecureContext(pemOf(pair));
  const files = { 'tls-cert-file': pair.cert, 'tls-key-file': pair.key, 'tls-ca-cert-file': authority.cert };
  const start = async (name: string, settings: Settings): Promise<Daemon> => {
    const tlsPort = freePort();
    const all = { dir: folder.at(), transport, 'tls-port': String(tlsPort), ...files, ...settings };
    const target = { name, command: [...NODE, `${binDirectory}/cache-${name}.js`], isOurs: true };
    const process = await ServerProcess.start(target, all);
    return { name, process, tlsPort, samples: [] };
  };
  const server = await start('server', { save: '' });
  const daemons = [server, await start('proxy', { 'config-servers': '', group: `1 127.0.0.1:${server.process.port}` })];
  let visits = 0;
  const visitUntil = async (endMs: number): Promise<void> => {
    while (performance.now() < endMs) {
      const number = visits++;
      const { process, tlsPort } = daemons[number % 2];
      const act = VISITS[number % VISITS.length];
      if (number % FALSE_HANDSHAKE_PERIOD === 0)
        await visit(tlsPort, (socket) => abandon(socket, FALSE_HANDSHAKES[number % FALSE_HANDSHAKES.length]));
      else if (number % 4 < 2) await visit(process.port, act);
      else await visit(tlsPort, act, secureContext);
      await sleep(PAUSE_MS);
    }
  };
  try {
    for (let i = 0; i < minutes * SAMPLES_PER_MINUTE; i++) {
      const endMs = performance.now() + 60_000 / SAMPLES_PER_MINUTE - 1000;
      await Promise.all(Array.from({ length: CLIENTS }, () => visitUntil(endMs)));
      for (const { process } of daemons) process.child.kill('SIGURG');
      await sleep(1000);
      for (const { process, samples } of daemons) samples.push(sampleOf(process.pid));
    }
  } finally {
    await Promise.all(daemons.map(({ process }) => process.kill()));
    folder.dispose();
  }
  const results = daemons.map(({ name, samples }) => judge(name, samples));
  return {
    figures: [`${visits} connections in ${minutes} minutes`, ...results.map(({ figures }) => figures)].join('; '),
    values: Object.assign({ visits }, ...results.map(({ values }) => values)),
    failures: results.flatMap(({ failures }) => failures),
  };
}

async function visit(port: number, act: Visit, secureContext?: SecureContext): Promise<void> {
  const tcp = connect(port, '127.0.0.1');
  await once(tcp, 'connect');
  tcp.on('error', () => undefined);
  let socket = tcp;
  if (secureContext !== undefined) {
    socket = connectTls({ socket: tcp, secureContext, rejectUnauthorized: false });
    await once(socket, 'secureConnect');
    socket.on('error', () => undefined);
  }
  const closed = new Promise((resolve) => socket.once('close', resolve));
  await act(socket, tcp);
  await closed;
}

function ask(socket: Socket, request: string | Uint8Array, expected: string): Promise<void> {
  return new Promise((resolve, reject) => {
    let reply = '';
    socket.on('data', (bytes) => (reply += bytes.toString('latin1')) === expected && resolve());
    socket.once('close', () => reject(new Error(`the reply is ${JSON.stringify(reply)}`)));
    socket.setTimeout(30_000, () => socket.destroy());
    socket.write(request);
  });
}

async function abandon(socket: Socket, request: string | Uint8Array): Promise<void> {
  socket.write(request);
  await sleep(10);
  socket.destroy();
}

interface Sample {
  readonly descriptors: number;
  readonly residentMiB: number;
}

function sampleOf(pid: number): Sample {
  const residentKiB = Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))![1]);
  return { descriptors: readdirSync(`/proc/${pid}/fd`).length, residentMiB: Math.round(residentKiB / 1024) };
}

/** Compares the medians of the second and the last third. */
function judge(name: string, samples: readonly Sample[]): Report {
  const third = Math.ceil(samples.length / 3);
  const medians = (field: keyof Sample): number[] =>
    [samples.slice(third, 2 * third), samples.slice(-third)].map((part) =>
      quantile(
        part.map((sample) => sample[field]),
        0.5,
      ),
    );
  const [descriptors, resident] = [medians('descriptors'), medians('residentMiB')];
  const figures = `${name}: ${descriptors.join(' → ')} descriptors, ${resident.join(' → ')} MiB`;
  const hasGrown = descriptors[1] > descriptors[0] || resident[1] > resident[0] + GROWTH_MIB_MAX;
  const values = { [`${name}: descriptors`]: descriptors, [`${name}: MiB`]: resident };
  return { figures, values, failures: hasGrown ? [`growth of the ${figures}`] : [] };
}
