/**
 * The actions on one key.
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
