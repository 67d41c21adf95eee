/**
 * SimulatedTime: the event queue of a simulation, which defines the order of all events.
 *
 * Events wait in a heap, ordered by virtual time in ms. Events with the same time run in the order in which they were
 * scheduled. Nothing else influences the order: no real clock, no promise, no Node timer. A run is therefore a
 * function of its seed. `hash` proves it: every event is mixed into the hash, so two runs that differ anywhere have
 * different hashes. (Zhou et al., "FoundationDB", SIGMOD 2021, section 4; TigerBeetle's simulator works the same
 * way.)
 */

/** A scheduled event. A plain object, so that a million of them cost little. */
export interface Planned {
  readonly atMs: number;
  readonly order: number;
  /** Null if the event was cancelled. */
  task: (() => void) | null;
}

export class SimulatedTime {
  /** Virtual milliseconds since the start of the simulation. */
  nowMs = 0;
  /** How many events have run. */
  events = 0;
  private digest = 0x811c9dc5;
  private plans = 0;
  private readonly heap: Planned[] = [];

  /** A hash of all events so far, as eight hexadecimal digits. */
  get hash(): string {
    return (this.digest >>> 0).toString(16).padStart(8, '0');
  }

  /** Schedules a task at a virtual time. If that time is in the past, the task runs at the current time. */
  at(atMs: number, task: () => void): Planned {
    const planned: Planned = { atMs: Math.max(atMs, this.nowMs), order: this.plans++, task };
    const { heap } = this;
    let index = heap.length;
    heap.push(planned);
    while (index > 0) {
      const parent = (index - 1) >> 1;
      if (!isBefore(planned, heap[parent])) break;
      heap[index] = heap[parent];
      index = parent;
    }
    heap[index] = planned;
    return planned;
  }

  after(delayMs: number, task: () => void): Planned {
    return this.at(this.nowMs + delayMs, task);
  }

  /** Runs the next event. Returns false if there is none, or if it is due after `untilMs`. */
  step(untilMs = Infinity): boolean {
    while (this.heap.length > 0 && this.heap[0].atMs <= untilMs) {
      const next = this.take();
      if (next.task === null) continue;
      this.nowMs = Math.max(this.nowMs, next.atMs);
      this.events++;
      this.note(next.order);
      this.note(Math.floor(next.atMs * 1000));
      next.task();
      return true;
    }
    return false;
  }

  /** Mixes a number into the hash (FNV-1a, on words). Call it with values that depend on chance or on a message. */
  note(value: number): void {
    this.digest = Math.imul(this.digest ^ value, 0x01000193);
    this.digest ^= this.digest >>> 15;
  }

  private take(): Planned {
    const { heap } = this;
    const [first] = heap;
    const moved = heap.pop()!;
    if (heap.length === 0) return first;
    let index = 0;
    for (;;) {
      let child = 2 * index + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1], heap[child])) child++;
      if (!isBefore(heap[child], moved)) break;
      heap[index] = heap[child];
      index = child;
    }
    heap[index] = moved;
    return first;
  }
}

function isBefore(a: Planned, b: Planned): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
}
