/**
 * Workload: the clients. They keep their connections after an error, and connect again after losing them.
 *
 * Each tag has a writer at each proxy, a blocked consumer of its queue, and one of its stream, which leaves all entries
 * pending. Each data node has a direct client. Its acknowledgements are checked when the node sends them, because the
 * network may delay them: only the master acknowledges (F1), and only for the slots of its group (M1).
 *
 * The clients of a whole database use several slots together, and never get UNKNOWNOUTCOME for a lost server (rule `closed`). A split
 * database has one more writer, whose transactions have keys of two tags.
 */
import type { Reply } from '../../../../src/resp';
import { demand } from '../../models/violation';
import type { Host } from '../../virtual-network';
import { anyOf, GROUPS } from '../cluster';
import { valueAt, type Process, type Server } from '../process';
import { runScript, select, type Script, type Words } from '../script';
import { outcomeOf, type Deliveries, type Ledger, type Write } from './ledger';
import { startRepeatingClient } from './repeating-clients';
import type { System } from './system';

const PAUSE_MS_MAX = 500;
/** Clients send more for a while after a fault or a change of the state, because that is when races happen. */
const EAGER_PAUSE_MS_MAX = 60;
const EAGER_MS = 150;
const RECONNECT_MS = 150;
const PATIENCE_MS = 30_000;
const WAIT_MS = 200;
const WAITS_MAX = 6;
const INTEGER_REPLY = ':'.charCodeAt(0);
/** These scripts declare none of the keys that they use. */
const PRODUCE = `redis.call('RPUSH', ARGV[2], ARGV[1]) redis.call('RPUSH', ARGV[3], ARGV[1])
  return redis.call('XADD', ARGV[4], '*', 'job', ARGV[1])`;
const SET = "return redis.call('SET', ARGV[1], 0)";

/** One connection of a writer. */
interface Writer {
  readonly proxy: Process;
  readonly ledger: Ledger;
  /** WAIT concerns all earlier writes of a connection, so it may fail because of an earlier episode. */
  mayHaveLostWrites: boolean;
  isClosing: boolean;
}

export class Workload {
  isWriting = true;
  private eagerUntilMs = 0;
  /** The pipelines of writers that lack replies. */
  private readonly unanswered = new Set<{ readonly sentMs: number; readonly commands: readonly Words[] }>();
  private readonly writers: Writer[] = [];
  private readonly directHost: Host;

  constructor(private readonly system: System) {
    this.directHost = system.cluster.network.newHost(1);
  }

  start(): void {
    const { cluster, ledgers, takeovers } = this.system;
    const { network, outside, proxies } = cluster;
    for (const [i, ledger] of ledgers.entries()) {
      for (const [k, proxy] of proxies.entries()) {
        const deliveries = (i + k) % 2 === 0 ? ledger.queue : ledger.stream;
        this.keep(outside, proxy, () => this.write(proxy, ledger), ledger);
        this.keep(outside, proxy, () => this.consume(proxy, ledger, deliveries), null);
      }
    }
    if (cluster.view.databases.modeOf(0) === 'split')
      this.keep(outside, proxies[0], () => this.writeSplit(proxies[0]), null);
    for (const server of cluster.servers) this.addServer(server);
    startRepeatingClient(this.system);
    network.onWrite = ({ host, peer }, bytes) => {
      if (peer.host !== this.directHost || bytes[0] !== INTEGER_REPLY) return;
      const server = cluster.servers.find((each) => each.host === host);
      const isMaster = server !== undefined && takeovers.masters.get(server.group)!.node === server.node;
      demand(
        isMaster || (server !== undefined && this.wasHandedOver(server, bytes)),
        'F1',
        () => `${server?.name} acknowledges a write, but is not the master`,
      );
    };
  }

  /** After a planned switch, a cluster client gets the replies that were held back, if the successor has those writes. */
  private wasHandedOver({ group, node }: Server, reply: Uint8Array): boolean {
    const { cluster, ledgers, takeovers } = this.system;
    if (!cluster.layout.hasClusterClients || node.controlPlane!.writeFreeze.last?.epoch !== node.controlPlane!.epoch)
      return false;
    const count = valueAt(takeovers.masters.get(group)!.node, 0, `{${ledgers[group - 1].tag}}direct`);
    return Number(count) >= Number(Buffer.from(reply).toString('latin1', 1));
  }

