/**
 * The commands for the modes of databases. api/commands.ts adds them to its table.
 */
import { CROSS_SLOT_USES, DATABASE_MODES } from '../../../slots';
import { EXAMPLE_CHARS_MAX } from '../../../parts/views';
import type { Declaration } from '../api/commands';
import {
  error,
  operate,
  printableUpTo,
  propose,
  refusalText,
  value,
  withInteger,
  type ConfigReply,
} from '../api/config-reply';
import type { ConfigState } from '../state/state';

const PATIENCE_MS = 60_000;

export const DATABASE_COMMANDS: Readonly<Record<string, Declaration>> = {
  'DATABASES LIST': {
    usage: '',
    does: 'The databases that have a mode or keys, or have used several slots together.',
    isRead: true,
    run: () => operate({ does: 'list-databases' }),
  },
  'DATABASES SET': {
    usage: 'database spread|split|whole [GROUP id]',
    does:
      'Sets the mode of a database. Moves no data, and replies at the end. GROUP: where it is whole, if it is empty ' +
      'and that group has slots. The reply names the group.',
    patienceMs: PATIENCE_MS,
    run({ args, options }) {
      const mode = DATABASE_MODES.find((each) => each === args[1].toLowerCase());
      const named = options.get('GROUP');
      if (mode === undefined) return error('ERR the mode is spread, split or whole');
      if (named !== undefined && mode !== 'whole') return error('ERR only a whole database has a group');
      const set = (group: number | null): ConfigReply =>
        withInteger(args[0], 0, (database) => operate({ does: 'set-database-mode', database, mode, group }));
      return named === undefined ? set(null) : withInteger(named, 0, set);
    },
  },
  'DATABASES DIVIDE': {
    usage: 'database',
    does: 'Lets moves divide a database although it uses several slots together.',
    run: ({ args }) => withInteger(args[0], 0, (database) => propose({ does: 'allow-division', database })),
  },
  'DATABASES FORGET': {
    usage: 'database',
    does: 'Forgets that a database has used several slots together, and undoes DATABASES DIVIDE.',
    run: ({ args }) => withInteger(args[0], 0, (database) => propose({ does: 'forget-uses', database })),
  },
  'DATABASES KEEP': {
    usage: 'database',
    does: 'Begins to make a database whole for SLOTCACHE WHOLE, and replies at once. Repeating it changes nothing.',
    run: ({ args, state }) => withInteger(args[0], 0, (database) => keepWhole(state, database)),
  },
  'DATABASES NOTE': {
    usage: 'database transaction|command|script example',
    does: 'Reports that a database has used several slots together. Repeating it changes nothing.',
    run: ({ args, state }) => withInteger(args[0], 0, (database) => noteUse(state, database, args[1], args[2])),
  },
};

function keepWhole(state: ConfigState, database: number): ConfigReply {
  const entry = state.view.databases.entryOf(database);
  if (entry?.mode === 'whole' || entry?.change !== undefined) return value(state.view.version);
  return propose({ does: 'set-database-mode', database, mode: 'whole', group: null });
}

/** Nodes repeat a note until the view has it, so one that would change nothing must stay out of the log. */
function noteUse(state: ConfigState, database: number, word: string, example: string): ConfigReply {
  const use = CROSS_SLOT_USES.find((each) => each === word.toLowerCase());
  if (use === undefined) return error('ERR the use is transaction, command or script');
  if (state.view.databases.entryOf(database)?.uses?.[use] !== undefined) return value(state.view.version);
  const command = { does: 'note-use', database, use, example: printableUpTo(example, EXAMPLE_CHARS_MAX) } as const;
  const trial = state.apply(command, { atMs: 0, by: '' });
  return trial.accepted ? propose(command) : error(refusalText(trial));
}
