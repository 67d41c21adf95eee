/**
 * The actions on keys.
 */
import { api } from '../../src/platform/api';
import { IS_SINGLE } from '../core/mode';
import { path } from '../core/paths';
import { action, argument, CLUSTER, given, option, type Values } from './action';

const KEY = argument('key', 'Key', { hint: 'Write a byte as \\xff, and a backslash as \\\\.' });
const DATABASE = option('database', 'Database', { kind: 'number', placeholder: '0' });

/** The screen of a key reads it again only when its address changes. */
const next = (_: unknown, { cluster, database, key }: Values): string =>
  path`#/clusters/${cluster}/keys/${key}?database=${database}&read=${Date.now()}`;

export const expireKey = action({
  verb: 'keys expire',
  title: 'Set expiry',
  text: 'The key is deleted after this time, unless the application sets another.',
  role: 'write-keys',
  success: 'The expiry is set',
  fields: [
    CLUSTER,
    KEY,
    argument('seconds', 'Seconds', { hint: 'An hour is 3600. Write never to keep the key.' }),
    DATABASE,
  ],
  request: ({ cluster, key, seconds, ...rest }) =>
    api('POST /clusters/{cluster}/keys/expire', { cluster, key, seconds, ...given(rest) }),
  next,
});

export const deleteKey = action({
  verb: 'keys delete',
  title: 'Delete key',
  text: 'It goes at once, with its whole value.',
  role: 'write-keys',
  fields: [CLUSTER, KEY, DATABASE],
  ...(!IS_SINGLE && { confirm: 'cluster' }),
  success: 'The key is deleted',
  request: ({ cluster, key, ...rest }) => api('POST /clusters/{cluster}/keys/delete', { cluster, key, ...given(rest) }),
  next,
});

export const undoKeys = action<unknown>({
  verb: 'backups restore',
  title: 'Undo changes of keys',
  text: 'Brings keys back as they were at a past second, from the history of the data nodes. You first see what would change.',
  fields: [
    { ...CLUSTER, place: 'cluster' },
    option('at', 'Back to', { kind: 'time', isRequired: true }),
    option('match', 'Only keys that match', { placeholder: 'all', hint: 'Such as cart:*.' }),
    option('database', 'Only these databases', { placeholder: 'all', hint: 'Such as 0, or 0,3.' }),
    option('pass', 'If that second came twice', {
      kind: 'flag',
      choices: ['earlier', 'later'],
      hint: 'This is needed only if the clock was set back.',
    }),
    option('of-restore', 'Only keys that the restore begun at that time has changed', { kind: 'check' }),
    option('only-missing', 'Only keys that do not exist now', { kind: 'check' }),
    option('flush', 'Delete the keys that were created later', { kind: 'check' }),
    option('force', 'Even if they may not fit', { kind: 'check' }),
  ],
  review: IS_SINGLE ? 'change' : 'plan',
  endsLater: true,
  request({
    at,
    cluster: name,
    database,
    flush,
    force,
    match,
    'of-restore': ofRestore,
    'only-missing': missing,
    pass,
  }) {
    const checks = {
      ofRestore: ofRestore !== '',
      onlyMissing: missing !== '',
      flush: flush !== '',
      force: force !== '',
    };
    const common = { at, ...given({ match }), ...checks };
    const list = database.split(',').map((each) => each.trim());
    if (IS_SINGLE) {
      // As on the command line, an option that is not chosen is absent.
      const chosen = Object.entries({ ...common, database: list.join(), ...(pass && { [pass]: true }) });
      const options = Object.fromEntries(chosen.filter(([, value]) => value));
      // A page without TLS has no `randomUUID`.
      const preview = crypto.getRandomValues(new Uint32Array(2)).join('-');
      return api('POST /changes', { verb: 'backups restore', args: [], options, dryRun: true, preview });
    }
    // What is no number stays text, so that the API refuses it.
    const databases = list.map((each) => (/^\d+$/.test(each) ? Number(each) : each));
    return api('POST /plans/undo', { name, ...common, ...(database && { databases }), ...given({ pass }) });
  },
});
