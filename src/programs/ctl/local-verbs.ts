/**
 * The verbs that need neither the config servers nor an admin.
 */
import { Option } from 'commander';
import { decodeText } from '../../base';
import { completionScript, SHELLS, type Shell } from './completion';
import { EXIT, Failure } from './failure';
import { readUserFile } from './platform/spec-file';
import type { LocalVerb } from './verb';

export const LOCAL_VERBS: readonly LocalVerb[] = [
  {
    kind: 'local',
    name: 'node',
    description: "run one machine of a cluster; 'slotcache node --help' has its options",
    daily: ['start', 'run one machine of a cluster: --peers a,b,c --secret-file FILE'],
    // bin/slotcache.ts starts a machine, which has a parser of its own.
    run() {
      throw new Failure(EXIT.usage, "'node' must be the first word");
    },
  },
  {
    kind: 'local',
    name: 'run',
    syntax: '[command...]',
    description: "run a program with the Redis of its project in REDIS_URL; 'slotcache run --help' has its options",
    daily: ['start', 'give a program its REDIS_URL: run --project shop -- COMMAND'],
    options: [['--project <name>', 'the name of your application']],
    run() {
      throw new Failure(EXIT.usage, "'run' must be the first word after 'slotcache'");
    },
  },
  {
    kind: 'local',
    name: 'stop',
    description: 'stop the local servers of a project; the data of openRedis stay',
    options: [new Option('--project <name>', 'the name of your application').makeOptionMandatory()],
    run: async (context, _args, { project }) =>
      (await import('./project/servers')).stopProject(context, String(project)),
  },
  {
    kind: 'local',
    name: 'upload',
    description: 'copy the local Redis of a project to the server that the environment names',
    options: [
      new Option('--project <name>', 'the name of your application').makeOptionMandatory(),
      ['--replace', 'also replace keys that the server has already'],
    ],
    run: async (context, _args, options) => (await import('./project/upload')).upload(context, options),
  },
  {
    kind: 'local',
    name: 'url',
    description:
      'on a machine of slotcache node: wait until the cluster serves, and print the URL for applications; with --tls, that of the TLS port',
    daily: ['start', 'print the address for applications'],
    options: [
      ['--only', 'end all other passwords of the user default, such as that of a former secret'],
      ['--force', 'with --only: even if clients still use such a password'],
      ['--sentinel', 'print what a client in Sentinel mode needs, as variables for its environment'],
      new Option('--direct', 'with --sentinel: the master name that skips the proxy while one group has all slots')
        .implies({ sentinel: true })
        .conflicts('haproxy'),
      new Option('--haproxy', 'print a whole configuration for HAProxy').conflicts('sentinel'),
      ['--zone <zone>', 'prefer the proxies of this zone, in which the application runs'],
      new Option(
        '--user <name>',
        'the address for this user, in place of default; this works at any cluster',
      ).conflicts('only'),
      ['--user-password-file <file>', 'with --user: its password, which the cluster knows only as a hash'],
    ],
    async run({ login, say, show, timeoutMs }, _args, options) {
      const { awaitUrl } = await import('./url');
      const { text, value } = await awaitUrl(login, timeoutMs, { ...options, tls: login.tls === true }, say);
      show(value, text);
    },
  },
  {
    kind: 'local',
    name: 'completion',
    syntax: '<shell>',
    choices: { shell: SHELLS },
    description: 'print the completion script of a shell (bash, zsh or fish)',
    run: ({ print, program }, [shell]) => print(completionScript(shell as Shell, program)),
  },
  {
    kind: 'local',
    name: 'trace',
    syntax: '<file>',
    description: 'print a log or an error of this version with the files and lines of the source in its stack traces',
    run: async ({ print }, [path]) => print((await import('./trace')).withSourceLines(decodeText(readUserFile(path)))),
  },
  {
    kind: 'local',
    name: 'help',
    syntax: '[command]',
    description: 'print the daily verbs, or the help of one verb',
    options: [['--all', 'list all verbs, and the options of every command']],
    run({ print, program }, [name], { all }) {
      const command = program.commands.find((each) => each.name() === name) ?? program;
      const help = command.createHelp();
      print(all === true ? help.formatHelp(command, help) : command.helpInformation());
    },
  },
];
