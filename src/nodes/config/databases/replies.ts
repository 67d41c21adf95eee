/**
 * The replies to DATABASES LIST and DATABASES SET.
 */
import { sum } from '../../../base';
import { NO_HOME, type ClusterView, type SlotId } from '../../../slots';
import { refusal } from '../api/config-reply';
import type { DatabaseListRow, DatabaseSetReply } from '../api/reply-types';
import type { Verdict } from '../api/request-forwarder';
import type { MoveContext } from '../moves/context';
import type { StateParts } from '../state/state-parts';
import { countKeys, groupsWithData } from './key-counts';

export function listDatabases(context: MoveContext, done: (rows: DatabaseListRow[]) => void): void {
  const { view } = context.host.state;
  const groups = groupsWithData(view);
  countKeys(context, groups, (counts) => {
    const numbers = new Set(view.databases.entries.map(({ database }) => database));
    for (const each of counts.values()) for (const database of each.keys()) numbers.add(database);
    const rows = Array.from(numbers, (database): DatabaseListRow => {
      const entry = view.databases.entryOf(database);
      const group = groupOf(view, database);
      const ids = group === null ? groups.map(({ id }) => id) : [group];
      return {
        database,
        mode: view.databases.modeOf(database),
        group,
        slot: entry?.home ?? null,
        keys: ids.every((id) => counts.has(id)) ? sum(ids, (id) => counts.get(id)!.get(database) ?? 0) : null,
        uses: Object.entries(entry?.uses ?? {}).map(([use, example]) => ({ use, example })),
        'may-divide': entry?.mayDivide ? 'yes' : 'no',
      };
    });
    done(rows.sort((a, b) => a.database - b.database));
  });
}

/** How the request has ended that made the view `version`. The event log has that, whichever leader has ended it. */
export function modeVerdict({ events, view }: StateParts, database: number, version: number): Verdict {
  const pattern = new RegExp(`^DATABASES (?:SET|END|ABANDON) ${database} `);
  const next = events.find((event) => event.version > version && pattern.test(event.text));
  const message = /^DATABASES ABANDON \d+ \((.*)\)$/.exec(next?.text ?? '')?.[1];
  if (message !== undefined) return refusal(message);
  const mode = view.databases.modeOf(database);
  const value: DatabaseSetReply = { database, mode, group: groupOf(view, database), version: view.version };
  return { kind: 'value', value };
}

function groupOf(view: ClusterView, database: number): number | null {
  const home = view.databases.homeOf(database);
  return home === NO_HOME ? null : (view.ownerOf(home as SlotId)?.id ?? null);
}
