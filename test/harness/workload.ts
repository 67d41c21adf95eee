/**
 * Workload: the light traffic of a scenario. For each group, each proxy has a writer and three blocked consumers.
 *
 * A writer appends unique values to a list, counts, reads, and adds unique jobs to three queues. The consumers of all
 * proxies share these queues. At the end, each acknowledged value must be there once, and each job must have reached one
 * consumer once.
 */
import { sum } from '../../src/base';
import type { CommandArgument, Reply } from '../../src/resp';
import { type ClusterView, slotOf } from '../../src/slots';
import { Caller } from './caller';
import type { Cluster } from './cluster';
import { audit, type Incident, type Ledger, type Outcome } from './ledger';
import { askOf } from './node';
import { insist, PATIENCE_MS, sleep, within } from './until';

const PAUSE_MS = 20;
/** A job that no consumer has got for so long after the last write is lost. */
const DELIVERY_MS_MAX = 5000;

interface QueueKind {
  readonly add: (key: string, job: string) => CommandArgument[];
  /** The job is the last string in the reply to this command. */
  readonly take: (key: string, consumer: string) => CommandArgument[];
}

const QUEUE_KINDS: Readonly<Record<string, QueueKind>> = {
  BLPOP: { add: (key, job) => ['RPUSH', key, job], take: (key) => ['BLPOP', key, 0] },
  BLMOVE: {
    add: (key, job) => ['RPUSH', key, job],
    take: (key) => ['BLMOVE', key, `${key}:taken`, 'LEFT', 'RIGHT', 0],
  },
  XREADGROUP: {
    add: (key, job) => ['XADD', key, '*', 'job', job],
    take: (key, consumer) => ['XREADGROUP', 'GROUP', 'workers', consumer, 'COUNT', 1, 'BLOCK', 0, 'STREAMS', key, '>'],
  },
};

interface Queue extends QueueKind {
  readonly name: string;
  readonly key: string;
  readonly sent: Map<string, Outcome>;
  readonly delivered: string[];
}

/** The keys of one group. They share a hash tag. */
interface Lane {
  readonly group: number;
  readonly tag: string;
  readonly values: Map<string, Outcome>;
  readonly queues: readonly Queue[];
}

