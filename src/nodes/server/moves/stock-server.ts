/**
 * What this node does at a stock Redis or Valkey before it copies or removes slots there.
 *
 * A stock server has no view, so it cannot refuse a node that was frozen and still works on an attempt that is over.
 * Therefore each node first names its connection, then has its view confirmed, and then closes all other connections of
 * that name. Of two nodes, the one whose view was confirmed later closes the other's connection before it writes.
 */
import { infoField, parseInfo } from '../../../parts/metrics';
import type { Reply } from '../../../resp';
import { slotsText, type ClusterView, type Group } from '../../../slots';
import type { LeftoversReport } from '../../../parts/views';
import type { DataNode } from '../data-node';
import { TargetConnection } from './target-connection';

const CLIENT_NAME = 'slotcache-mover';
const SCAN_COUNT = 256;
const RETRY_MS = 1000;
const WAIT_MS = 500;

export interface ViewSource {
  /** Calls `done` when the config servers have confirmed, after this call, that there is no newer view. */
  confirmView(done: () => void): void;
}

/** @param runId that of the member, because another server may have its address; '' if it is unknown */
export function claim(connection: TargetConnection, views: ViewSource, runId: string, done: () => void): void {
  connection.request(['INFO', 'server'], (info) => {
    if (runId !== '' && fieldOf(info, 'run_id') !== runId) connection.fail('another process answers at its address');
  });
  const closeOthers = (ownId: Reply, list: Reply): void => {
    for (const [, id] of textOf(list).matchAll(new RegExp(`^id=(\\d+) .* name=${CLIENT_NAME} `, 'gm')))
      if (Number(id) !== ownId) connection.request(['CLIENT', 'KILL', 'ID', id], () => undefined);
    connection.request(['PING'], done);
  };
  connection.request(['CLIENT', 'SETNAME', CLIENT_NAME], () => undefined);
  connection.request(['CLIENT', 'ID'], (ownId) =>
    views.confirmView(() =>
      connection.request(['CLIENT', 'LIST', 'TYPE', 'normal'], (list) => closeOthers(ownId, list)),
    ),
  );
}

/** Visits all keys of all databases, one page per round trip. The database of a page is selected during `visit`. */
export function scanAll(
  connection: TargetConnection,
  view: ClusterView,
  visit: (keys: readonly { readonly name: Buffer; readonly slot: number }[]) => void,
  done: () => void,
): void {
  const scanFrom = (cursor: string, database: number, databases: readonly string[]): void => {
    connection.request(['SCAN', cursor, 'COUNT', SCAN_COUNT], (reply) => {
      const [next, names] = Array.isArray(reply) ? reply : [];
      if (!Array.isArray(names) || !names.every((name) => Buffer.isBuffer(name)))
        return connection.fail('its reply to SCAN is invalid');
      visit(names.map((name) => ({ name, slot: view.slotOf(database, name, 0, name.length) })));
      if (textOf(next) === '0') scanDatabases(databases);
      else scanFrom(textOf(next), database, databases);
    });
  };
  const scanDatabases = ([first, ...rest]: readonly string[]): void =>
    first === undefined ? done() : connection.request(['SELECT', first], () => scanFrom('0', Number(first), rest));
  connection.request(['INFO', 'keyspace'], (info) =>
    scanDatabases([...parseInfo(textOf(info)).keys()].flatMap((name) => /^db(\d+)$/.exec(name)?.[1] ?? [])),
  );
}

/** A field of INFO; '' if it is missing. */
export function fieldOf(info: Reply, name: string): string {
  return infoField(textOf(info), name) ?? '';
}

export function textOf(reply: Reply | undefined): string {
  return Buffer.isBuffer(reply) ? reply.toString('latin1') : '';
}

/**
 * Removes the leftovers of a group of stock servers, as a client of its master.
 *
 * A stock server cannot list the keys of a slot. So one pass scans all its keys, and clears all slots that were leftovers
 * when it began.
 */
export class StockSweep {
  private readonly connection: TargetConnection;
  private readonly slots: Set<number>;
  private isDone = false;
  private failure: { readonly reason: string; readonly atMs: number } | null = null;

  constructor(
    private readonly node: DataNode,
    views: ViewSource,
    view: ClusterView,
    private readonly group: Group,
    runId: string,
  ) {
    const { clock } = node.world;
    const slots = (this.slots = new Set<number>(view.leftoversOf(group.id)));
    const connection = (this.connection = new TargetConnection(
      node,
      group,
      (reason) => (this.failure = { reason, atMs: clock.monotonicMs() }),
    ));
    const remove = (keys: readonly { name: Buffer; slot: number }[]): void => {
      const names = keys.filter(({ slot }) => slots.has(slot)).map(({ name }) => name);
      if (names.length > 0) connection.request(['UNLINK', ...names], () => undefined);
    };
    const finish = (): void =>
      connection.request(['WAIT', group.members.length - 1, WAIT_MS], () => {
        this.isDone = true;
        connection.close();
      });
    connection.open(() => claim(connection, views, runId, () => scanAll(connection, view, remove, finish)));
  }

  /** Whether a new pass must replace it. */
  get isOver(): boolean {
    const nowMs = this.node.world.clock.monotonicMs();
    this.connection.checkSilence(nowMs);
    return this.failure !== null && nowMs - this.failure.atMs > RETRY_MS;
  }

  get report(): LeftoversReport {
    return { cleared: this.isDone ? slotsText(this.slots) : '', keys: -1, problem: this.failure?.reason ?? '' };
  }

  /** Whether it is still right by this view. */
  fits(view: ClusterView): boolean {
    const leftovers = new Set<number>(view.leftoversOf(this.group.id));
    return (
      view.group(this.group.id)?.epoch === this.group.epoch && [...this.slots].every((slot) => leftovers.has(slot))
    );
  }

  stop(): void {
    this.connection.close();
  }
}
