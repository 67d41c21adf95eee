/**
 * The verbs that begin, verify and stop a dual write. Their steps are loaded when they run, because the survey needs the table
 * of commands and the feeds of the mirror.
 */
import { refuseOtherWriters } from '../../../operations/import/other-writers';
import { retrySwitch } from '../../../operations/import/retry-switch';
import { change, long, operationOf, showVersion, type LocalVerb, type Verb } from '../verb';

const ACCESS_OPTIONS: NonNullable<Verb['options']> = [
  ['--master-name <name>', 'the master, if the address is a Sentinel that has several'],
  [
    '--source-password-file <file>',
    'password of the other server (env: CACHECTL_SOURCE_PASSWORD, or CACHECTL_TARGET_PASSWORD with --to)',
  ],
  ['--sentinel-password-file <file>', 'password of its Sentinels (env: CACHECTL_SENTINEL_PASSWORD)'],
  ['--source-ca <file>', 'authorities of the other server, PEM (default: the public ones)'],
  ['--source-name <name>', 'the name in its certificate (default: the host of the URL)'],
];

export const COMPRESSION_VERB: LocalVerb = {
  kind: 'local',
  name: 'compression',
  syntax: '<source>',
  description: 'estimate what value-compression saves on an RDB file, or on the Redis at host:port or at a URL',
  options: ACCESS_OPTIONS,
  run: async (context, [source], options) => (await import('./estimate')).showEstimate(context, source, options),
};

const OPTIONS: NonNullable<Verb['options']> = [
  ['--check', 'only examine the other server, and say what would be in the way'],
  ['--feed <feed>', 'replication, tracking, notifications, or none for a plain copy (default: the first that works)'],
  ['--skip-unknown-keys', 'leave out and count the keys of types that the target lacks'],
  ...ACCESS_OPTIONS,
  [
    '--server-password-file <file>',
    'password of the data nodes, if a mirror must be started (env: CACHECTL_SERVER_PASSWORD)',
  ],
];

export const IMPORT_VERB = long(
  'import',
  '<address>',
  'check the Redis at redis[s]://user:password@host:port, copy it into this cluster, keep the copy current, and verify it',
  {
    daily: ['start', 'copy the data of a Redis into the cluster, while it serves'],
    options: [
      ['--switch', 'then let this cluster answer, and end the import; all clients must use the proxies by then'],
      ['--with-settings', 'also copy its users with their passwords, and the settings on which applications may rely'],
      [
        '--force',
        'even if this cluster has keys, which will be replaced; with --switch, even if others still write to that Redis',
      ],
      ...OPTIONS,
    ],
    steps: async (...call) => (await import('./steps')).importAll(...call),
  },
);

export const START_VERB = long('dualwrite start', '', 'begin to move all data from or to another Redis', {
  options: [
    ['--from <address>', 'move in from this server: host:port, or a URL as for import'],
    ['--to <address>', 'move out to this server'],
    ['--force', 'even if the target has keys, which will be replaced'],
    ...OPTIONS,
  ],
  steps: async (...call) => (await import('./steps')).startDualWrite(...call),
});

export const VERIFY_VERB = change(
  'dualwrite verify',
  '',
  'compare all keys of both sides; names and repairs those that differ',
  {
    steps: async (context) => (await import('./progress')).verify(context),
  },
);

export const setMode: NonNullable<Verb['steps']> = async (context, words, { force }) => {
  const operation = operationOf(context);
  const attempt = () => context.control.send(words, 'with-id');
  // An admin looks for other writers and repeats the attempt itself, because its console needs both too.
  const isManaged = context.managed !== undefined;
  if (force !== true && !isManaged && /^target-first$/i.test(words[2])) await refuseOtherWriters(operation);
  const version = await (isManaged ? attempt() : retrySwitch(operation, attempt));
  showVersion(context, version);
};

export const stopDualWrite: NonNullable<Verb['steps']> = async (context, words) => {
  const version = await context.control.send(words, 'with-id');
  if (context.managed !== undefined) await (await import('./managed')).removeMirror(context.managed);
  showVersion(context, version);
};