export class Workload {
  private readonly lanes: Lane[] = [];
  private readonly writers: Caller[] = [];
  private readonly consumers: Caller[] = [];
  private readonly writing: Promise<void>[] = [];
  private isWriting = true;
  private nextValue = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly ledger: Ledger,
  ) {}

  async start(): Promise<void> {
    const { cluster, ledger } = this;
    const view = await cluster.view();
    for (const group of cluster.groups) {
      const tag = tagIn(view, group);
      const queues = Object.entries(QUEUE_KINDS).map(([name, kind]): Queue => ({
        ...kind,
        name,
        key: `${tag}${name}`,
        sent: new Map(),
        delivered: [],
      }));
      const lane: Lane = { group, tag, values: new Map(), queues };
      this.lanes.push(lane);
      await askOf(cluster.proxies[0], ['XGROUP', 'CREATE', `${tag}XREADGROUP`, 'workers', 0, 'MKSTREAM'], PATIENCE_MS);
      for (const proxy of cluster.proxies) {
        this.writing.push(this.write(new Caller(cluster, ledger, proxy, group, 'writer'), lane));
        for (const queue of queues) void this.consume(new Caller(cluster, ledger, proxy, group, queue.name), queue);
      }
    }
    await this.untilServed();
  }

  get figures(): string {
    const count = (callers: Caller[]): number => sum(callers, ({ acknowledged }) => acknowledged.length);
    return `${count(this.writers)} commands of writers, ${count(this.consumers)} jobs delivered`;
  }

  /** The hash tag of the keys that were in this group at the start. */
  tagOf(group: number): string {
    return this.lanes[group - 1].tag;
  }

  /** Waits until a new command of every writer and every consumer has succeeded, so none of them hangs. */
  async untilServed(): Promise<void> {
    const fromMs = performance.now();
    for (const { name, group, home, acknowledged } of [...this.writers, ...this.consumers]) {
      const isServed = (): boolean => (acknowledged.at(-1)?.sentMs ?? 0) > fromMs;
      await insist(`the ${name} of group ${group} at ${home.name} is served`, isServed);
    }
  }

  /** The longest time since `fromMs` in which a writer of these groups had no success. Call `untilServed` first. */
  longestGapMs(fromMs: number, groups = this.cluster.groups): number {
    return Math.max(
      ...this.writers.filter(({ group }) => groups.includes(group)).map((each) => each.longestGapMs(fromMs)),
    );
  }

  /** Ends the writers, and enters what was lost or doubled in the ledger. */
  async finish(): Promise<void> {
    const { cluster, ledger } = this;
    await this.untilServed();
    this.isWriting = false;
    await within(Promise.all(this.writing), PATIENCE_MS);
    const areDelivered = (): boolean => this.auditJobs().every((each) => ledger.isAllowed(each));
    await insist('all jobs are delivered', areDelivered, DELIVERY_MS_MAX).catch(() => undefined);
    ledger.incidents.push(...this.auditJobs());
    for (const { group, tag, values } of this.lanes) {
      const stored = (await askOf(cluster.proxies[0], ['LRANGE', `${tag}values`, 0, -1], PATIENCE_MS)) as string[];
      for (const each of audit('writes', values, stored)) ledger.incidents.push({ ...each, group, text: 'RPUSH' });
    }
  }

  close(): void {
    this.isWriting = false;
    for (const caller of [...this.writers, ...this.consumers]) caller.close();
  }

  private auditJobs(): Incident[] {
    return this.lanes.flatMap(({ group, queues }) =>
      queues.flatMap(({ name, sent, delivered }) =>
        audit('jobs', sent, delivered).map((each) => ({ ...each, group, text: name })),
      ),
    );
  }

  private async write(caller: Caller, { tag, values, queues }: Lane): Promise<void> {
    this.writers.push(caller);
    const counter = new Counter(caller, this.ledger, `${tag}count:${caller.home.port}`);
    const steps: ((value: string) => Promise<unknown>)[] = [
      async (value) => values.set(value, await caller.call('RPUSH', `${tag}values`, value)),
      () => counter.increment(),
      ...queues.map(
        ({ add, key, sent }) =>
          async (job: string) =>
            sent.set(job, await caller.call(...add(key, job))),
      ),
      () => counter.read(),
    ];
    for (let step = 0; this.isWriting; step++) {
      await steps[step % steps.length](String(this.nextValue++));
      await sleep(PAUSE_MS);
    }
  }

  private async consume(caller: Caller, { key, take, delivered }: Queue): Promise<void> {
    this.consumers.push(caller);
    while (!caller.isClosed) {
      const { state, reply, atMs } = await caller.call(...take(key, caller.home.name));
      if (state !== 'acknowledged') await sleep(PAUSE_MS);
      else if (reply !== null) delivered.push(lastStringOf(reply));
      else
        this.ledger.incidents.push({
          kind: 'errors',
          text: `nil without a timeout [${caller.name}]`,
          group: caller.group,
          atMs,
        });
    }
  }
}

/** A counter that only one client changes, so that client knows between which values it must be. */
class Counter {
  private least = 0;
  private most = 0;

  constructor(
    private readonly caller: Caller,
    private readonly ledger: Ledger,
    private readonly key: string,
  ) {}

  async increment(): Promise<void> {
    const { state, reply } = await this.caller.call('INCR', this.key);
    if (state !== 'refused') this.most++;
    if (state !== 'acknowledged') return;
    this.least++;
    this.check(Number(reply));
  }

  async read(): Promise<void> {
    const { state, reply } = await this.caller.call('GET', this.key);
    if (state === 'acknowledged') this.check(Number(reply));
  }

  private check(value: number): void {
    if (value < this.least || value > this.most) {
      const kind = value < this.least ? 'lost writes' : 'doubled writes';
      this.ledger.incidents.push({ kind, text: 'INCR', group: this.caller.group, atMs: performance.now() });
    }
    this.least = value;
    this.most = value;
  }
}

function tagIn(view: ClusterView, group: number): string {
  for (let i = 0; ; i++) if (view.ownerOf(slotOf(`{${i}}`))?.id === group) return `{${i}}`;
}

function lastStringOf(reply: Reply): string {
  return Array.isArray(reply) ? lastStringOf(reply.at(-1)!) : String(reply);
}
