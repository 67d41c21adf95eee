/**
 * Target: the requests by which an exporter leads the receiver of its slots. stock-target.ts has those for stock servers.
 */
import type { SlotMove } from '../../slots';
import type { TargetConnection } from './target-connection';

export interface Target {
  /** Calls `ready` when the target has no keys in the slots, and waits for the feed. */
  prepare(ready: () => void): void;
  /** Calls `done` when the target has run everything that was sent. */
  mark(isUrgent: boolean, done: () => void): void;
  /** The same, and whether its replicas have it too. @param hold 0, or the hold for which nothing more follows */
  confirm(hold: number, done: (isReplicated: boolean) => void): void;
}

/** A cache-server; importer.ts is the other side. */
export function ownTarget(connection: TargetConnection, { attempt }: SlotMove): Target {
  return {
    prepare: (ready) => connection.request(['SLOTCACHE', 'IMPORT', attempt], ready),
    mark: (isUrgent, done) => connection.request(['SLOTCACHE', 'MARK', Number(isUrgent)], done),
    confirm: (hold, done) => connection.request(['SLOTCACHE', 'SYNC', hold], (reply) => done(reply === 1)),
  };
}
