/**
 * The front: the program `slotcache` has all verbs of cachectl, with the same handlers. It shows only the daily ones, and gives
 * each thing one word. The former words still work, but its help leaves them out.
 *
 * `backups` means those of the platform if an admin is named, and otherwise those of one cluster.
 */
import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { DUMP_VERBS, fail } from './dump/verbs';
import { EXIT, Failure } from './failure';
import { FRONT_HELP, OTHER_PROGRAMS_HELP } from './help';
import { RECOVER_VERB } from './recover';
import { LIST_SETTINGS, UNSET_SETTING } from './setting-verbs';
import type { NamedVerb } from './verb';

const FORMER_WORDS = ['dump', 'dumps', 'restore', 'recover'];
const [DUMP, DUMPS, RESTORE] = DUMP_VERBS;

const COMMON_VERBS: readonly NamedVerb[] = [
  UNSET_SETTING,
  LIST_SETTINGS,
  { ...RECOVER_VERB, name: 'configs recover', standsFor: 'recover' },
  {
    kind: 'read',
    name: 'keys largest',
    description: 'the largest keys and prefixes of a cluster, from a snapshot of its replicas',
    options: [
      ['--top <count>', 'how many are listed (20; at most 1000)'],
      ['--prefix <text>', 'only keys that begin so'],
      [
        '--server-password-file <file>',
        'password of the data nodes, if it differs (env: CACHECTL_SERVER_PASSWORD_FILE)',
      ],
    ],
    steps: async (context, _words, options) =>
      (await import('./largest-keys')).showLargestKeys(context, options).catch(fail),
  },
];

const BACKUP_VERBS: readonly NamedVerb[] = [
  { ...DUMPS, name: 'backups list', options: [] },
  { ...DUMP, name: 'backups create', standsFor: 'dump' },
  {
    ...RESTORE,
    name: 'backups restore',
    syntax: '[backups...]',
    description:
      "load a scheduled backup by its name or 'latest'; or files, standard input, or data that were set aside",
    steps(context, _words, options) {
      const { args, login } = context;
      const isName =
        args.length === 1 && options.backup === undefined && login?.backups !== undefined && !args[0].includes('/');
      if (!isName || !existsSync(args[0]))
        return RESTORE.steps!(context, isName ? [] : args, isName ? { ...options, backup: args[0] } : options);
      // An old download with that name must not take the place of the latest backup.
      if (args[0] !== 'latest') return RESTORE.steps!(context, args, options);
      throw new Failure(EXIT.usage, "there is a file 'latest' here. Write ./latest for it, or go to another folder");
    },
  },
  {
    kind: 'read',
    name: 'backups delete',
    syntax: '<name>',
    description: 'delete a scheduled backup',
    steps: (context) => DUMPS.steps!(context, [], { delete: context.args[0] }),
  },
  {
    kind: 'read',
    name: 'backups accept-drop',
    description: 'accept that the backups have become much smaller, so that the larger ones expire',
    steps: (context) => DUMPS.steps!(context, [], { acceptDrop: true }),
  },
];

/** The verbs that only the front has. */
export function frontVerbs(usesAdmin: boolean): readonly NamedVerb[] {
  return usesAdmin ? COMMON_VERBS : [...COMMON_VERBS, ...BACKUP_VERBS];
}

/** Options count before the environment. */
export function namesAdmin(args: readonly string[], environment: NodeJS.ProcessEnv): boolean {
  if (args.some((word) => /^--(admin|token|cluster)(=|$)/.test(word))) return true;
  if (args.some((word) => /^--(servers|node-dir|standalone|survivor)(=|$)/.test(word))) return false;
  return ['ADMIN', 'TOKEN', 'CLUSTER'].some((name) => environment[`CACHECTL_${name}`]);
}

/** Must be called when the program has all its verbs. */
export function dressAsFront(program: Command, args: readonly string[], usesAdmin: boolean): void {
  const describe = (name: string, text: string) =>
    program.commands.find((each) => each.name() === name)!.description(text);
  describe(
    'status',
    "is it well, how full and how busy, its machines and its last backup; --wide adds the config servers' view",
  );
  describe('settings', 'settings of the cluster and of its daemons');
  describe('keys', 'the largest keys; on the platform also single keys');
  if (!usesAdmin)
    describe('backups', 'backups of the cluster; with --admin, --token or --cluster those of the platform');
  const full = program.createHelp();
  program.configureHelp({ visibleCommands: (command) => full.visibleCommands(command).filter(isCurrent) });
  program.helpCommand(true).showHelpAfterError(true);
  if (args.includes('--all')) program.addHelpText('after', OTHER_PROGRAMS_HELP);
  else program.helpInformation = () => FRONT_HELP;
}

export function isCurrent(command: Command): boolean {
  return command.parent?.parent !== null || !FORMER_WORDS.includes(command.name());
}
