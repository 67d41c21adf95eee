/**
 * The program behind `slotcache <verb>` and `cachectl`: its options, the tree of commands built from the table of verbs, and how a
 * call runs.
 *
 * Replies go to standard output. Everything else (errors, progress, help that was not requested) goes to
 * standard error, so that a pipe receives only replies. Exit codes: 0 done, 1 refused, 2 wrong usage, 3 no
 * config server or admin could answer, 4 not finished in time; and from `check`, 5 degraded, 6 failing.
 */
import { Argument, Command, CommanderError, InvalidArgumentError, Option } from 'commander';
import { addressText } from '../../net';
import type { EventRow } from '../../nodes/config';
import { Caller, type CallerOptions } from '../../operations/control/caller';
import { ConfigClient, type Plain } from '../../operations/control/client';
import { isRefusal, Refusal } from '../../operations/control/refusal';
import { CONTROL_WORDS } from '../../platform/api';
import { decodeText, readSecretFile, shownWord, VERSION, withoutCredentials } from '../../base';
import { joinAddresses, joinOptionAddresses } from './addresses';
import { completionScript, SHELLS, type Shell } from './completion';
import { EXIT, Failure, failureOf } from './failure';
import { eventsText, followEvents, pollEvents, showProgress } from './follow';
import { dressAsFront, frontVerbs, namesAdmin } from './front';
import { COMPRESSION_VERB } from './import/verbs';
import { callerOptions, type ConfigLogin, type TcpAddress } from './login';
import { findMachineLogin } from './machine-login';
import { adminClient, sendToAdmin, transfer, type AdminOptions } from './platform/admin-caller';
import { readUserFile } from './platform/spec-file';
import type { AdminContext, PlatformVerb } from './platform/verb';
import { PLATFORM_PARENTS, PLATFORM_VERBS } from './platform/verbs';
import { fitTables, textOf, withChoicesListed } from './present';
import type { Terminal } from './terminal';
import type { Wishes } from './url';
import { sayingWhy, type NamedVerb, type VerbContext, type VerbOptions } from './verb';
import { VERBS } from './verbs';

export type ProgramName = 'slotcache' | 'cachectl';

/** The options of every command. */
interface CommonOptions extends ConfigLogin {
  readonly isFront?: boolean;
  readonly admin: URL;
  readonly token: string;
  /** A managed cluster, whose config servers are reached through the admin. */
  readonly cluster?: string;
  readonly nodeDir?: string;
  readonly json?: boolean;
  readonly wide?: boolean;
  /** The limit is in seconds. */
  readonly timeout?: number;
}

const DEFAULT_SERVERS: readonly TcpAddress[] = [{ host: '127.0.0.1', port: 6390 }];
const DEFAULT_ADMIN = 'http://127.0.0.1:6399';
const TIMEOUT_SECONDS = 5;
/** A long change replies only when it is complete. */
const LONG_TIMEOUT_SECONDS = 60;
const EVENTS_SHOWN = 20;
const PARENTS: Readonly<Record<string, string>> = {
  groups: 'groups of servers: one master, its replicas',
  slots: 'slots, and which group owns them',
  databases: 'databases, and how their keys are placed',
  moves: 'slots on their way to another group',
  strays: 'keys in slots of other groups',
  machines: 'the machines, and which of them may stop',
  nodes: 'data nodes, and their health',
  proxies: 'proxies that follow the view',
  users: 'users of the proxies',
  common: 'settings and function libraries of all servers',
  dualwrite: 'moving in from another Redis, or out to one',
  failover: 'changes of master',
  settings: 'settings of the cluster',
  configs: 'the config servers themselves',
  ...PLATFORM_PARENTS,
};

