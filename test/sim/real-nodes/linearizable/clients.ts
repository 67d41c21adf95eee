/**
 * Clients: they record their calls in the histories. Each has one call under way at a time, and a way to the data: a proxy,
 * the direct name, or the protocol of Redis Cluster. No partition ever cuts a client off.
 *
 * A client that has waited for its patience closes its connection, and goes on elsewhere. The network is watched for the
 * values of writes, because only a write that was delayed on its way to a data node, where nobody could call it back, may run late.
 */
import type { Reply } from '../../../../src/resp';
import type { VirtualConnection } from '../../virtual-network';
import { anyOf, type Cluster } from '../cluster';
import { HOST } from '../process';
import { runScript, type Script } from '../script';
import { followUpOf, ROLES, type Call, type History, type JobExcuse, type Role } from './history';

export type Way = 'proxy' | 'direct name' | 'cluster';

const RECONNECT_MS = 50;
const SENTINEL_PATIENCE_MS = 500;
const PATIENCES_MS = [100, 300, 1000, 1000, 1500, 2500, 10_000];
/** A proxy needs some time to see that a connection is stuck, and bytes on a slow link arrive even after that. */
const CALL_BACK_MS_MAX = 250;
/** Clients send more for a while around a fault, because that is when races happen. */
const EAGER_PAUSE_MS_MAX = 20;
const EAGER_MS = 150;
const POPPED = /queue\r\n\$\d+\r\nvalue-(\d+)/g;
/** A pop that was given up is put back within this time, as long as its master and its proxy are well. */
const PUT_BACK_MS_MAX = 4000;

interface Client {
  readonly name: string;
  readonly history: History;
  readonly way: Way;
  readonly role: Role;
  readonly patienceMs: number;
  readonly pauseMsMax: number;
  readonly calls: Call[];
  /** Where it was connected last, and where MOVED has sent it. */
  port: number | null;
  movedTo: number | null;
}

export class Clients {
  isStopped = false;
  /** When something else than a replica was first struck. From then on, a job may be lost with its master or its proxy. */
  disturbedMs = Infinity;
  private readonly all: Client[] = [];
  private eagerUntilMs = 0;
  /** By the value of a write, when it was last sent to a data node, and when one last read it. */
  private readonly sentMs = new Map<number, number>();
  private readonly readMs = new Map<number, number>();
  /** The jobs that were written to the connection of a client. */
  private readonly sentJobs = new Set<number>();
  private readonly sentByProxy = new Set<number>();

  /** @param hasReadingProxy whether only readers use the first proxy */
  constructor(
    private readonly cluster: Cluster,
    private readonly hasReadingProxy: boolean,
  ) {
    cluster.network.onWrite = (connection, bytes) => {
      this.note(this.sentMs, connection, bytes);
      if (connection.peer.host !== cluster.outside) return;
      for (const [, id] of Buffer.from(bytes).toString('latin1').matchAll(POPPED)) this.sentJobs.add(Number(id));
    };
    cluster.network.onRead = ({ peer }, bytes) => this.note(this.readMs, peer, bytes);
  }

  /** A call that began before this time and has not ended. */
  waitingSince(timeMs: number): Call | undefined {
    const last = this.all.flatMap(({ calls }) => calls.at(-1) ?? []);
    return last.find(({ calledMs, endedMs }) => calledMs < timeMs && endedMs === Infinity);
  }

  add(history: History, way: Way, role: Role, pauseMsMax: number): void {
    const name = `${role} ${this.all.length} (${way})`;
    const patienceMs = anyOf(this.cluster.random, PATIENCES_MS);
    this.all.push({ name, history, way, role, patienceMs, pauseMsMax, calls: [], port: null, movedTo: null });
    this.connect(this.all.at(-1)!);
  }

  /** Subscribes to the channel of a history at the port of the moment, and again whenever it is closed. */
  listen(history: History, portOf: () => number): void {
    const { outside, probes, time } = this.cluster;
    let text = '';
    const received = (bytes: Uint8Array, start: number, end: number): void => {
      const lines = (text + Buffer.from(bytes.subarray(start, end)).toString('latin1')).split('\r\n');
      text = lines.pop()!;
      for (const line of lines.filter((each) => each.startsWith('value-'))) {
        history.heard.add(Number(line.slice('value-'.length)));
        probes.saw('orders heard');
      }
    };
    const closed = (): void => void time.after(RECONNECT_MS, () => this.isStopped || this.listen(history, portOf));
    outside.connect({ host: HOST, port: portOf() }, { received, closed }, (connection) =>
      connection.write(Buffer.from(`SUBSCRIBE ${history.channel}\r\n`)),
    );
  }

  hurry(): void {
    this.eagerUntilMs = this.cluster.time.nowMs + EAGER_MS;
  }