  addServer(server: Server): void {
    this.keep(this.directHost, server, () => this.writeDirectly(server), null);
  }

  /** Must be called before the excuses of an episode are cleared. */
  endEpisode(): void {
    for (const each of this.writers) each.mayHaveLostWrites = this.mayHaveLostWrites(each);
  }

  /** Clients use the keepalive of TCP, so they notice a machine that has lost its power. */
  dropDeadConnections(): void {
    for (const host of [this.system.cluster.outside, this.directHost])
      for (const each of host.connections) if (!each.peer.host.machine.isUp) each.reset();
  }

  hurry(): void {
    this.eagerUntilMs = this.system.cluster.time.nowMs + EAGER_MS;
  }

  /** Names a command that was sent before this time and has no reply; null if there is none. */
  waitingSince(timeMs: number): string | null {
    const oldest = [...this.unanswered].find(({ sentMs }) => sentMs < timeMs);
    return oldest === undefined ? null : `${oldest.commands.join(' ')} gets no reply`;
  }

  /**
   * A proxy knows the groups that a client has written to, but not its keys. So after a move it assumes that the groups
   * include the target. After the return from an external server, the mirror may have put the writes into any group.
   */
  private mayHaveLostWrites({ ledger, mayHaveLostWrites, proxy }: Writer): boolean {
    const { availability, cluster, ledgers } = this.system;
    const haveKeysMoved = ['move', 'changes of sides done'].some((name) => cluster.probes.counts.has(name));
    const written = haveKeysMoved ? ledgers : [ledger];
    return mayHaveLostWrites || written.some(({ tag }) => availability.excuses(proxy, tag));
  }

  /** @param ledger that of a writer, who does not wait for ever */
  private keep(host: Host, target: Process, begin: () => Script, ledger: Ledger | null): void {
    const { availability, cluster, honesty } = this.system;
    const ended = (reason: string | null): void => {
      const writer = this.writers.filter((each) => each.proxy === target && each.ledger === ledger).at(-1);
      if (ledger !== null && writer?.isClosing !== true) {
        availability.checkReply(target, ledger.tag, reason, 0);
        honesty.note(target, ledger.tag, reason, 0);
      }
      if (cluster.all.includes(target)) cluster.time.after(RECONNECT_MS, () => this.keep(host, target, begin, ledger));
    };
    runScript(host, target.port, begin(), { ended, ...(ledger !== null && { patienceMs: PATIENCE_MS }) });
  }

  private *write(proxy: Process, ledger: Ledger): Script {
    const { random, time } = this.system.cluster;
    const connection: Writer = { proxy, ledger, mayHaveLostWrites: false, isClosing: false };
    this.writers.push(connection);
    yield* select(ledger.database);
    while (!connection.isClosing) {
      yield* this.pause();
      const chance = random.below(10);
      if (chance < 3) {
        yield* this.produce(proxy, ledger, ledger.begin(connection, time.nowMs, true));
        continue;
      }
      const writes = Array.from({ length: 1 + random.below(2) }, () => ledger.begin(connection, time.nowMs));
      yield* this.append(proxy, ledger, writes);
      // The pause lets a lost connection end the script before it counts another command as sent.
      yield 0;
      if (writes[0].outcome !== 'acknowledged') continue;
      if (chance < 5) yield* this.read(proxy, ledger, writes[0]);
      else if (chance < 7) yield* this.confirm(connection, writes[0]);
    }
  }

  *pause(): Script {
    const { random, time } = this.system.cluster;
    const untilMs = time.nowMs + random.below(PAUSE_MS_MAX);
    do yield random.below(EAGER_PAUSE_MS_MAX);
    while (!this.isWriting || (time.nowMs < untilMs && time.nowMs > this.eagerUntilMs));
  }

