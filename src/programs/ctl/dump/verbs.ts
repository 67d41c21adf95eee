/**
 * The verbs that back up and restore a cluster without an admin. Their steps are loaded when they run, because they need
 * the storage engine.
 */
import { existsSync } from 'node:fs';
import { CacheError, realClock, SECOND_MS } from '../../../base';
import { Refusal } from '../../../operations/control/refusal';
import { timeText } from '../../../parts/documents';
import { api } from '../../../platform/api';
import { EXIT, Failure } from '../failure';
import { planAndRun } from '../platform/tasks';
import { type Heading, type ManagedCluster, type Verb, type VerbContext, type VerbOptions } from '../verb';
import { choiceOf } from './choice';

export const STANDALONE = [
  '--standalone <address>',
  'in place of a cluster: one cache-server, with --password-file',
] as const;

export const SERVER_PASSWORD = [
  '--server-password-file <file>',
  'password of the data nodes, if it differs (env: CACHECTL_SERVER_PASSWORD_FILE)',
] as const;

const PASSES = [
  ['--earlier', 'with --at: if a clock was set back and that time came twice, the first'],
  ['--later', 'the same, for the last'],
] as const;

const OF_PLATFORM = "the backups of the platform are under 'slotcache clusters backups'";

export const DUMP_VERBS: readonly (Heading | Verb)[] = [
  {
    name: 'backups',
    description: 'backups of a cluster without an admin',
    daily: ['change', 'list, create and restore backups; undo with restore --at 10m'],
    usageHint: OF_PLATFORM,
  },
  {
    kind: 'read',
    name: 'backups list',
    description: 'on a machine of slotcache node: list the scheduled backups, newest first',
    steps: async (context) => (await stepsFor(context)).listDumps(context).catch(fail),
  },
  {
    kind: 'read',
    name: 'backups create',
    syntax: '[file]',
    description:
      "back up the keys, functions, users and settings: to a file, to the machine's destination, or with - to standard output",
    options: [
      ['--at <time>', 'the keys as they were at that time, as for `backups restore`'],
      ['--match <pattern>', 'with --at: only these keys'],
      ...PASSES,
      SERVER_PASSWORD,
      [
        '--survivor <address>',
        'without config servers: find the groups through this data node; the last writes may be missing',
      ],
      ['--keep <count>', 'for cron: write FILE-TIME.dump, and keep so many; code 5 if it is far smaller than the last'],
      STANDALONE,
    ],
    async steps(context, _words, options) {
      await stepsFor(context);
      return (await import('./create')).dump(context, context.args.at(0), options).catch(fail);
    },
  },
  {
    kind: 'change',
    name: 'backups restore',
    syntax: '[backups...]',
    description:
      "go back to a time with --at; or load a scheduled backup by its name or 'latest', files, standard input, or data that were set aside",
    options: [
      ['--at <time>', 'in place of a backup: the keys as they were at 14:20, at 2027-01-31T14:20:05Z, or 10m ago'],
      ['--match <pattern>', "only the keys that match, as in 'cart:*'; all others stay"],
      ['--database <numbers>', 'only the keys of these databases, as in 2 or 0,1'],
      [
        '--of-restore',
        'with --at: only the keys that the restore, `keys delete` or `keys expire` of that time has changed',
      ],
      ...PASSES,
      ['--only-missing', 'only the keys that do not exist now; no key is overwritten'],
      ['--only-expiry', 'with --at: keys that would now expire sooner get that expiry back, and no value changes'],
      ['--yes', 'with --at, --match, --database or --only-missing: do not ask'],
      ['--backup <name>', "in place of a file: a scheduled backup of slotcache node, or 'latest'"],
      ['--with-settings', 'also restore users, settings, slot rules and database modes'],
      ['--proxy <address>', 'the proxy that gets the keys (default: a registered one)'],
      ['--proxy-password-file <file>', 'its password, if it differs (env: CACHECTL_PROXY_PASSWORD_FILE)'],
      ['--replace', 'even if the cluster has keys; those with the same names are replaced'],
      [
        '--flush',
        'delete all keys first; with --at, --match or --database, only the chosen keys that were created later',
      ],
      ['--skip-unknown-keys', 'leave out the keys of types that slotcache lacks'],
      [
        '--force',
        'even if keys of one group may be divided, the data may not fit, a value is too large to be compared, --flush leaves little, or lost writes were not acknowledged',
      ],
      ['--abandon', 'load nothing: keep the keys that an interrupted restore has left, so that backups go on'],
      SERVER_PASSWORD,
      STANDALONE,
    ],
    steps: (context, _words, options) => (options.abandon === true ? abandon : restore)(context, options),
  },
  {
    kind: 'read',
    name: 'backups delete',
    syntax: '<name>',
    description: 'delete a scheduled backup',
    steps: async (context) => (await stepsFor(context)).deleteDump(context, context.args[0]).catch(fail),
  },
  {
    kind: 'read',
    name: 'backups accept-drop',
    description: 'accept that the backups have become much smaller, so that the larger ones expire',
    steps: async (context) => (await stepsFor(context)).acceptDrops(context).catch(fail),
  },
];

/** Who names an admin means its backups. These verbs would take the name of a cluster for a file, and use another cluster. */
function stepsFor({ namesAdmin }: VerbContext) {
  if (namesAdmin !== true) return import('./steps');
  throw new Failure(
    EXIT.usage,
    `an admin, a token or --cluster is given, and ${OF_PLATFORM}. For a cluster without an admin, add --servers or --node-dir`,
  );
}

async function restore(context: VerbContext, options: VerbOptions): Promise<void> {
  const { args, login, managed } = context;
  if (managed !== undefined && args.length === 0 && options.at !== undefined) return undoManaged(managed, options);
  const { restoreFiles } = await stepsFor(context);
  const mayBeName =
    args.length === 1 && options.backup === undefined && login?.backups !== undefined && !args[0].includes('/');
  if (mayBeName && !existsSync(args[0])) return restoreFiles(context, [], { ...options, backup: args[0] }).catch(fail);
  // An old download with that name must not take the place of the latest backup.
  if (mayBeName && args[0] === 'latest')
    throw new Failure(EXIT.usage, "there is a file 'latest' here. Write ./latest for it, or go to another folder");
  return restoreFiles(context, args, options).catch(fail);
}

async function undoManaged({ admin, name }: ManagedCluster, options: VerbOptions): Promise<void> {
  const { flushes: flush, isForced: force, onlyExpiry, pattern, ...choice } = choiceOf(options);
  if (onlyExpiry)
    throw new Failure(EXIT.usage, 'the admin has no --only-expiry; name the config servers with --servers');
  const second = (await import('./moment')).secondOf(String(options.at), realClock.wallMs());
  const at = timeText(Math.round(second * SECOND_MS));
  const request = api('POST /plans/undo', { ...choice, name, at, match: pattern ?? undefined, flush, force });
  return planAndRun(admin, request, options);
}

/** The config servers advise this in every setup, so it also works through an admin. */
async function abandon({ args, control, show }: VerbContext, options: VerbOptions): Promise<void> {
  if (args.length > 0 || (options.backup ?? options.standalone) !== undefined)
    throw new Failure(EXIT.usage, '--abandon takes no backup, and is only for a cluster');
  show(await control.change('RESTORE END'), 'the keys stay as they are, and backups go on');
}

/** Errors of nodes and of files are neither bugs nor wrong usage. */
export function fail(error: Error): never {
  if (error instanceof Refusal) throw error;
  throw error instanceof CacheError || 'syscall' in error ? new Failure(EXIT.refused, error.message) : error;
}
