/**
 * A leader that is about to stop hands the leadership over, so that the others need not notice its end first.
 *
 * Raft accepts no proposal during a transfer, so none is tried towards a server that is down: the successor is the voter
 * that answers a question first.
 */
import type { Timers } from '../../../base';
import { NOBODY, votersOf, type RaftNode } from '../../../raft';
import type { RequestForwarder } from '../api/request-forwarder';
import { KNOWS_LEVEL } from './level-keeper';

const CHECK_MS = 20;

/** Calls `done` once: when another server leads, when none can, or after `limitMs`. */
export function handOver(
  { forwarder, raft, timers }: { forwarder: RequestForwarder; raft: RaftNode; timers: Timers },
  limitMs: number,
  done: () => void,
): void {
  const others = raft.isLeader ? votersOf(raft.membership).filter((id) => id !== raft.id) : [];
  if (others.length === 0) return done();
  const { term } = raft;
  const check = (leftMs: number): void => {
    // The successor may need the vote of this server.
    const isElecting = raft.term > term && raft.leader === NOBODY;
    if (leftMs <= 0 || !(raft.isLeader || isElecting)) return done();
    for (const id of others) {
      forwarder.askPeer(id, KNOWS_LEVEL.split(' '), (verdict) => {
        if (verdict !== null) raft.transferTo(id);
      });
    }
    timers.after(CHECK_MS, () => check(leftMs - CHECK_MS), true);
  };
  check(limitMs);
}
