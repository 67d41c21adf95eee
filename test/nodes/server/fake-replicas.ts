/**
 * A data node with a manual clock, and simulated replicas: only the offsets that they have acknowledged.
 */
import { realTimers, realWorld, type Timers } from '../../../src/base';
import { Client, NO_CONNECTION } from '../../../src/net';
import { DataNode } from '../../../src/nodes/server/data-node';
import { serverSettings } from '../../../src/nodes/server/settings';
import { ReplicaFeed } from '../../../src/parts/replication';
import { memoryClient } from '../../harness/memory-client';

export const ANY_FEED = new ReplicaFeed(NO_CONNECTION);

interface Task {
  readonly atMs: number;
  readonly run: () => void;
}

/** A reply that may not have arrived yet. An error is kept as its text. */
export class Reply {
  value: unknown = 'none yet';

  constructor(promise: Promise<unknown>) {
    promise.then(
      (value) => (this.value = value),
      (error: Error) => (this.value = error.message),
    );
  }
}

export class ReplicatedNode {
  nowMs = 1_700_000_000_000;
  readonly node: DataNode;
  /**
   * The offset that each replica has acknowledged, also as being on its disk. A replica that is not online has none.
   */
  readonly acked: (number | null)[];
  readonly ackedOnDisk: number[] = [];
  /** The offsets at which the replicas were asked to acknowledge. */
  readonly questions: number[] = [];
  private tasks: Task[] = [];

  constructor(settings: Readonly<Record<string, string>>, replicas: number) {
    const table = serverSettings();
    table.assign({ save: '', ...settings });
    const timers: Timers = { ...realTimers, after: (delayMs, task) => this.after(delayMs, task) };
    const clock = { wallMs: () => this.nowMs, monotonicMs: () => this.nowMs };
    this.node = new DataNode(realWorld({ clock, timers }), table);
    this.node.journal.addReader({ write() {} });
    this.acked = Array.from({ length: replicas }, () => 0);
    const { feeds } = this.node.replication;
    const countFrom = (values: readonly (number | null)[], offset: number): number =>
      values.filter((value) => value !== null && value >= offset).length;
    feeds.countGood = () => countFrom(this.acked, 0);
    feeds.countAcknowledged = (offset) => countFrom(this.acked, offset);
    feeds.offsetAcknowledgedBy = (count) => this.acked.map(Number).sort((a, b) => b - a)[count - 1] ?? 0;
    feeds.countOnDisk = (offset) => countFrom(this.ackedOnDisk, offset);
    feeds.requestAcknowledgements = () => this.questions.push(this.offset);
    feeds.onChange();
  }

  get offset(): number {
    return this.node.journal.offset;
  }

  private after(delayMs: number, run: () => void): () => void {
    const task = { atMs: this.nowMs + delayMs, run };
    this.tasks.push(task);
    return () => (this.tasks = this.tasks.filter((each) => each !== task));
  }

  /** Advances the clock and delivers everything that was sent. */
  async pass(ms: number): Promise<void> {
    await settle();
    const endMs = this.nowMs + ms;
    for (;;) {
      const due = this.tasks.filter(({ atMs }) => atMs <= endMs).sort((a, b) => a.atMs - b.atMs)[0];
      if (due === undefined) break;
      this.tasks = this.tasks.filter((each) => each !== due);
      this.nowMs = Math.max(this.nowMs, due.atMs);
      due.run();
      await settle();
    }
    this.nowMs = endMs;
    await settle();
  }

  /** A replica acknowledges an offset; by default, the whole stream. */
  acknowledge(replica = 0, offset = this.offset): void {
    this.acked[replica] = offset;
    this.node.replication.feeds.onAcknowledged(ANY_FEED);
  }

  /** A replica disconnects or reconnects. */
  setOnline(replica: number, isOnline: boolean): void {
    this.acked[replica] = isOnline ? 0 : null;
    this.node.replication.feeds.onChange();
  }

  client(): Client {
    return memoryClient(this.node);
  }

  /** A client for commands as lines, with blanks between the arguments. The commands of one call are sent together. */
  speaker(): (...lines: string[]) => Reply[] {
    const client = this.client();
    return (...lines) => lines.map((line) => new Reply(client.command(...line.split(' '))));
  }
}

/** Runs the event loop until nothing more happens by itself. */
export async function settle(): Promise<void> {
  for (let i = 0; i < 8; i++) await new Promise((resolve) => setImmediate(resolve));
}

export function valuesOf(replies: readonly Reply[]): unknown[] {
  return replies.map(({ value }) => value);
}
