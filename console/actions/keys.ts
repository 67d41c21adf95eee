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
    option('match', 'Only keys that match', { placeholder: 'all', hint: 'Such as cart:*. It covers all databases.' }),
    option('only-missing', 'Only keys that do not exist now', { kind: 'check' }),
    option('flush', 'Delete the keys that were created later', { kind: 'check' }),
    option('force', 'Even if they may not fit', { kind: 'check' }),
  ],
  review: IS_SINGLE ? 'change' : 'plan',
  request({ at, cluster: name, flush, force, match, 'only-missing': missing }) {
    const options = { at, ...given({ match }), onlyMissing: missing !== '', flush: flush !== '', force: force !== '' };
    return IS_SINGLE
      ? api('POST /changes', { verb: 'backups restore', args: [], options, dryRun: true })
      : api('POST /plans/undo', { name, ...options });
  },
});
