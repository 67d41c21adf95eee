/**
 * DiskHold: sessions whose replies wait until their writes are on disk, as far as `appendfsync` promises it.
 *
 * A session is added when one of its commands has written to the journal. Usually the journal is written in the same turn, before
 * any reply leaves, and the client notices nothing. If a sync on another thread takes longer, the replies are held and the requests
 * are not: commands are still read and run, so pipelines stay pipelined, and clients that only read do not wait. The replies of one
 * client keep their order, so its later replies wait too.
 *
 * Held replies count as output of the client, against its output limits.
 */
import type { Turn } from '../../../net';
import type { Session } from '../session';

export class DiskHold {
  private readonly sessions: Session[] = [];

  constructor(private readonly turn: Turn) {}

  get isEmpty(): boolean {
    return this.sessions.length === 0;
  }

  /** Holds the replies of a session whose command has just written to the journal. */
  add(session: Session): void {
    const hold = session.holdReplies();
    hold.hasWrittenSinceMark = true;
    if (hold.awaitsDisk) return;
    hold.awaitsDisk = true;
    this.sessions.push(session);
  }

  /** The journal is as safe as `appendfsync` promises: the replies may leave. */
  release(): void {
    const { sessions, turn } = this;
    for (let i = 0; i < sessions.length; i++) {
      const hold = sessions[i].replyHold!;
      hold.awaitsDisk = false;
      if (hold.wantsFlush) turn.join(sessions[i]);
      hold.wantsFlush = false;
    }
    sessions.length = 0;
  }

  /** A sync begins that covers all replies so far. */
  mark(): void {
    for (const { replyHold, repliedBytes } of this.sessions) {
      replyHold!.markedBytes = repliedBytes;
      replyHold!.hasWrittenSinceMark = false;
    }
  }

  /** That sync has ended. A session that has written again keeps waiting with its later replies. */
  releaseMarked(): void {
    for (const session of this.sessions.splice(0)) {
      const hold = session.replyHold!;
      hold.syncedBytes = hold.markedBytes;
      hold.awaitsDisk = hold.hasWrittenSinceMark;
      if (hold.awaitsDisk) this.sessions.push(session);
      this.turn.join(session);
    }
  }

  /** The journal could not be written: closes the connections without a reply, because neither OK nor an error would be certain. */
  closeAll(): void {
    for (const session of this.sessions.splice(0)) {
      session.replyHold!.awaitsDisk = false;
      session.kill();
    }
  }
}