  private *writeSplit(proxy: Process): Script {
    const { cluster, ledgers } = this.system;
    const tagged = ledgers.filter(({ isWhole }) => !isWhole);
    const connection = {};
    for (;;) {
      yield* this.pause();
      const pair = [anyOf(cluster.random, tagged), anyOf(cluster.random, tagged)];
      const writes = pair.map((ledger) => ledger.begin(connection, cluster.time.nowMs));
      const pushes = pair.map(({ list }, i) => ['RPUSH', list, writes[i].id]);
      const reply = (yield* this.exchange(proxy, pair, [['MULTI'], ...pushes, ['EXEC']])).at(-1)!;
      for (const [i, write] of writes.entries()) this.answered(pair[i], write, Array.isArray(reply) ? reply[i] : reply);
      if (cluster.ownerOf(pair[0].tag) !== cluster.ownerOf(pair[1].tag)) cluster.probes.saw('transactions split');
    }
  }

  private *append(proxy: Process, ledger: Ledger, writes: readonly Write[]): Script {
    const { count, counter, list } = ledger;
    count.most++;
    const replies = yield* this.exchange(
      proxy,
      [ledger],
      [...writes.map(({ id }) => ['RPUSH', list, id]), ['INCR', counter]],
    );
    for (const [i, write] of writes.entries()) this.answered(ledger, write, replies[i]);
    const outcome = outcomeOf(replies.at(-1)!);
    if (outcome === 'acknowledged') count.least++;
    if (outcome === 'refused') count.most--;
  }

  private *produce(proxy: Process, ledger: Ledger, job: Write): Script {
    const { isWhole, list, queue, stream } = ledger;
    const script = [['EVAL', PRODUCE, 0, job.id, list, queue.key, stream.key]];
    const transaction = [
      ['MULTI'],
      ['RPUSH', list, job.id],
      ['RPUSH', queue.key, job.id],
      ['XADD', stream.key, '*', 'job', job.id],
      ['EXEC'],
    ];
    const replies = yield* this.exchange(proxy, [ledger], isWhole && job.id % 2 === 0 ? script : transaction);
    this.answered(ledger, job, replies.at(-1)!);
  }

  private *read(proxy: Process, ledger: Ledger, write: Write): Script {
    const [index] = yield* this.exchange(proxy, [ledger], [['LPOS', ledger.list, write.id]]);
    demand(
      index !== null || write.loss !== null,
      'M3',
      () => `${proxy.name} does not find ${write.id} in ${ledger.list}`,
    );
  }

  /** A careful client repeats WAIT until a replica has its write. */
  private *confirm(writer: Writer, write: Write): Script {
    const { availability, cluster } = this.system;
    const { ledger, proxy } = writer;
    if (cluster.view.dualWrite !== null || cluster.membersOf(cluster.ownerOf(ledger.tag), 'replica').length === 0)
      return;
    for (let left = WAITS_MAX; left > 0 && write.confirmations === 0; left--) {
      const [count] = yield [['WAIT', 1, WAIT_MS]];
      cluster.trace(`client of ${proxy.name}: WAIT for ${ledger.list},${write.id}: ${String(count)}`);
      if (typeof count !== 'number') {
        if (!this.mayHaveLostWrites(writer)) availability.checkReply(proxy, ledger.tag, String(count), 0);
        writer.isClosing = outcomeOf(count) === 'unknown';
        return;
      }
      write.confirmations = count;
      write.checkLoss();
      cluster.probes.saw(count > 0 ? 'WAIT confirmed' : 'WAIT repeated');
      if (count === 0) yield WAIT_MS;
    }
  }

