/**
 * The commands of the log that change what the view says about a database (slots/databases.ts). All need level 1.
 */
import type { CrossSlotUse, DatabaseMode } from '../../../slots';

export type DatabaseCommand = { readonly database: number } & (
  | {
      /** If the database gets or loses a home, this only begins the change. */
      readonly does: 'set-database-mode';
      readonly mode: DatabaseMode;
      /** The group that an empty database is to be whole in; null for any. */
      readonly group: number | null;
    }
  | {
      readonly does: 'end-mode-change';
      /** The view in which the keys were counted. It must be the current one, because another master may have others. */
      readonly viewVersion: number;
      readonly home: Home | null;
    }
  /** Refused unless the change that began in the view `version` is running. */
  | { readonly does: 'abandon-mode-change'; readonly version: number; readonly reason: string }
  | { readonly does: 'note-use'; readonly use: CrossSlotUse; readonly example: string }
  | { readonly does: 'allow-division' }
  | { readonly does: 'forget-uses' }
);

export interface Home {
  readonly slot: number;
  /** The group that gets the slot, which has no owner yet. */
  readonly newOwner?: number;
}

/** The level of each command; see state/levels.ts. */
export const DATABASE_COMMAND_LEVELS: Readonly<Record<DatabaseCommand['does'], number>> = {
  'set-database-mode': 1,
  'end-mode-change': 1,
  'abandon-mode-change': 1,
  'note-use': 1,
  'allow-division': 1,
  'forget-uses': 1,
};

export function isDatabaseCommand(command: { readonly does: string }): command is DatabaseCommand {
  return Object.hasOwn(DATABASE_COMMAND_LEVELS, command.does);
}

/** The command as the event log shows it. */
export function databaseCommandText(command: DatabaseCommand): string {
  const { database } = command;
  switch (command.does) {
    case 'set-database-mode':
      return `DATABASES SET ${database} ${command.mode}${command.group === null ? '' : ` GROUP ${command.group}`}`;
    case 'end-mode-change':
      return `DATABASES END ${database} (${command.home === null ? 'no home' : `home slot ${command.home.slot}`})`;
    case 'abandon-mode-change':
      return `DATABASES ABANDON ${database} (${command.reason})`;
    case 'note-use':
      return `DATABASES NOTE ${database} ${command.use} (${command.example})`;
    case 'allow-division':
      return `DATABASES DIVIDE ${database}`;
    case 'forget-uses':
      return `DATABASES FORGET ${database}`;
  }
}