/** Runs one call. Resolves with the exit code; rejects only because of a bug. */
export async function runProgram(
  args: readonly string[],
  terminal: Terminal,
  name: ProgramName = 'cachectl',
): Promise<number> {
  const program = makeProgram(terminal, args, name);
  try {
    await parse(program, args);
    return EXIT.done;
  } catch (error) {
    // Before it had verbs, slotcache ended with this code for an unknown word.
    const lacksVerb = name === 'slotcache' && !program.commands.some((each) => args.includes(each.name()));
    if (lacksVerb && error instanceof CommanderError && error.code === 'commander.unknownCommand') return EXIT.refused;
    if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.done : EXIT.usage;
    const { exitCode, message } = failureOf(error);
    terminal.err(`${program.name()}: ${withChoicesListed(message)}\n`);
    return exitCode;
  }
}

export async function parse(program: Command, args: readonly string[]): Promise<void> {
  const words = joinTlsField(joinOptionAddresses(withCommonAbandon(args.map(trimFileMarks))));
  const isFullHelp = program.name() === 'slotcache' && words.join(' ') === 'help --all';
  await program.parseAsync(isFullHelp ? ['help'] : words, { from: 'user' });
}

/** `backups restore` is another verb on the platform. With `--abandon` it is that of the cluster in every setup, as the config servers advise. */
function withCommonAbandon(args: readonly string[]): string[] {
  return args.filter((word, i) => !(word === 'backups' && args[i + 1] === 'restore' && args.includes('--abandon')));
}

/**
 * After a verb that takes a spec, `--tls` is the field of that spec. Commander would take it for the common option of the
 * same name, unless it is joined to its value.
 */
function joinTlsField(args: readonly string[]): readonly string[] {
  const verb = args.findIndex((word, i) => /^(clusters (create|set)|backups restore)$/.test(`${word} ${args[i + 1]}`));
  const at = verb < 0 ? -1 : args.indexOf('--tls', verb);
  if (at < 0) return args;
  const hasValue = /^(yes|no|true|false)$/i.test(args[at + 1] ?? '');
  return [...args.slice(0, at), `--tls=${hasValue ? args[at + 1] : 'yes'}`, ...args.slice(at + (hasValue ? 2 : 1))];
}

export function makeProgram(terminal: Terminal, args: readonly string[] = [], name: ProgramName = 'cachectl'): Command {
  const isFront = name === 'slotcache';
  const usesAdmin = !isFront || namesAdmin(args, process.env);
  const program = new Command(name)
    .description('Reads and changes the control plane of a slotcache cluster, or the platform that manages clusters.')
    .version(`${name} v=${VERSION}`, '-v, --version')
    .hook('preAction', completeLogin)
    .hook('preAction', (command) =>
      fitTables(terminal.redraw !== undefined && command.opts<CommonOptions>().wide !== true),
    )
    .exitOverride()
    .configureOutput({
      writeOut: terminal.out,
      writeErr: terminal.err,
      outputError: (text, write) => write(withoutPasswords(text, args)),
    })
    .showHelpAfterError(`(${name} --help says more)`);
  addCommonOptions(program);
  const verbs = VERBS.map((verb): NamedVerb => ({ ...verb, standsFor: verb.name }));
  for (const verb of [...verbs, ...(isFront ? frontVerbs(usesAdmin) : [])])
    addCommand(program, verb, (args, options, given) => {
      const common = { ...(options['standalone'] === undefined ? withMachineLogin(given) : given), isFront };
      return perform(terminal, verb, args, options, common).catch((error: unknown) => explainOutage(error, common));
    });
  for (const verb of PLATFORM_VERBS.filter(({ name }) => usesAdmin || !name.startsWith('backups ')))
    addCommand(program, verb, (args, options, common) => verb.run(adminContextOf(terminal, common), args, options));
  addCommand(program, COMPRESSION_VERB, async ([source], options, common) =>
    (await import('./import/estimate')).showEstimate({ ...outputOf(terminal, common), login: common }, source, options),
  );
  addPlainCommands(program, terminal);
  if (isFront) dressAsFront(program, args, usesAdmin);
  return program;
}

