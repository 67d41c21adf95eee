/**
 * Dismissals: sends clients of the direct port back to their Sentinels. parts/views/direct-ports.ts says when that happens.
 *
 * No further write of a *dismissed* client runs. It gets the replies to its earlier commands, and is then closed. So it may
 * send all unanswered commands again.
 *
 * A client that has sent WATCH is not closed yet, because ioredis would send the rest of its transaction on a new connection
 * that watches nothing. It may read single keys until its EXEC, which fails, so that it begins again with WATCH. After
 * LINGER_MS it is *overdue*: its reads fail too, and its first error closes it.
 *
 * A client that writes or publishes at a replica is *misled*: it takes the replica for the master, and is dismissed too. It may
 * have come back to the former master because it heard of a switch late. The pool of Jedis would keep such a connection for ever.
 */
import { FLAG_MAY_REPLICATE, FLAG_READONLY, FLAG_WRITE, type CommandSpec } from '../../../commands';
import { DIRECT_DELAYS } from '../../../parts/views';
import type { DataNode } from '../data-node';
import { REACHES } from '../moves/command-slots';
import type { Session } from '../session';

/** The time in which a dismissed client must take its last replies, and read the keys that it watches. */
const LINGER_MS = 5000;
const WATCH_LOST = 'TRYAGAIN this server no longer has this role; send UNWATCH, and begin again';

export class Dismissals {
  private readonly overdue = new WeakSet<Session>();
  private readonly misled = new Set<Session>();

  constructor(private readonly node: DataNode) {}

  dismiss(candidates: readonly Session[], closeAfterMs: number): void {
    const { pauses, world } = this.node;
    const clients = candidates.filter(({ isDismissed }) => !isDismissed);
    if (clients.length === 0) return;
    world.log('notice', `Sending ${clients.length} direct clients back to their Sentinels`);
    for (const session of clients) {
      session.isDismissed = true;
      // A command that blocks on keys passes the checks again, so that it waits like any other and takes no element.
      if (session.parked !== null && REACHES[session.parked.spec.id] !== 'nothing') session.restartBlocked();
      if (session.watcher === null) this.closeAfter(session, closeAfterMs);
      this.limitLingering(session);
    }
    pauses.resumeAll();
  }

  /** Notes whether this command shows that its client is misled. `flags` include those that a script declares. */
  noteCommand(session: Session, spec: CommandSpec, flags: number): void {
    const needsMaster = (flags & (spec.family === 'pubsub' ? FLAG_MAY_REPLICATE : FLAG_WRITE)) !== 0;
    if (needsMaster && this.node.states.isReadOnly) this.misled.add(session);
  }

  /** A client within MULTI stays, because it might send the rest of its transaction to the master. */
  dismissMisled(): void {
    if (this.misled.size === 0) return;
    const due = [...this.misled].filter(({ transaction }) => transaction === null);
    for (const session of due) this.misled.delete(session);
    this.dismiss(
      due.filter(({ closing }) => !closing),
      0,
    );
  }

  /** Answers the command of a dismissed client that has sent WATCH. Returns false if the command is to run as usual. */
  answersWatcher(session: Session, spec: CommandSpec): boolean {
    const { reply, transaction } = session;
    const { flags, id, name } = spec;
    const isOverdue = this.overdue.has(session);
    const readsOneKey = (flags & FLAG_READONLY) !== 0 && REACHES[id] === 'key';
    if (transaction?.queues(spec) === true) reply.queued();
    else if (name === 'EXEC') reply.nullArray();
    else if (name === 'DISCARD' || name === 'UNWATCH' || name === 'WATCH') reply.ok();
    else if (name === 'MULTI' || name === 'QUIT' || (readsOneKey && !isOverdue)) return false;
    else {
      reply.error(WATCH_LOST);
      if (isOverdue) {
        this.closeAfter(session, DIRECT_DELAYS.closeMs);
        this.limitLingering(session);
      }
    }
    const endsWatch = name === 'EXEC' || name === 'DISCARD' || (name === 'UNWATCH' && transaction === null);
    if (endsWatch) {
      session.endTransaction();
      session.closeWhenAnswered();
      this.limitLingering(session);
    }
    return true;
  }

  private closeAfter(session: Session, delayMs: number): void {
    const { sessions, world } = this.node;
    const { id } = session;
    if (delayMs === 0) session.closeWhenAnswered();
    else world.timers.after(delayMs, () => sessions.get(id)?.closeWhenAnswered());
  }

  /** A client that does not read its replies would never be closed. */
  private limitLingering({ id }: Session): void {
    const { sessions, world } = this.node;
    world.timers.after(LINGER_MS, () => {
      const session = sessions.get(id);
      if (session === undefined) return;
      const isStillWatching = session.watcher !== null && !session.closing && !session.isSubscriber;
      if (isStillWatching) this.overdue.add(session);
      else session.kill();
    });
  }
}
