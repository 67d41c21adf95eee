/**
 * Forwarder: tells the config servers of a value that a client has set at this member, so that all members get it.
 *
 * A change is settled when this node has the view that contains it. From then on it outlasts any failover. Until the
 * config servers answer, the request is repeated. It names the version of the entry that it replaces, because a node that
 * was cut off for an hour must not undo what an operator has set meanwhile. Only while its client may still wait does a
 * change replace a newer entry too.
 */
import { encodeUtf8 } from '../../../base';
import { commonEntryOf } from '../../../parts/views';
import type { CommonEntry } from '../../../slots';
import type { DataNode } from '../data-node';

/** How long a client waits for the outcome. An election of the config servers is shorter. */
export const FORWARD_MS_MAX = 3000;
const REPEAT_MS = 1000;

/** It gets null, or the reason why the config servers refuse the value. */
export type Waiter = (refusal: string | null) => void;

interface Change {
  readonly name: string;
  readonly text: string;
  readonly waiters: Set<Waiter>;
  readonly madeMs: number;
  /** The version of the entry that it replaces; 0 for none. */
  replaces: number;
  sentMs: number;
  /** The version of the view in the answer of the config servers; Infinity until then. */
  viewVersion: number;
}

export class Forwarder {
  private readonly changes = new Map<string, Change>();

  constructor(private readonly node: Pick<DataNode, 'controlPlane' | 'world'>) {}

  has(name: string): boolean {
    return this.changes.has(name);
  }

  /** Returns the set of those who wait for the outcome, which the caller may join and leave. */
  forward(name: string, text: string): Set<Waiter> {
    const waiters = this.changes.get(name)?.waiters ?? new Set();
    const madeMs = this.node.world.clock.monotonicMs();
    const change = { name, text, waiters, madeMs, replaces: 0, sentMs: 0, viewVersion: Infinity };
    this.changes.set(name, change);
    this.send(change);
    return waiters;
  }

  /** Must be called after each view was applied, and now and then. */
  review(): void {
    const { controlPlane, world } = this.node;
    const nowMs = world.clock.monotonicMs();
    for (const change of this.changes.values()) {
      const entry = this.entryOf(change.name);
      const isAnswered = change.viewVersion !== Infinity;
      const isDecided = isAnswered
        ? controlPlane!.knownVersion() >= change.viewVersion
        : (entry?.version ?? 0) !== change.replaces;
      if (!isDecided) {
        if (!isAnswered && nowMs - change.sentMs >= REPEAT_MS) this.send(change);
      } else if (entry?.value === encodeUtf8(change.text)) this.settle(change, null);
      else if (nowMs - change.madeMs < FORWARD_MS_MAX) this.send(change);
      else this.settle(change, 'it was changed in another way meanwhile');
    }
  }

  private send(change: Change): void {
    const plane = this.node.controlPlane!;
    change.sentMs = this.node.world.clock.monotonicMs();
    change.replaces = this.entryOf(change.name)?.version ?? 0;
    change.viewVersion = Infinity;
    const words = ['COMMON', 'SET', 'setting', change.name, encodeUtf8(change.text), 'CLUSTER', plane.knownCluster()];
    words.push('REPLACES', String(change.replaces));
    plane.ask(words, (answer) => {
      if (this.changes.get(change.name) !== change) return;
      if (typeof answer === 'number') change.viewVersion = answer;
      const refusal = answer instanceof Error ? /^(?:ERR|REFUSED) (.*)/.exec(answer.message) : null;
      if (refusal === null) this.review();
      else this.settle(change, refusal[1]);
    });
  }

  private settle({ name, waiters }: Change, refusal: string | null): void {
    this.changes.delete(name);
    for (const waiter of waiters) waiter(refusal);
  }

  private entryOf(name: string): CommonEntry | null {
    const view = this.node.controlPlane!.lastView;
    return view && commonEntryOf(view, { kind: 'setting', name });
  }
}