/** These commands are in no table, because each needs something else. */
function addPlainCommands(program: Command, terminal: Terminal): void {
  program
    .command('raw')
    .argument('<words...>', 'words of the API; HELP lists them')
    .description('send words unchanged')
    .action(async (words: string[], _, command: Command) => {
      const common = withMachineLogin(command.optsWithGlobals<CommonOptions>());
      const calling = callerOptions(common, (common.timeout ?? TIMEOUT_SECONDS) * 1000);
      show(terminal, await routeOf(common, calling)(words, 'never'), common);
    });
  program
    .command('url')
    .description(
      'on a machine of slotcache node: wait until the cluster serves, and print the URL for applications; with --tls, that of the TLS port',
    )
    .option('--only', 'end all other passwords of the user default, such as that of a former secret')
    .option('--sentinel', 'print what a client in Sentinel mode needs, as variables for its environment')
    .addOption(
      new Option('--direct', 'with --sentinel: the master name that skips the proxy while one group has all slots')
        .implies({ sentinel: true })
        .conflicts('haproxy'),
    )
    .addOption(new Option('--haproxy', 'print a whole configuration for HAProxy').conflicts('sentinel'))
    .action(async (_, command: Command) => {
      const options = command.optsWithGlobals<CommonOptions & Wishes>();
      const limitMs = (options.timeout ?? LONG_TIMEOUT_SECONDS) * 1000;
      const { say, show } = outputOf(terminal, options);
      const { text, value } = await (await import('./url')).awaitUrl(options.nodeDir, limitMs, options, say);
      show(value, text);
    });
  program
    .command('completion')
    .addArgument(new Argument('<shell>', 'bash, zsh or fish').choices(SHELLS))
    .description('print the completion script of a shell')
    .action((shell: Shell) => terminal.out(completionScript(shell, program)));
  program
    .command('trace')
    .argument('<file>', 'a log or an error of this version')
    .description('print that text with the files and lines of the source in its stack traces')
    .action(async (path: string) =>
      terminal.out((await import('./trace')).withSourceLines(decodeText(readUserFile(path)))),
    );
}

function addCommonOptions(program: Command): void {
  program
    .addOption(
      new Option('--servers <addresses>', 'config servers, host:port separated by commas')
        .env('CACHECTL_SERVERS')
        .argParser(parseServers)
        .default(DEFAULT_SERVERS, '127.0.0.1:6390'),
    )
    .addOption(
      new Option('--password <text>', 'password of the config servers')
        .env('CACHECTL_PASSWORD')
        .argParser(trimFileMarks)
        .default(''),
    )
    .addOption(fileOption('password-file', 'a file that has this password'))
    .addOption(
      new Option('--node-dir <directory>', 'instead of these: the --dir of slotcache node, if it is not found')
        .env('CACHECTL_NODE_DIR')
        .argParser(trimFileMarks),
    )
    .addOption(
      new Option('--admin <url>', 'address of cache-admin')
        .env('CACHECTL_ADMIN')
        .argParser(parseUrl)
        .default(new URL(DEFAULT_ADMIN), DEFAULT_ADMIN),
    )
    .addOption(
      new Option('--token <text>', 'token for cache-admin').env('CACHECTL_TOKEN').argParser(parseToken).default(''),
    )
    .addOption(
      new Option('--cluster <name>', 'instead of --servers: a cluster of cache-admin')
        .env('CACHECTL_CLUSTER')
        .argParser(trimFileMarks),
    )
    .option('--json', 'print replies as JSON')
    .option('--wide', 'on a terminal, show all columns of a table in full')
    .option(
      '--timeout <seconds>',
      `how long to wait (${TIMEOUT_SECONDS}, or ${LONG_TIMEOUT_SECONDS} for a long change)`,
      parseSeconds,
    )
    .option('--tls', 'connect under TLS (env: CACHECTL_TLS=yes)')
    .addOption(fileOption('cacert', 'certificate authorities to trust, PEM'))
    .addOption(fileOption('cert', 'client certificate, PEM'))
    .addOption(fileOption('key', 'its private key, PEM'));
}

function fileOption(name: string, description: string): Option {
  const variable = `CACHECTL_${name.toUpperCase().replace('-', '_')}`;
  return new Option(`--${name} <file>`, description).env(variable).argParser(trimFileMarks);
}

