/**
 * Stage: where the scenarios of the drill `limits` play. It is a managed cluster whose daemons have one `memory-limit`, or
 * for comparison a redis-server with the same `maxmemory`. The limit is judged by the peak resident size.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { Worker } from 'node:worker_threads';
import { GIB, MIB, silentLog } from '../../../src/base';
import type { Client } from '../../../src/net';
import { bindAutoMemory, serverSettings } from '../../../src/nodes/server';
import { encodeCommand, REPLY, ReplyParser, replyTypes, type CommandArgument, type Reply } from '../../../src/resp';
import { Cluster } from '../../harness/cluster';
import { Folder } from '../../harness/folder';
import { infoOf, type Node } from '../../harness/node';
import { quantile, type Report } from '../../harness/report';
import { sleep, until } from '../../harness/until';

export type Words = readonly CommandArgument[];

export interface StageOptions {
  readonly isPeer: boolean;
  readonly limitBytes: number;
  readonly seconds: number;
  readonly seed: number;
}

export interface Scenario {
  readonly does: string;
  /** The number of members of each group; one group of one by default. */
  readonly groups?: readonly number[];
  readonly clusterClients?: boolean;
  play(stage: Stage): Promise<void>;
}

/** Bytes that do not compress. */
export const NOISE = randomBytes(40 * MIB);

/** It has a thread of its own, so that the heavy client of this process does not delay it. */
const BYSTANDER = `
  const { parentPort, workerData } = require('node:worker_threads');
  const socket = require('node:net').connect({ port: workerData, host: '127.0.0.1', noDelay: true });
  const result = { timesMs: [], errors: [] };
  let sentMs = null;
  const ask = () => { sentMs = performance.now(); socket.write('*2\\r\\n$3\\r\\nGET\\r\\n$9\\r\\nbystander\\r\\n'); };
  // A long wait counts for each request that was due meanwhile.
  const note = () => { for (let ms = performance.now() - sentMs; ms > 0; ms -= 2) result.timesMs.push(ms); sentMs = null; };
  socket.on('data', (reply) => { note(); if (reply[0] === 45) result.errors.push(String(reply)); setTimeout(ask, 2); });
  socket.on('connect', ask).on('error', () => {}).on('close', () => result.errors.push('the bystander was closed'));
  socket.once('data', () => parentPort.postMessage((result.timesMs.length = 0)));
  parentPort.on('message', () => { if (sentMs !== null) note(); parentPort.postMessage(result); });`;

export class Stage {
  readonly values: Record<string, number> = {};
  readonly failures: string[] = [];
  readonly cluster: Cluster;
  readonly dataBytes: number;
  /** The sizes of the scenarios are those for a limit of 1 GiB, times this. */
  readonly scale: number;
  master!: Node;
  /** Where clients connect. */
  front!: Node;
  client!: Client;
  private readonly folder = new Folder();
  private readonly serverFlags: string[];
  private readonly loners: Node[] = [];

  constructor(
    programs: string,
    readonly options: StageOptions,
    private readonly scenario: Scenario,
  ) {
    const limit = ['--memory-limit', String(options.limitBytes)];
    this.dataBytes = dataBytesIn(options.limitBytes);
    this.scale = this.dataBytes / dataBytesIn(GIB);
    const size = options.isPeer ? ['--maxmemory', String(this.dataBytes)] : [...limit, '--maxmemory', 'auto'];
    this.serverFlags = [...size, '--save', '', '--repl-diskless-sync-delay', '0', '--enable-debug-command', 'yes'];
    const mode = scenario.clusterClients === true ? ['--cluster-clients', 'yes'] : [];
    const groups = scenario.groups ?? [1];
    this.cluster = new Cluster(programs, this.folder.path, {
      configs: 1,
      groups,
      proxies: 1,
      configFlags: mode,
      serverFlags: [...this.serverFlags, ...mode],
      proxyFlags: limit,
    });
  }

  async run(): Promise<Report> {
    const { cluster, failures, folder, options, values } = this;
    try {
      this.master = options.isPeer ? await this.startLoner() : (await cluster.start()).servers[0];
      this.front = options.isPeer ? this.master : cluster.proxies[0];
      this.client = await this.front.connect();
      await this.scenario.play(this);
      for (const node of [...this.loners, ...(options.isPeer ? [] : cluster.servers)])
        this.notePeak('serverMiB', node.process);
      if (!options.isPeer) this.notePeak('proxyMiB', this.front.process);
    } catch (error) {
      failures.push((error as Error).stack!);
    }
    await cluster.stop();
    const hasFailed = failures.length > 0 && !options.isPeer;
    if (!hasFailed) folder.dispose();
    values['errors'] = failures.length;
    const figures = Object.entries(values).map(([name, value]) => `${name} ${Math.ceil(value * 10) / 10}`);
    return {
      figures: figures.join(', '),
      values,
      failures: hasFailed ? [...new Set(failures), `see ${folder.path}`] : [],
    };
  }

