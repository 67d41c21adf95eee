/**
 * A worker's side of the channel to its supervisor.
 */
import cluster from 'node:cluster';
import type { Address } from '../../net';
import type { ProxyNode, WorkerChannel, WorkerQuestion } from '../../proxy';
import { WORKER_NUMBER, type WorkerMessage } from './messages';

export class WorkerLink implements WorkerChannel {
  /** Answers the question `metrics`. */
  metrics: (() => Promise<unknown>) | null = null;
  /** Called when other workers take the new connections. */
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
    node.on('shutdown', () => send({ kind: 'drain' }));
    node.settings.onChange('workers', (count) => send({ kind: 'resize', count }));
    send({ kind: 'join' });
    return new Promise((settle) => {
      process.on('message', (message: WorkerMessage) =>
        message.kind === 'join' ? settle() : void this.received(node, message),
      );
    });
  }

  /** All ports are open. */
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
    } else if (message.kind === 'retire') {
      this.onRetire?.();
      void node.serverSockets.close();
      node.drain.begin(false);
    } else if (message.kind === 'drain') {
      node.drain.begin();
    }
  }
}

/** Null unless this process is a worker. */
export const workerLink =
  cluster.isWorker && WORKER_NUMBER in process.env ? new WorkerLink(Number(process.env[WORKER_NUMBER])) : null;

/** An error means that the supervisor is gone, and then Node ends this process. */
function send(message: WorkerMessage): void {
  cluster.worker!.send(message, () => undefined);
}