/** Reads the file of the password, and CACHECTL_TLS, of which commander would take any value for yes. */
function completeLogin(program: Command): void {
  const tls = trimFileMarks(process.env['CACHECTL_TLS'] ?? '');
  if (/^(yes|true|1)$/i.test(tls)) program.setOptionValue('tls', true);
  else if (!/^(no|false|0|)$/i.test(tls)) throw new Failure(EXIT.usage, 'CACHECTL_TLS must be yes or no');
  const { password, passwordFile } = program.opts<{ password: string; passwordFile?: string }>();
  if (!passwordFile) return;
  const source = program.getOptionValueSource('password');
  if (password !== '' && source === program.getOptionValueSource('passwordFile'))
    throw new Failure(EXIT.usage, 'a password and a password file are both given: use only one of them');
  if (source !== 'cli') program.setOptionValue('password', readSecretFile(passwordFile, '--password-file'));
}

/** On a machine of `slotcache node`, its login stands in for options that were not given. */
function withMachineLogin(common: CommonOptions): CommonOptions {
  const { cluster, nodeDir, password, servers, tls } = common;
  const hasOwn = Boolean(cluster) || servers !== DEFAULT_SERVERS || password !== '' || tls === true;
  return hasOwn && !nodeDir ? common : { ...common, ...findMachineLogin(nodeDir || undefined) };
}

const NO_LEADER_REMEDY =
  'Most config servers are down, or cannot reach each other, so no master can be replaced. Start them, and check their peer ports.\n' +
  'If most have lost their disks, start all with empty directories. They then rebuild the cluster from the data nodes.';

/** A machine of `slotcache node` knows more than that nobody answers. */
function explainOutage(error: unknown, { directory }: CommonOptions): never {
  if (directory === undefined && isRefusal(error, 'leaderless'))
    throw new Failure(EXIT.unreachable, `${error.message}\n${NO_LEADER_REMEDY}`);
  if (directory === undefined || !isRefusal(error, 'unreachable')) throw error;
  const { outage = "Check that 'slotcache node' runs on this machine and on the others." } =
    findMachineLogin(directory)!;
  throw new Failure(EXIT.unreachable, `${error.message}\n${outage}`);
}

/** An error of usage repeats the wrong words. Near a URL, any of them may be a part of a password that lacks its quotes. */
function withoutPasswords(error: string, args: readonly string[]): string {
  const mayHaveOne = args.some((word) => /^(import$|compression$|dualwrite$|rediss?(\+sentinel)?:)/i.test(word));
  if (!mayHaveOne) return withoutCredentials(error);
  return withoutCredentials(error)
    .replace(/(too many arguments).*/s, '$1; put a URL in quotes\n')
    .replace(/(unknown (?:option|command) |argument )'(?!(?:--)?[a-z][a-z-]*')(--[a-z-]+=)?.*'/s, "$1'$2***'");
}

function addCommand(
  program: Command,
  verb: NamedVerb | PlatformVerb | typeof COMPRESSION_VERB,
  run: (args: readonly string[], options: VerbOptions, common: CommonOptions) => Promise<void>,
): void {
  const { syntax = '' } = verb;
  const [first, second] = verb.name.split(' ');
  const parent = second === undefined ? program : parentOf(program, first);
  const command = parent.command(`${second ?? first} ${syntax}`.trimEnd()).description(verb.description);
  for (const [flags, description] of verb.options ?? []) command.option(flags, description);
  for (const argument of command.registeredArguments) {
    const choices = 'choices' in verb ? verb.choices?.[argument.name()] : undefined;
    if (choices !== undefined) argument.choices(choices);
  }
  if (syntax.includes('<rules...>'))
    command.showHelpAfterError(`(rules come after --, as in: ${program.name()} ${verb.name} app -- on +@all -@admin)`);
  // The port of an address may be a word of its own.
  command.allowExcessArguments(syntax.includes('address>'));
  command.action(() =>
    run(joinAddresses(command), command.opts<VerbOptions>(), command.optsWithGlobals<CommonOptions>()),
  );
  if (!['list', 'get', 'show'].includes(second) || syntax.includes('<')) return;
  // An object without an operation is listed. Commander would drop `help` from a command that has an action.
  parent.helpCommand(true);
  parent.allowExcessArguments().action(async () => {
    if (parent.args.length > 0) parent.error(`error: unknown command '${parent.args[0]}'`);
    await run([], {}, parent.optsWithGlobals<CommonOptions>());
  });
}

