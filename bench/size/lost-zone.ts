/**
 * What do many groups cost the config servers, above all when a third of the members is down?
 *
 * The config servers are real. The members are imitated within this process, because 768 servers would not fit on a small
 * machine. They answer as a Redis does, with the INFO of a real one.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { COMMAND, CommandParser, defaultProtocolLimits } from '../../src/resp';
import { startAll, upTo, type Cluster } from '../../test/harness/cluster';
import { askOf } from '../../test/harness/node';
import { freePort } from '../../test/harness/ports';
import { insist, sleep } from '../../test/harness/until';
import { gauged, newCluster } from '../managed-groups';
import { RUN_MS_MAX, ServerProcess } from '../processes';
import { CACHE_SERVER, REDIS_SERVER } from '../programs';
import { circumstances, row, type Options, type Report } from '../table';

const HOST = '127.0.0.1';
const SETTLE_MS = 10_000;
const SAMPLE_MS = 15_000;
const OFFSET = 1000;

export async function benchZone(options: Options): Promise<Report> {
  const count = options.quick ? 64 : 256;
  const redis = await ServerProcess.start(REDIS_SERVER);
  const info = String(await askOf(redis, ['INFO']));
  await redis.kill();
  const cluster = newCluster({ configs: 3, groups: [], proxies: 0 });
  const groups = upTo(count).map((): Member[] => []);
  try {
    await startAll(cluster.configs);
    await cluster.untilLed();
    for (const [i, group] of groups.entries()) await addGroup(cluster, i + 1, group, info);
    await cluster.ask('SLOTS', 'SPREAD', ...upTo(count));
    const healthy = await leaderPercent(cluster);
    const seconds = await loseZone(cluster, groups);
    console.error('The zone is lost, and all groups have a master.');
    return {
      name: 'zone',
      title: `${count} groups that lose a zone`,
      method: [
        'Three config servers watch three imitated stock servers in each group, without leases or proxies. Then one member of each group refuses connections, a third of the masters among them. The config servers all stay.',
        ...(await circumstances([CACHE_SERVER], options)),
      ],
      columns: ['case', 'result', 'must', 'aim', ''],
      rows: [
        row('CPU of the leader while all are up, % of a core', healthy, null),
        row('until all groups have a master again, s', seconds, null),
        row('CPU of the leader afterwards, % of a core', await leaderPercent(cluster), { must: 40, aim: 10 }),
      ],
    };
  } finally {
    for (const member of groups.flat()) member.stop();
    await cluster.stop();
  }
}

async function addGroup(cluster: Cluster, id: number, group: Member[], info: string): Promise<void> {
  await insist('a group is made', () => cluster.ask('GROUP', 'CREATE', id));
  for (const _ of upTo(3)) {
    const member = new Member(group, info);
    await member.start();
    await insist('a member is added', () => cluster.ask('GROUP', 'ADD', id, HOST, member.port));
  }
}

async function loseZone(cluster: Cluster, groups: readonly Member[][]): Promise<number> {
  const lost = groups.map((group, i) => group[i % 3]);
  const startMs = performance.now();
  for (const member of lost) member.stop();
  const areServed = async (): Promise<boolean> =>
    (await cluster.view()).groups.every(({ master, state }, i) => state === 'serving' && master!.port !== lost[i].port);
  await insist('all groups have a master', areServed, RUN_MS_MAX);
  return (performance.now() - startMs) / 1000;
}

async function leaderPercent(cluster: Cluster): Promise<number> {
  const leader = gauged(await cluster.leader());
  await sleep(SETTLE_MS);
  const microsBefore = leader.cpuMicros();
  await sleep(SAMPLE_MS);
  return (leader.cpuMicros() - microsBefore) / SAMPLE_MS / 10;
}

function newId(): string {
  return randomBytes(20).toString('hex');
}

/** A Redis whose data do not change. */
class Member {
  readonly port = freePort();
  private master: Member | null;
  private streams: string[];
  private stoppedMs = Infinity;
  private readonly around: string[];
  private readonly sockets = new Set<Socket>();
  private readonly server = createServer({ noDelay: true }, (socket) => this.serve(socket));

  constructor(
    private readonly group: Member[],
    info: string,
  ) {
    this.master = group[0] ?? null;
    this.streams = this.master?.streams ?? [newId()];
    this.around = info.replace(/run_id:\w+/, `run_id:${newId()}`).split(/role:master.*?(?=\r\nrepl_backlog_active)/s);
    group.push(this);
  }

  async start(): Promise<void> {
    await once(this.server.listen(this.port, HOST), 'listening');
  }

  stop(): void {
    this.stoppedMs = performance.now();
    this.server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  private serve(socket: Socket): void {
    const parser = new CommandParser(defaultProtocolLimits());
    this.sockets.add(socket);
    socket.on('error', () => undefined);
    socket.on('data', (bytes: Buffer) => {
      parser.feed(bytes, 0, bytes.length);
      while (parser.next() === COMMAND) {
        const { argc, buffer, ends, starts } = parser;
        socket.write(
          this.replyTo(upTo(argc).map((n) => String.fromCharCode(...buffer.subarray(starts[n - 1], ends[n - 1])))),
        );
      }
    });
  }

  private replyTo([name, first, second]: string[]): string {
    if (name === 'PING') return '+PONG\r\n';
    if (name === 'CONFIG' && first === 'GET') return '*2\r\n$4\r\nsave\r\n$4\r\n60 1\r\n';
    if (name === 'REPLICAOF') this.follow(this.group.find(({ port }) => port === Number(second)) ?? null);
    if (name !== 'INFO') return '+OK\r\n';
    const text = this.around.join([...this.roleLines(), ...this.streamLines()].join('\r\n'));
    return `$${text.length}\r\n${text}\r\n`;
  }

  private follow(master: Member | null): void {
    if (master !== this.master) this.streams = master?.streams ?? [newId(), this.streams[0]];
    this.master = master;
  }

  private roleLines(): string[] {
    const { master } = this;
    if (master === null) {
      const replicas = this.group.filter((each) => each.master === this && each.server.listening);
      const lines = replicas.map(
        ({ port }, i) => `slave${i}:ip=${HOST},port=${port},state=online,offset=${OFFSET},lag=0`,
      );
      return ['role:master', `connected_slaves:${replicas.length}`, ...lines];
    }
    const downSeconds = Math.floor((performance.now() - master.stoppedMs) / 1000);
    const link = downSeconds < 0 ? 'up' : `down\r\nmaster_link_down_since_seconds:${downSeconds}`;
    const place = [`master_host:${HOST}`, `master_port:${master.port}`, `master_link_status:${link}`];
    return ['role:slave', ...place, `slave_repl_offset:${OFFSET}`, 'slave_priority:100', 'connected_slaves:0'];
  }

  private streamLines(): string[] {
    const [stream, former = '0'.repeat(40)] = this.streams;
    const offsets = [`master_repl_offset:${OFFSET}`, `second_repl_offset:${this.streams.length > 1 ? OFFSET + 1 : -1}`];
    return [`master_replid:${stream}`, `master_replid2:${former}`, ...offsets];
  }
}
