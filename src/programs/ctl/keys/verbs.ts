/**
 * The verbs for the keys of a cluster. Their steps are loaded when they run, because they need the storage engine.
 */
import { fail, SERVER_PASSWORD, STANDALONE } from '../dump/verbs';
import { deleteOneKey, expireOneKey } from '../platform/key-verbs';
import { ONE_OF_PROJECT, orAtProject } from '../project/options';
import type { Heading, Verb } from '../verb';

const SWEEP_OPTIONS = [
  ['--database <numbers>', 'only the keys of these databases, as in 2 or 0,1 (default: all; for one key: 0)'],
  ['-y, --yes', 'do not ask'],
  ['--proxy <address>', 'the proxy that gets the commands (default: a registered one)'],
  ['--proxy-password-file <file>', 'its password, if it differs (env: CACHECTL_PROXY_PASSWORD_FILE)'],
  SERVER_PASSWORD,
  STANDALONE,
  ...ONE_OF_PROJECT,
] as const;

const sweep: NonNullable<Verb['steps']> = async (context, _words, options) =>
  orAtProject(context, options, (await import('./sweep')).sweepKeys).catch(fail);

export const KEY_VERBS: readonly (Heading | Verb)[] = [
  {
    name: 'keys',
    description: 'find the largest keys, and delete or expire many; on the platform also single keys',
    daily: ['look', 'find the largest keys, or remove some: keys largest, keys delete'],
  },
  {
    kind: 'read',
    name: 'keys largest',
    description: 'the largest keys and prefixes of a cluster, from a snapshot of its replicas',
    options: [
      ['--top <count>', 'how many are listed (20; at most 1000)'],
      ['--prefix <text>', 'only keys that begin so'],
      SERVER_PASSWORD,
      ...ONE_OF_PROJECT,
    ],
    steps: async (context, _words, options) =>
      orAtProject(context, options, (await import('./largest')).showLargestKeys).catch(fail),
  },
  {
    kind: 'change',
    name: 'keys delete',
    syntax: '<pattern> [key]',
    description:
      "delete the keys that match, as in 'cart:*': it shows them first, goes gently, and prints the undo. On the platform, give a cluster and one key instead",
    options: SWEEP_OPTIONS,
    withAllArguments: deleteOneKey,
    steps: sweep,
  },
  {
    kind: 'change',
    name: 'keys expire',
    syntax: '<pattern> <time> [seconds]',
    description:
      "the same, but they expire after a time such as 90s, 30m or 7d, unless they would sooner. On the platform, give a cluster, one key, and seconds or 'never' instead",
    options: SWEEP_OPTIONS,
    withAllArguments: expireOneKey,
    steps: sweep,
  },
];
