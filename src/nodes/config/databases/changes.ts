/**
 * What the commands for databases change in the view, and when they are refused.
 *
 * While a database gets or loses its home, no key is on its way between groups and no slot changes its owner. So the
 * keys that the driver counts are all that there are.
 */
import { DATABASES_WITH_MODE_MAX, type ClusterView, type DatabaseEntry } from '../../../slots';
import { movesOf } from '../moves/records';
import type { ConfigCommand } from '../state/records';
import { refuse, requireGroup, type StateParts } from '../state/state-parts';
import { unidentifiedBlocker } from '../state/slot-rules';
import type { DatabaseCommand } from './records';

type Command<Does extends DatabaseCommand['does']> = Extract<DatabaseCommand, { does: Does }>;

const LAYOUT_COMMANDS: readonly ConfigCommand['does'][] = [
  'assign-slots',
  'spread-slots',
  'queue-moves',
  'set-dual-write',
];

/** @throws CacheError BAD_VIEW if the command is refused */
export function viewChangedBy(state: StateParts, command: DatabaseCommand): ClusterView {
  const { view } = state;
  const { database } = command;
  const entry = view.databases.entryOf(database) ?? { database, mode: 'spread' };
  switch (command.does) {
    case 'set-database-mode':
      return withEntry(view, setMode(state, entry, command));
    case 'end-mode-change':
      return endChange(view, entry, command);
    case 'abandon-mode-change': {
      const { change, ...rest } = entry;
      if (change?.version !== command.version) refuse(`that change of database ${database} is over`);
      return withEntry(view, rest);
    }
    case 'note-use':
      return withEntry(view, { ...entry, uses: { [command.use]: command.example, ...entry.uses } });
    case 'allow-division':
      if (entry.mode === 'whole') refuse(`database ${database} is whole; give it another mode first`);
      return withEntry(view, { ...entry, mayDivide: true });
    case 'forget-uses': {
      const { mayDivide: _mayDivide, uses: _uses, ...rest } = entry;
      return withEntry(view, rest);
    }
  }
}

/** Refuses other commands that would take away what a change of mode relies on. @throws CacheError BAD_VIEW */
export function checkAgainstModeChanges({ view }: StateParts, { does }: ConfigCommand): void {
  if (LAYOUT_COMMANDS.includes(does)) view.databases.entries.forEach(refuseIfChanging);
}

function setMode(
  state: StateParts,
  entry: DatabaseEntry,
  { group, mode }: Command<'set-database-mode'>,
): DatabaseEntry {
  const { view } = state;
  if (entry.database >= DATABASES_WITH_MODE_MAX)
    refuse(`only the databases 0 to ${DATABASES_WITH_MODE_MAX - 1} can have a mode`);
  refuseIfChanging(entry);
  if (group !== null && requireGroup(view, group).master === null) refuse(`group ${group} has no servers`);
  if ((mode === 'whole') === (entry.mode === 'whole')) return { ...entry, mode };
  if (movesOf(state).queue.length + view.leftovers.length > 0)
    refuse("slots are moving; wait with 'slotcache moves wait', or end that with 'slotcache moves cancel all'");
  if (view.dualWrite !== null) refuse('a dual write is running; that must be over first');
  const unidentified = mode === 'whole' ? unidentifiedBlocker(view.groups) : '';
  if (unidentified !== '') refuse(unidentified);
  return { ...entry, change: { mode, version: view.version + 1, ...(group !== null && { group }) } };
}

function endChange(
  view: ClusterView,
  entry: DatabaseEntry,
  { home, viewVersion }: Command<'end-mode-change'>,
): ClusterView {
  const { change, home: _home, ...rest } = entry;
  if (change === undefined || viewVersion !== view.version) refuse('the view has changed since the keys were counted');
  const owned = home?.newOwner === undefined ? view : view.withSlots(home.slot, home.slot, home.newOwner);
  return withEntry(owned, { ...rest, mode: change.mode, since: view.version + 1, ...(home && { home: home.slot }) });
}

function refuseIfChanging({ change, database }: DatabaseEntry): void {
  if (change !== undefined) refuse(`database ${database} is changing its mode; try again in a moment`);
}

/** An entry that says nothing is left out. */
function withEntry(view: ClusterView, entry: DatabaseEntry): ClusterView {
  const { database: _database, mode, ...more } = entry;
  const isNeeded = mode !== 'spread' || Object.keys(more).length > 0;
  return view.with({ databases: view.databases.with(entry).filter((each) => each !== entry || isNeeded) });
}