function parentOf(program: Command, name: string): Command {
  const known = program.commands.find((command) => command.name() === name);
  return known ?? program.command(name).description(PARENTS[name]);
}

async function perform(
  terminal: Terminal,
  verb: NamedVerb,
  args: readonly string[],
  options: VerbOptions,
  common: CommonOptions,
): Promise<void> {
  const { timeout = verb.kind === 'long' ? LONG_TIMEOUT_SECONDS : TIMEOUT_SECONDS } = common;
  const calling = callerOptions(common, timeout * 1000);
  const output = { ...outputOf(terminal, common), isFront: common.isFront === true, isWide: common.wide === true };
  const send = routeOf(common, calling);
  const peers = common.cluster ? common.admin.host : common.servers.map(addressText).join(', ');
  const control = new ConfigClient((words, retry) =>
    sayingWhy(output, `${peers} to answer ${words[0]}`, send(words, retry)),
  );
  const showEvents = (value: Plain, events: readonly EventRow[]): void =>
    output.isFront ? output.show(value, eventsText(events)) : show(terminal, value, common);
  if (options.follow === true) {
    const count = args[0] === undefined ? EVENTS_SHOWN : parseCount(args[0]);
    const showEvent = (event: EventRow): void => showEvents(event, [event]);
    await (common.cluster ? pollEvents(control, count, showEvent) : followEvents(calling, count, showEvent));
  }
  const words = verb.standsFor === undefined ? [] : CONTROL_WORDS[verb.standsFor](args, options);
  if (verb.steps !== undefined)
    return verb.steps(
      {
        ...output,
        args,
        control,
        pipes: terminal.pipes,
        redraw: terminal.redraw,
        timeoutMs: calling.timeoutMs,
        login: common.cluster ? null : common,
        ...(common.cluster && { managed: { name: common.cluster, admin: adminContextOf(terminal, common) } }),
      },
      words,
      options,
    );
  const sayProgress = (text: string): void => terminal.err(`${text}\n`);
  const endProgress =
    verb.kind === 'long' && words[0] !== 'DUALWRITE' && !common.cluster
      ? showProgress(calling, words, sayProgress)
      : null;
  try {
    const answer = await control.send(words, verb.kind === 'read' ? 'always' : 'with-id');
    if (verb.name === 'events') showEvents(answer, answer as EventRow[]);
    else show(terminal, answer, common, verb);
  } finally {
    endProgress?.();
  }
}

function outputOf(terminal: Terminal, common: CommonOptions): Pick<VerbContext, 'show' | 'say' | 'confirm' | 'isJson'> {
  return {
    isJson: common.json === true,
    show: (value, text) => terminal.out(`${common.json === true ? JSON.stringify(value) : textOf(text)}\n`),
    say: (line) => terminal.err(`${line}\n`),
    async confirm({ yes }, { declined, question, yesDoes }) {
      if (yes === true) return;
      if (!terminal.question) throw new Failure(EXIT.usage, `there is no terminal to ask; --yes ${yesDoes}`);
      const answer = await terminal.question(`${question} [y/N] `);
      if (!/^y(?:es)?$/i.test(answer.trim())) throw new Failure(EXIT.refused, declined);
    },
  };
}

function adminContextOf(terminal: Terminal, common: CommonOptions): AdminContext {
  const options = adminOptions(common, TIMEOUT_SECONDS);
  return {
    ...outputOf(terminal, common),
    hasToken: common.token !== '',
    question: terminal.question,
    print: terminal.out,
    send: (request) => sendToAdmin(options, request),
    call: adminClient(options),
    transfer: (path, upload) => transfer(options, path, upload),
    async password(prompt) {
      const password = trimFileMarks((await terminal.password?.(prompt)) ?? '');
      // On Windows, `echo secret > file` leaves such a blank.
      if (password !== password.trim()) terminal.err('note: the blank before or after the password is part of it\n');
      return password;
    },
  };
}

