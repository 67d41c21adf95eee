/**
 * Supervisor: the first process of `cache-proxy --workers N`. It owns the ports, hands connections to the workers in
 * turn, replaces workers that die, and passes their questions on. It handles no commands.
 *
 * At SIGUSR2 it starts new workers from the files that are installed now. The old ones retire only when all new ones
 * listen, so no connection is refused, and a version that cannot start changes nothing.
 */
import cluster, { type Worker } from 'node:cluster';
import { randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import type { Log } from '../../../base';
import type { Address } from '../../../net';
import { STALL_MS, type WorkerQuestion } from '../../../nodes/proxy';
import { nodeFlags } from '../node-flags';
import { WORKER_NUMBER, WORKER_PROXY_ID, type WorkerMessage } from './worker';

const RESTART_AFTER_MS = 500;
const AWAKE_EVERY_MS = 250;
/** How long a worker may take to answer a question, or to stop. */
const WORKER_MS_MAX = 2000;

interface Child {
  readonly worker: Worker;
  readonly number: number;
  state: 'forked' | 'joined' | 'serving' | 'retired';
}

export class Supervisor extends EventEmitter {
  addresses: readonly Address[] = [];
  private children: Child[] = [];
  private readonly lasting = new Map<string, WorkerQuestion>();
  private readonly awaited = new Map<number, (answers: unknown[]) => void>();
  private readonly proxyId = randomUUID();
  private nextId = 0;
  private isEnding = false;
  /** Changes of the set of workers run one after the other. */
  private changes = Promise.resolve();

  constructor(
    private count: number,
    private readonly log: Log,
    directory: string,
    private readonly stdin: string,
    /** How long a worker may drain its clients after SIGTERM. */
    private readonly drainMs: number,
  ) {
    super();
    cluster.setupPrimary({
      cwd: directory,
      execArgv: [...nodeFlags(), ...process.execArgv],
      // Settings from standard input go on through a pipe, because a variable of the environment holds only 128 KiB.
      stdio: [stdin === '' ? 'inherit' : 'pipe', 'inherit', 'inherit', 'ipc'],
    });
  }

  async start(): Promise<void> {
    process.on('SIGUSR2', () => this.change(() => this.replace(this.serving, this.count)));
    process.on('SIGQUIT', () => this.children.forEach((child) => send(child, { kind: 'drain' })));
    this.reportStalls();
    if (!(await this.replace([], this.count))) throw new Error('a worker has ended during its start');
  }

  async stop(): Promise<void> {
    this.isEnding = true;
    await Promise.all(this.children.map((child) => end(child, this.drainMs)));
  }

  /** After a stall, the timer fires before connections are accepted. So the workers hear of it before they get those. */
  private reportStalls(): void {
    let awakeMs = performance.now();
    setInterval(() => {
      const nowMs = performance.now();
      if (nowMs - awakeMs >= STALL_MS) for (const child of this.serving) send(child, { kind: 'stalled' });
      awakeMs = nowMs;
    }, AWAKE_EVERY_MS).unref();
  }

  private get serving(): Child[] {
    return this.children.filter(({ state }) => state === 'serving');
  }

  private change(step: () => Promise<unknown>): void {
    this.changes = this.changes.then(async () => void (this.isEnding || (await step())));
  }

  private resize(): void {
    this.change(async () => {
      const { count, serving } = this;
      if (count !== serving.length && !(await this.replace(serving.slice(count), count - serving.length)))
        this.resizeLater();
    });
  }

  private resizeLater(): void {
    setTimeout(() => this.resize(), RESTART_AFTER_MS);
  }

  /** Returns whether all new workers have started. */
  private async replace(former: readonly Child[], count: number): Promise<boolean> {
    const started = await Promise.all(Array.from({ length: count }, () => this.fork()));
    const isDone = !started.includes(null);
    for (const child of isDone ? former : started.filter((each) => each !== null)) {
      child.state = 'retired';
      send(child, { kind: 'retire' });
    }
    if (isDone) this.log('notice', `Workers: ${this.serving.map(({ number }) => number).join(' ')}`);
    else this.log('warning', 'New workers could not start');
    return isDone;
  }

  private fork(): Promise<Child | null> {
    let number = 1;
    while (this.children.some((other) => other.number === number)) number++;
    const child: Child = {
      worker: cluster.fork({ [WORKER_NUMBER]: number, [WORKER_PROXY_ID]: this.proxyId }),
      number,
      state: 'forked',
    };
    this.children.push(child);
    // It may end before it has read everything.
    child.worker.process.stdin?.on('error', () => undefined).end(this.stdin);
    return new Promise((settle) => {
      child.worker.on('error', (error) => this.log('warning', `Worker ${number}: ${error.message}`));
      child.worker.on('message', (message: WorkerMessage) => {
        this.received(child, message);
        if (message.kind === 'ready') settle(child);
      });
      child.worker.process.once('close', () => {
        this.ended(child);
        settle(null);
      });
    });
  }

  private ended(child: Child): void {
    this.children = this.children.filter((other) => other !== child);
    if (this.isEnding) {
      if (this.children.length === 0) this.emit('shutdown');
    } else if (child.state === 'serving') {
      this.log('warning', `Worker ${child.number} has ended, and is replaced`);
      this.resizeLater();
    }
  }

  private received(child: Child, message: WorkerMessage): void {
    if (message.kind === 'question') void this.relay(child, message.id, message.question);
    if (message.kind === 'answers') this.awaited.get(message.id)?.(message.answers);
    if (message.kind === 'ready') {
      child.state = 'serving';
      this.addresses = message.addresses;
    }
    if (message.kind === 'drain' && child.state === 'serving') this.isEnding = true;
    if (message.kind === 'resize' && child.state !== 'joined') {
      this.count = message.count;
      this.resize();
    }
    if (message.kind === 'join') {
      for (const question of this.lasting.values()) send(child, { kind: 'question', id: null, question });
      child.state = 'joined';
      send(child, message);
    }
  }

  private async relay(from: Child, id: number | null, question: WorkerQuestion): Promise<void> {
    const others = this.children.filter((child) => child !== from && child.state !== 'forked');
    if (question.isLasting) {
      this.lasting.delete(JSON.stringify(question));
      this.lasting.set(JSON.stringify(question), question);
    }
    if (id === null) return others.forEach((child) => send(child, { kind: 'question', id, question }));
    const answers = await Promise.all(others.map((child) => this.ask(child, question)));
    send(from, { kind: 'answers', id, answers: answers.flat() });
  }

  private async ask(child: Child, question: WorkerQuestion): Promise<unknown[]> {
    const id = this.nextId++;
    const timer = setTimeout(() => this.awaited.get(id)?.([]), WORKER_MS_MAX);
    send(child, { kind: 'question', id, question });
    const answers = await new Promise<unknown[]>((settle) => this.awaited.set(id, settle));
    clearTimeout(timer);
    this.awaited.delete(id);
    return answers;
  }
}

/** An error means that the worker is ending. */
function send({ worker }: Child, message: WorkerMessage): void {
  worker.send(message, () => undefined);
}

async function end({ worker }: Child, drainMs: number): Promise<void> {
  worker.process.kill('SIGTERM');
  setTimeout(() => worker.process.kill('SIGKILL'), drainMs + WORKER_MS_MAX).unref();
  await once(worker.process, 'close');
}