  notePeak(name: string, { peakBytes }: { peakBytes: number }): void {
    this.values[name] = Math.max(this.values[name] ?? 0, Math.ceil(peakBytes / MIB));
    this.expect(this.options.isPeer || peakBytes <= this.options.limitBytes, `${name} is over the limit`);
  }

  expect(holds: boolean, failure: string): void {
    if (!holds) this.failures.push(failure);
  }

  /** Starts a data node outside of the cluster. */
  async startLoner(...flags: string[]): Promise<Node> {
    const node = this.cluster.newNode(
      'server',
      `alone-${this.loners.length}`,
      [...this.serverFlags, ...flags],
      this.options.isPeer,
    );
    this.loners.push(node);
    await node.start();
    return node;
  }

  async untilInfo(node: Node, field: string, value: string): Promise<void> {
    await until(`${node.name} has ${field} ${value}`, async () => (await infoOf(node))?.[field] === value, 600_000);
  }

  /** Sends a pipeline. Each error is a failure, unless it is `allowed`. */
  async send(
    commands: readonly Words[],
    client = this.client,
    allowed: RegExp | null = null,
  ): Promise<(Reply | Error)[]> {
    const replies = await client.pipeline(commands);
    for (const reply of replies)
      if (reply instanceof Error) this.expect(allowed?.test(reply.message) === true, reply.message);
    return replies;
  }

  /** Writes so many bytes in values of one size, as fast as they are taken. */
  async fill(
    totalBytes: number,
    valueBytes: number,
    commandsOf: (i: number, value: Buffer) => Words[],
    client = this.client,
  ): Promise<void> {
    const count = Math.ceil(totalBytes / valueBytes);
    const step = Math.ceil(MIB / valueBytes);
    for (let first = 0; first < count; first += step)
      await this.send(
        times(Math.min(step, count - first), (i) => commandsOf(first + i, NOISE.subarray(i, i + valueBytes))).flat(),
        client,
      );
  }

  /** Writes a whole pipeline on a new connection, waits, and only then reads. Resolves with the number of good replies. */
  async readLate(commands: readonly Words[], waitMs: number, node = this.front): Promise<number> {
    const socket = connect(node.port, '127.0.0.1').on('error', () => undefined);
    const closed = new Promise((resolve) => socket.on('close', resolve));
    await new Promise((resolve) => socket.write(Buffer.concat(commands.map((words) => encodeCommand(words))), resolve));
    await sleep(waitMs);
    const parser = new ReplyParser();
    let left = commands.length;
    let good = 0;
    socket.on('data', (bytes: Buffer) => {
      for (parser.feed(bytes, 0, bytes.length); parser.next() === REPLY; left--)
        good += Number(parser.kind !== replyTypes.ERROR);
      if (left === 0) socket.destroy();
    });
    await closed;
    return good;
  }

  /** So many clients do that at once, and each must get all its replies. */
  async allReadLate(clients: number, commands: readonly Words[], waitMs: number, node = this.front): Promise<void> {
    for (const good of await Promise.all(times(clients, () => this.readLate(commands, waitMs, node))))
      this.expect(good === commands.length, `a client got ${good} of ${commands.length} replies`);
  }

  /** Measures the GET of another client during some work. */
  async beside(work: () => Promise<unknown>): Promise<void> {
    const worker = new Worker(BYSTANDER, { eval: true, workerData: this.front.port });
    try {
      await once(worker, 'message');
      await work();
      worker.postMessage(null);
      const [{ errors, timesMs }] = (await once(worker, 'message')) as [{ errors: string[]; timesMs: number[] }];
      this.failures.push(...errors);
      this.values['p99Ms'] = quantile(timesMs, 0.99);
    } finally {
      await worker.terminate();
    }
  }

  /** Repeats a step for the time of `--seconds`. */
  async repeat(step: () => Promise<unknown>): Promise<void> {
    for (const endMs = performance.now() + this.options.seconds * 1000; performance.now() < endMs;) await step();
  }
}

export function times<Item>(length: number, make: (i: number) => Item): Item[] {
  return Array.from({ length }, (_, i) => make(i));
}

function dataBytesIn(limitBytes: number): number {
  const settings = serverSettings();
  settings.assign({ maxmemory: 'auto', 'memory-limit': limitBytes });
  bindAutoMemory(settings, silentLog);
  return settings.values.maxmemory;
}
