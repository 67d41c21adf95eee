/**
 * The verbs for the modes of databases.
 */
import { CONTROL_WORDS } from '../../platform/api';
import type { DatabaseSetReply } from '../../nodes/config';
import { DATABASE_MODES } from '../../slots';
import { countText } from './move-texts';
import { MOVING, queueMoves, VIA } from './move-verbs';
import { textOf } from './present';
import { change, long, read, type Verb, type VerbContext, type VerbOptions } from './verb';

export const DATABASE_VERBS: readonly Verb[] = [
  read('databases list', '', 'modes, keys, and the uses of several slots together', { steps: listDatabases }),
  long('databases set', '<database> <mode>', 'spread (default); split, for caches; or whole, which is like one Redis', {
    options: [['--group <group>', 'the group of a whole database; it moves there if necessary'], VIA],
    choices: { mode: DATABASE_MODES },
    steps: setMode,
  }),
  long('databases move', '<database> <group>', 'move a whole database to a group', {
    options: MOVING,
    steps: queueMoves,
  }),
  change('databases divide', '<database>', 'let moves divide it although it uses several slots together'),
  change('databases forget', '<database>', 'forget these uses, and undo divide'),
];

async function listDatabases(context: VerbContext): Promise<void> {
  const rows = await context.control.read('DATABASES LIST');
  if (rows.length === 0) return context.show(rows, 'all databases are spread, and no keys were found');
  const table = rows.map(({ database, group, keys, 'may-divide': mayDivide, mode, uses }) => ({
    database,
    mode,
    group,
    keys: keys === null ? 'unknown' : countText(keys),
    uses: [...uses.map(({ use }) => use), ...(mayDivide === 'yes' ? ['may be divided'] : [])],
  }));
  const examples = rows.flatMap(({ database, uses }) =>
    uses.map(({ example, use }) => `database ${database}, ${use}: ${example}`),
  );
  context.show(rows, [textOf(table), ...examples].join('\n'));
}

async function setMode(context: VerbContext, words: readonly string[], options: VerbOptions): Promise<void> {
  let reply = (await context.control.send(words, 'with-id')) as DatabaseSetReply;
  const { group } = options;
  if (typeof group === 'string' && Number(group) !== reply.group) {
    context.say(`${modeText(reply)}; moving it to group ${group}`);
    const move = CONTROL_WORDS['databases move']([String(reply.database), group], options);
    await queueMoves({ ...context, show: (_, text) => context.say(text) }, move, options);
    reply = { ...reply, group: Number(group) };
  }
  context.show(reply, modeText(reply));
}

function modeText({ database, group, mode }: DatabaseSetReply): string {
  return `database ${database} is ${mode}${group === null ? '' : `, in group ${group}`}`;
}
