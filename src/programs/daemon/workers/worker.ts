/**
 * A worker's side of the channel to its supervisor.
 */
import cluster from 'node:cluster';
import { hostname } from 'node:os';
import type { Address } from '../../../net';
import type { ProxyNode, WorkerChannel, WorkerQuestion } from '../../../nodes/proxy';

/** The environment variable with the number of a worker. */
export const WORKER_NUMBER = 'SLOTCACHE_WORKER';
/**
 * A supervisor of 0.5.0 or older passes its standard input in this variable, and not through a pipe. A proxy of 0.6.0 still
 * has such a supervisor if only its workers were replaced, and a new worker must not start without its settings.
 */
const WORKER_STDIN = 'SLOTCACHE_WORKER_STDIN';
/** The variable with the id that all workers share. A supervisor of an older version does not set it. */
export const WORKER_PROXY_ID = 'SLOTCACHE_WORKER_PROXY_ID';

/** The supervisor outlives upgrades, so the form of these messages must stay. */
export type WorkerMessage =
  /** A question without an id needs no answer. */
  | { readonly kind: 'question'; readonly id: number | null; readonly question: WorkerQuestion }
  | { readonly kind: 'answers'; readonly id: number; readonly answers: unknown[] }
  /** The supervisor sends this back after it has repeated all questions that have a lasting effect. */
  | { readonly kind: 'join' }
  | { readonly kind: 'ready'; readonly addresses: readonly Address[] }
  | { readonly kind: 'resize'; readonly count: number }
  /** The supervisor has not run for a while, so the next connections may have waited in the backlog. */
  | { readonly kind: 'stalled' }
  /** Other workers take the new clients. */
  | { readonly kind: 'retire' }
  /** The whole proxy ends. A worker sends this back when its clients are gone. */
  | { readonly kind: 'drain' };

export class WorkerLink implements WorkerChannel {
  readonly stdin = process.env[WORKER_STDIN];
  readonly proxyId = process.env[WORKER_PROXY_ID] ?? `${hostname()}/${process.ppid}`;
  /** Answers the question `metrics`. */
  metrics: (() => Promise<unknown>) | null = null;
  /** This is called when other workers take the new connections. */
  onRetire: (() => void) | null = null;
  private readonly awaited = new Map<number, (answers: unknown[]) => void>();
  private nextId = 0;

  constructor(readonly number: number) {}

  askOthers(question: WorkerQuestion, done?: (answers: unknown[]) => void): void {
    const id = this.nextId++;
    if (done !== undefined) this.awaited.set(id, done);
    send({ kind: 'question', id: done === undefined ? null : id, question });
  }

  /** Resolves when the node has the changes that clients have made before its start. */
  join(node: ProxyNode): Promise<void> {
    node.on('shutdown', () => node.drain.isLeaving && send({ kind: 'drain' }));
    node.settings.onChange('workers', (count) => send({ kind: 'resize', count }));
    send({ kind: 'join' });
    return new Promise((settle) => {
      process.on('message', (message: WorkerMessage) =>
        message.kind === 'join' ? settle() : void this.received(node, message),
      );
    });
  }

  /** Tells the supervisor that all ports are open. */
  ready(addresses: readonly Address[]): void {
    send({ kind: 'ready', addresses });
  }

  private async received(node: ProxyNode, message: WorkerMessage): Promise<void> {
    if (message.kind === 'question') {
      const answer =
        message.question.name === 'metrics' ? await this.metrics?.() : await node.workers.answer(message.question);
      if (message.id !== null) send({ kind: 'answers', id: message.id, answers: answer === undefined ? [] : [answer] });
    } else if (message.kind === 'answers') {
      this.awaited.get(message.id)?.(message.answers);
      this.awaited.delete(message.id);
    } else if (message.kind === 'stalled') {
      node.absence.doubtBacklog();
    } else if (message.kind === 'retire') {
      this.onRetire?.();
      void node.stopListening();
      node.drain.begin(false);
    } else if (message.kind === 'drain') {
      node.drain.begin();
    }
  }
}

/** The channel of this process, or null if it is not a worker. */
export const workerLink =
  cluster.isWorker && WORKER_NUMBER in process.env ? new WorkerLink(Number(process.env[WORKER_NUMBER])) : null;

/** An error means that the supervisor is gone, and then Node ends this process. */
function send(message: WorkerMessage): void {
  cluster.worker!.send(message, () => undefined);
}
