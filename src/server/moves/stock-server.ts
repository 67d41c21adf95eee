/**
 * What this node does at a stock Redis or Valkey before it copies or removes slots there.
 *
 * A stock server has no view, so it cannot refuse a node that was frozen and still works on an attempt that is over.
 * Therefore each node first names its connection, then has its view confirmed, and then closes all other connections of
 * that name. Of two nodes, the one whose view was confirmed later closes the other's connection before it writes.
 */
import { infoField, parseInfo } from '../../metrics';
import type { Reply } from '../../resp';
import type { SlotRules } from '../../slots';
import type { TargetConnection } from './target-connection';

const CLIENT_NAME = 'slotcache-mover';
const SCAN_COUNT = 256;

export interface ViewSource {
  /** Calls `done` when the config servers have confirmed, after this call, that there is no newer view. */
  confirmView(done: () => void): void;
}

export function claim(connection: TargetConnection, views: ViewSource, done: () => void): void {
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
  rules: SlotRules,
  visit: (keys: readonly { readonly name: Buffer; readonly slot: number }[]) => void,
  done: () => void,
): void {
  const scanFrom = (cursor: string, databases: readonly string[]): void => {
    connection.request(['SCAN', cursor, 'COUNT', SCAN_COUNT], (reply) => {
      const [next, names] = Array.isArray(reply) ? reply : [];
      if (!Array.isArray(names) || !names.every((name) => Buffer.isBuffer(name)))
        return connection.fail('its reply to SCAN is invalid');
      visit(names.map((name) => ({ name, slot: rules.slotOf(name, 0, name.length) })));
      if (textOf(next) === '0') scanDatabases(databases);
      else scanFrom(textOf(next), databases);
    });
  };
  const scanDatabases = ([first, ...rest]: readonly string[]): void =>
    first === undefined ? done() : connection.request(['SELECT', first], () => scanFrom('0', rest));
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
