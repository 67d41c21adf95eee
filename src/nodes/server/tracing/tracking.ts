/**
 * Tracking: connects the table of tracked keys to the keyspace, which is observed only while a client tracks.
 */
import type { Bytes } from '../../../base';
import type { CommandSpec } from '../../../commands';
import type { Turn } from '../../../net';
import type { ReplyWriter } from '../../../resp';
import { TrackingTable } from '../../../parts/sessions';
import type { Database, Keyspace, KeyspaceObserver } from '../../../storage';
import type { Pushes } from '../replies/pushes';
import type { Session } from '../session';
import type { ServerSettings } from '../settings';

export interface TrackingHost {
  readonly settings: ServerSettings;
  readonly keyspace: Keyspace;
  readonly turn: Turn;
  readonly pushes: Pushes;
  readonly sessions: ReadonlyMap<number, Session>;
  readonly dispatch: { readonly lastSession: Session | undefined };
}

export class Tracking extends TrackingTable<Session> implements KeyspaceObserver {
  /** FLUSHALL empties many databases, but sends one invalidation. */
  private hasInvalidatedAll = false;

  /** @param onChange called when `clients` has changed */
  constructor(
    private readonly node: TrackingHost,
    private readonly onChange: () => void,
  ) {
    super(node);
  }

  keyChanging(_database: Database, key: Bytes): void {
    this.invalidate(key, this.node.dispatch.lastSession?.id);
  }

  emptying(): void {
    this.invalidateAll();
  }

  swapping(): void {
    this.invalidateAll();
  }

  override beforeCommand(session: Session, spec: CommandSpec, isTopLevel: boolean): void {
    this.hasInvalidatedAll = false;
    super.beforeCommand(session, spec, isTopLevel);
  }

  override invalidateAll(): void {
    if (!this.hasInvalidatedAll) super.invalidateAll();
    this.hasInvalidatedAll = true;
  }

  protected override clientsChanged(): void {
    this.node.keyspace.unobserve(this);
    if (this.clients.size > 0) this.node.keyspace.observe(this);
    this.onChange();
  }

  protected override push(receiver: Session, write: (push: ReplyWriter) => void): void {
    const push = this.node.pushes.to(receiver);
    if (push !== null) write(push);
  }
}