  /**
   * Whether the older write left before its sender could know that the client had gone, and was read after the newer one
   * began. A proxy must call it back soon after it knows.
   */
  wasDelayed(older: Call, newer: Call): boolean {
    const knownMs = older.endedMs + this.cluster.layout.latencyMs + 1;
    const readMs = this.readMs.get(older.id)!;
    const couldBeStopped = this.sentByProxy.has(older.id) && readMs > knownMs + CALL_BACK_MS_MAX;
    const isExcused = this.sentMs.get(older.id)! <= knownMs && readMs >= newer.calledMs && !couldBeStopped;
    if (isExcused) this.cluster.probes.saw('late writes excused');
    else
      this.cluster.trace(
        `${older.id} was sent at ${this.sentMs.get(older.id)}, and read at ${this.readMs.get(older.id)}`,
      );
    return isExcused;
  }

  /** A job may be lost only if its reply has left, or in a fault of another process than a replica. */
  readonly unexplainedJobs: JobExcuse = (missing, pops) => {
    const disturbed = pops.filter(({ endedMs }) => endedMs + PUT_BACK_MS_MAX > this.disturbedMs);
    const unsent = missing.filter(({ id }) => !this.sentJobs.has(id));
    return missing.length > pops.length ? missing.slice(pops.length) : unsent.slice(disturbed.length);
  };

  private note(times: Map<number, number>, { host, peer }: VirtualConnection, bytes: Uint8Array): void {
    const { outside, proxies, servers, time } = this.cluster;
    if (host !== outside && !proxies.some((proxy) => proxy.host === host)) return;
    if (!servers.some((server) => server.host === peer.host)) return;
    for (const [, id] of Buffer.from(bytes)
      .toString('latin1')
      .matchAll(/value-(\d+)/g)) {
      times.set(Number(id), time.nowMs);
      if (host !== outside) this.sentByProxy.add(Number(id));
    }
  }

  private connect(client: Client): void {
    const { outside, proxies, random, servers, time } = this.cluster;
    if (this.isStopped) return;
    const again = (): void => void time.after(random.below(RECONNECT_MS), () => this.connect(client));
    const work = (port: number): void => {
      client.port = port;
      client.movedTo = null;
      runScript(outside, port, this.work(client), { ended: again, patienceMs: client.patienceMs });
    };
    // One in four stays, as behind a balancer that has not noticed anything.
    const elsewhere = (all: readonly { port: number }[]): number =>
      anyOf(random, random.below(4) === 0 ? all : all.filter(({ port }) => port !== client.port)).port;
    if (client.way === 'proxy')
      return work(this.hasReadingProxy && client.role !== 'reader' ? proxies[1].port : elsewhere(proxies));
    if (client.way === 'cluster') return work(client.movedTo ?? elsewhere(servers));
    let answer: Reply = null;
    function* ask(): Script {
      [answer] = yield [['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster-direct']];
    }
    const ended = (): void => (Array.isArray(answer) ? work(Number(answer[1])) : again());
    runScript(outside, elsewhere(proxies), ask(), { ended, patienceMs: SENTINEL_PATIENCE_MS });
  }

  private *work(client: Client): Script {
    const { cluster } = this;
    const { probes, proxies, random, time } = cluster;
    const { calls, history, name, port, role } = client;
    const isAtProxy = proxies.some((proxy) => proxy.port === port);
    for (;;) {
      const followUp = followUpOf(calls.at(-1), calls.at(-2));
      const untilMs = time.nowMs + (followUp === null ? random.below(client.pauseMsMax) : 0);
      do yield random.below(EAGER_PAUSE_MS_MAX);
      while (time.nowMs < untilMs && (time.nowMs > this.eagerUntilMs || client.pauseMsMax > 1000));
      if (this.isStopped) return;
      const call = history.begin(followUp ?? anyOf(random, ROLES[role]), name, time.nowMs);
      calls.push(call);
      const replies = yield call.commands;
      history.end(call, replies.at(-1)!, time.nowMs);
      if (cluster.print !== null) cluster.trace(`{${history.tag}} at ${port}: ${String(call)}: ${replies.join(' ')}`);
      probes.saw(`${call.isRead ? 'reads' : 'writes'} ${call.outcome}`);
      if (call.isAcknowledged) probes.saw(`replies ${isAtProxy ? 'of proxies' : `by ${client.way}`}`);
      if (call.kind === 'pop' && call.seen !== null) probes.saw('jobs');
      const error = replies.find((reply) => reply instanceof Error);
      if (error === undefined) continue;
      if (error.message.startsWith('MOVED')) client.movedTo = Number(error.message.split(':').at(-1));
      // Some clients keep their connection after an error.
      if (client.movedTo !== null || random.below(2) === 0) return;
      yield RECONNECT_MS;
    }
  }
}