function routeOf(common: CommonOptions, calling: CallerOptions): ConfigClient['send'] {
  const { cluster } = common;
  if (!cluster) return (words, retry) => Caller.send(calling, words, retry);
  const call = adminClient(adminOptions(common, calling.timeoutMs / 1000));
  return async (words, retry) => {
    const isPublic = retry === 'always' && !['USER', 'VIEW', 'TOP'].includes(words[0]);
    const answer = isPublic
      ? call('GET /clusters/{cluster}/control', { cluster, words: JSON.stringify(words) })
      : call('POST /clusters/{cluster}/control', { cluster, words: [...words] });
    // The admin passes the refusal of the config servers on as its own.
    const { reply } = await answer.catch((error: unknown) => {
      throw error instanceof Failure && error.exitCode === EXIT.refused ? new Refusal(error.message) : error;
    });
    return reply as Plain;
  };
}

function show(terminal: Terminal, answer: Plain, { json }: CommonOptions, verb?: NamedVerb): void {
  // A change without further results replies with the version of the view that it made.
  const isVersion = verb !== undefined && verb.kind !== 'read' && typeof answer === 'number';
  const text = json === true ? JSON.stringify(answer) : isVersion ? `done: version ${answer}` : textOf(answer);
  terminal.out(`${text}\n`);
}

function adminOptions(common: CommonOptions, timeoutSeconds: number): AdminOptions {
  const { admin: url, cacert, timeout = timeoutSeconds, token } = common;
  return { url, token, ca: cacert && decodeText(readUserFile(cacert)), timeoutMs: timeout * 1000 };
}

/**
 * Removes a byte-order mark and the carriage return of Windows, which are left over if a script takes an argument from
 * a file. Of UTF-16, the shell drops the zero bytes, and the mark arrives as two unknown characters.
 */
function trimFileMarks(word: string): string {
  return word.replace(/^(?:\uFEFF|\uFFFD{2})|[\r\n]+$/g, '');
}

/** Addresses with ports may be separated by blanks, as for the daemons, or be on lines of their own, as in a file. */
function parseServers(text: string): TcpAddress[] {
  const items = trimFileMarks(text)
    .split(/[,\r\n]|(?<=:\d+)\s/)
    .map((each) => each.trim())
    .filter(Boolean);
  if (items.length === 0 || text.includes('@'))
    throw new InvalidArgumentError('Write host:port, without user and password.');
  return items.map((each) => {
    const parts = /^(?:\[([^\]]+)\]|([^:[\]\s/;]+))(?::([0-9]{1,5}))?$/.exec(each);
    if (parts === null || Number(parts[3]) > 65_535)
      throw new InvalidArgumentError(`${shownWord(each)} is not host:port.`);
    return { host: parts[1] ?? parts[2], port: Number(parts[3] ?? 6390) };
  });
}

function parseUrl(given: string): URL {
  const text = trimFileMarks(given).trim();
  const full = text.includes('://') ? text : `http://${text}`;
  if (!/^https?:/i.test(full) || !URL.canParse(full)) throw new InvalidArgumentError('Not an http or https URL.');
  return new URL(full);
}

/** The error does not repeat the token, as commander's would. */
function parseToken(given: string): string {
  const token = trimFileMarks(given).trim();
  if (!/^[!-~]*$/.test(token)) throw new Failure(EXIT.usage, 'the token has characters that no token has');
  return token;
}

function parseSeconds(text: string): number {
  const seconds = Number(text);
  if (!(seconds > 0)) throw new InvalidArgumentError('Not a number of seconds.');
  return seconds;
}

function parseCount(text: string): number {
  if (!/^[0-9]{1,9}$/.test(text)) throw new Failure(EXIT.usage, `'${text}' is not a number of events`);
  return Number(text);
}