  private *consume(proxy: Process, ledger: Ledger, deliveries: Deliveries): Script {
    const { availability, cluster } = this.system;
    const { key } = deliveries;
    const read = ['XREADGROUP', 'GROUP', 'workers', 'worker', 'COUNT', 1, 'BLOCK', 0, 'STREAMS', key, '>'];
    const pop = ledger.isWhole ? ['BRPOP', 'whole:urgent', key, 0] : ['BLPOP', key, 0];
    yield* select(ledger.database);
    for (;;) {
      const [reply] = yield [deliveries === ledger.queue ? pop : read];
      checkClosed(ledger, reply);
      cluster.trace(`client of ${proxy.name}: consumes ${key}: ${String(reply)}`);
      if (!(reply instanceof Error)) {
        demand(reply !== null, 'job', () => `a read of ${key} without a timeout ends without a job`);
        deliveries.add(ledger.writes[Number((reply as string[]).flat(4).at(-1))]);
        cluster.probes.saw('jobs');
      } else if (reply.message.startsWith('NOGROUP') && ledger.isWiped) {
        yield RECONNECT_MS;
        yield [['XGROUP', 'CREATE', key, 'workers', 0, 'MKSTREAM']];
      } else {
        if (outcomeOf(reply) === 'unknown') deliveries.unknownReads++;
        availability.checkReply(proxy, ledger.tag, reply.message, 0);
        yield RECONNECT_MS;
      }
    }
  }

  private *writeDirectly(server: Server): Script {
    const { cluster, ledgers } = this.system;
    const { group, name, port } = server;
    const keyOf = (owner: number): string => `{${ledgers[owner - 1].tag}}direct`;
    while (server.port === port) {
      yield cluster.random.below(cluster.view.group(group)!.state === 'serving' ? PAUSE_MS_MAX : EAGER_PAUSE_MS_MAX);
      if (server.node.isReplica || !this.isWriting) continue;
      yield [['INCR', keyOf(group)]];
      if (cluster.random.below(8) > 0) continue;
      const foreign = keyOf((group % GROUPS.length) + 1);
      const hasScript = ledgers.some(({ isWhole }) => isWhole);
      const replies = yield [['SET', foreign, 0], ...(hasScript ? [['EVAL', SET, 1, keyOf(group), foreign]] : [])];
      demand(!replies.includes('OK'), 'M1', () => `${name} acknowledges a write to a slot of another group`);
    }
  }

  /** Sends commands that need the groups of all these ledgers, and checks their errors and their delay. */
  *exchange(
    proxy: Process,
    ledgers: readonly Ledger[],
    commands: readonly Words[],
  ): Generator<readonly Words[], Reply[], Reply[]> {
    const { availability, cluster, honesty } = this.system;
    const pipeline = { sentMs: cluster.time.nowMs, commands };
    this.unanswered.add(pipeline);
    const replies = yield commands;
    this.unanswered.delete(pipeline);
    const waitedMs = cluster.time.nowMs - pipeline.sentMs;
    if (cluster.print !== null)
      cluster.trace(
        `client of ${proxy.name}: ${commands.join(' ')}: ${replies.join(' ')} (${Math.round(waitedMs)} ms)`,
      );
    const error = replies.flat().find((reply) => reply instanceof Error);
    checkClosed(ledgers[0], error ?? null);
    if (ledgers.length === 1) honesty.note(proxy, ledgers[0].tag, error?.message ?? null, waitedMs);
    // The limits on a delay are those of one group.
    if (ledgers.length === 1 || !ledgers.some(({ tag }) => availability.excuses(proxy, tag)))
      availability.checkReply(proxy, ledgers[0].tag, error?.message ?? null, ledgers.length === 1 ? waitedMs : 0);
    return replies;
  }

  answered(ledger: Ledger, write: Write, reply: Reply): void {
    const { configs, probes, time } = this.system.cluster;
    if (write.loss !== null) this.system.noteResent(ledger);
    write.outcome = outcomeOf(reply);
    probes.saw(`writes ${write.outcome}`);
    if (write.outcome !== 'acknowledged') return;
    write.acknowledgedMs = time.nowMs;
    write.checkLoss();
    if (configs.every(({ machine }) => !machine.isUp)) probes.saw('writes without config servers');
  }
}

function checkClosed({ isWhole }: Ledger, reply: Reply): void {
  const isUnknown = reply instanceof Error && /^UNKNOWNOUTCOME (?!Done here)/.test(reply.message);
  demand(!isWhole || !isUnknown, 'closed', () => `a client of a whole database gets ${String(reply)}`);
}
