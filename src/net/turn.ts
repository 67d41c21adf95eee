/**
 * Turn: collects the work for the end of the current event-loop iteration and runs it once, after all
 * ready sockets are read.
 *
 * A connection with output joins the turn, and is flushed once when the turn ends. Thus a client that sent a hundred
 * commands gets their replies in one write. `commit` runs between the execution of commands and their replies; the
 * journal's write and fsync happen there. It runs before each flush, because a flush may itself execute commands.
 */
import Denque from 'denque';
import type { Timers } from '../base';
import { atEndOfTurn } from './transport-choice';

export interface Flushable {
  /** Whether it has joined a turn and waits to be flushed. Only Turn changes this. */
  inTurn: boolean;
  flush(): void;
}

export class Turn {
  private readonly joined = new Denque<Flushable>();
  private scheduled = false;
  private readonly end = (): void => this.flush();

  /** @param commit is called before each flush; it must return quickly if there is nothing to commit */
  constructor(
    private readonly timers: Timers,
    private readonly commit: (() => void) | null = null,
  ) {}

  join(item: Flushable): void {
    if (item.inTurn) return;
    item.inTurn = true;
    this.joined.push(item);
    if (!this.scheduled) {
      this.scheduled = true;
      atEndOfTurn(this.timers, this.end);
    }
  }

  /** Flushes one item before the end of the turn. */
  flushEarly(item: Flushable): void {
    if (this.commit !== null) this.commit();
    item.flush();
  }

  /** Flushes all that joined, including those that join while this runs. */
  flush(): void {
    try {
      for (let item = this.joined.shift(); item !== undefined; item = this.joined.shift()) {
        item.inTurn = false;
        if (this.commit !== null) this.commit();
        item.flush();
      }
    } finally {
      this.scheduled = false;
    }
  }
}
