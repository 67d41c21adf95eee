/**
 * The program behind `slotcache <verb>`: its options, the tree of commands built from the table of verbs, and how a call runs.
 *
 * Replies go to standard output. Everything else (errors, progress, help that was not requested) goes to
 * standard error, so that a pipe receives only replies. Exit codes: 0 done, 1 refused, 2 wrong usage, 3 no
 * config server or admin could answer, 4 not finished in time; and from `check`, 5 degraded, 6 failing.
 */
import { Command, CommanderError, InvalidArgumentError, Option } from 'commander';
import { addressText } from '../../net';
import type { EventRow } from '../../nodes/config';
import { Caller, type CallerOptions } from '../../operations/control/caller';
import { ConfigClient, type Plain } from '../../operations/control/client';
import { Refusal } from '../../operations/control/refusal';
import { CONTROL_WORDS, type ControlVerb } from '../../platform/api';
import { decodeText, readSecretFile, shownWord, VERSION, withoutCredentials } from '../../base';
import { printableLines } from '../../parts/documents';
import { joinAddresses, joinOptionAddresses } from './addresses';
import { EXIT, Failure, failureOf } from './failure';
import { eventsText, followEvents, pollEvents, showProgress } from './follow';
import { shortHelp } from './help';
import { callerOptions, type ConfigLogin, type TcpAddress } from './login';
import { explainOutage } from './status/outage';
import { findMachineLogin } from './machine-login';
import { adminClient, sendToAdmin, transfer, type AdminOptions } from './platform/admin-caller';
import { readUserFile } from './platform/spec-file';
import type { AdminContext } from './platform/verb';
import { fitTables, textOf, withChoicesListed } from './present';
import type { Terminal } from './terminal';
import { sayingWhy, type Usage, type Verb, type VerbContext, type VerbOptions } from './verb';
import { VERBS, type Row } from './verbs';

/** The options of every command. */
interface CommonOptions extends ConfigLogin {
  readonly namesAdmin: boolean;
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

/**
 * Runs one call. Resolves with the exit code; rejects only because of a bug.
 * @param name what the program calls itself in its help and its errors
 */
export async function runProgram(args: readonly string[], terminal: Terminal, name = 'slotcache'): Promise<number> {
  const program = makeProgram(terminal, args, name);
  try {
    await parse(program, args);
    return EXIT.done;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.done : EXIT.usage;
    const { exitCode, message } = failureOf(error);
    terminal.err(`${program.name()}: ${withChoicesListed(printableLines(message))}\n`);
    return exitCode;
  }
}

/** Two notations are joined first, because commander cannot express them. */
export async function parse(program: Command, args: readonly string[]): Promise<void> {
  await program.parseAsync(joinTlsField(joinOptionAddresses(args)), { from: 'user' });
}

/**
 * After a verb that takes a spec, `--tls` is the field of that spec. Commander would take it for the common option of the
 * same name, unless it is joined to its value.
 */
function joinTlsField(args: readonly string[]): readonly string[] {
  const verb = args.findIndex((word, i) => /^clusters (create|set|backups)$/.test(`${word} ${args[i + 1]}`));
  const at = verb < 0 ? -1 : args.indexOf('--tls', verb);
  if (at < 0) return args;
  const hasValue = /^(yes|no|true|false)$/i.test(args[at + 1] ?? '');
  return [...args.slice(0, at), `--tls=${hasValue ? args[at + 1] : 'yes'}`, ...args.slice(at + (hasValue ? 2 : 1))];
}

export function makeProgram(terminal: Terminal, args: readonly string[] = [], name = 'slotcache'): Command {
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
  const commands = new Map([['', program]]);
  for (const row of VERBS) commands.set(row.name, addCommand(commands, row, terminal));
  program.helpInformation = () => shortHelp(name, VERBS);
  return program.showHelpAfterError(true);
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
        .argParser(trimmed)
        .default(''),
    )
    .addOption(fileOption('password-file', 'a file that has this password'))
    .addOption(
      new Option('--node-dir <directory>', 'instead of these: the --dir of slotcache node, if it is not found')
        .env('CACHECTL_NODE_DIR')
        .argParser(trimmed),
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
        .argParser(trimmed),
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
  return new Option(`--${name} <file>`, description).env(variable).argParser(trimmed);
}

/** Reads the file of the password, and CACHECTL_TLS, of which commander would take any value for yes. */
function completeLogin(program: Command): void {
  const tls = trimmed(process.env['CACHECTL_TLS'] ?? '');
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

/** An error of usage repeats the wrong words. Near a URL, any of them may be a part of a password that lacks its quotes. */
function withoutPasswords(error: string, args: readonly string[]): string {
  const mayHaveOne = args.some((word) => /^(import$|compression$|dualwrite$|rediss?(\+sentinel)?:)/i.test(word));
  if (!mayHaveOne) return withoutCredentials(error);
  return withoutCredentials(error)
    .replace(/(too many arguments).*/s, '$1; put a URL in quotes\n')
    .replace(/(unknown (?:option|command) |argument )'(?!(?:--)?[a-z][a-z-]*')(--[a-z-]+=)?.*'/s, "$1'$2***'");
}

/** @param commands those of the earlier rows, by their names */
function addCommand(commands: ReadonlyMap<string, Command>, row: Row, terminal: Terminal): Command {
  const { choices, options = [], syntax = '' }: Usage = row;
  const path = row.name.split(' ');
  const word = path.pop()!;
  const parent = commands.get(path.join(' '))!;
  const command = parent.command(`${word} ${syntax}`.trimEnd()).description(row.description);
  if (row.usageHint !== undefined) command.showHelpAfterError(`(${row.usageHint})`);
  if (!('kind' in row || 'run' in row)) return command;
  for (const option of options) command.addOption(option instanceof Option ? option : new Option(...option));
  for (const argument of command.registeredArguments) {
    const words = choices?.[argument.name()];
    if (words !== undefined) argument.choices(words);
  }
  // The port of an address may be a word of its own.
  command.allowExcessArguments(syntax.includes('address>'));
  const program = commands.get('')!;
  command.action(() => run(terminal, program, row, joinAddresses(command), command.opts<VerbOptions>()));
  if (!['list', 'show'].includes(word) || syntax.includes('<')) return command;
  // An object without an operation is listed. Commander would drop `help` from a command that has an action.
  parent.helpCommand(true);
  parent.allowExcessArguments().action(async () => {
    if (parent.args.length > 0) parent.error(`error: unknown command '${parent.args[0]}'`);
    await run(terminal, program, row, [], {});
  });
  return command;
}

async function run(
  terminal: Terminal,
  program: Command,
  verb: Extract<Row, { kind: string } | { run: unknown }>,
  args: readonly string[],
  options: VerbOptions,
): Promise<void> {
  const given = commonOptionsOf(program, options);
  // A shell leaves these in `$(cat file)`. Of UTF-16 it drops the zero bytes, and the mark arrives as two unknown characters.
  if ([args, Object.values({ ...given, ...options })].flat(2).some((word) => /\uFEFF|\uFFFD{2}|\r$/.test(String(word))))
    throw new Failure(
      EXIT.usage,
      'a word or a variable has a byte-order mark or a carriage return. Save the file that it comes from as plain UTF-8, with LF line ends',
    );
  if (!('kind' in verb)) return verb.run(adminContextOf(terminal, given), args, options);
  if (verb.kind === 'local') {
    const timeoutMs = (given.timeout ?? LONG_TIMEOUT_SECONDS) * 1000;
    return verb.run(
      { ...outputOf(terminal, given), print: terminal.out, login: given, timeoutMs, program },
      args,
      options,
    );
  }
  if (verb.withAllArguments !== undefined && args.length === verb.syntax!.split(' ').length)
    return verb.withAllArguments(adminContextOf(terminal, given), args, options);
  const common = (options['standalone'] ?? options['project']) === undefined ? withMachineLogin(given) : given;
  return perform(terminal, verb, args, options, common).catch((error: unknown) => explainOutage(error, common));
}

/** An option that names a cluster counts before the variables that name an admin, or one of its clusters. */
function commonOptionsOf(program: Command, { project, standalone, survivor }: VerbOptions): CommonOptions {
  const given = program.opts<CommonOptions>();
  const isTyped = (name: string): boolean => program.getOptionValueSource(name) === 'cli';
  const namesServers = ['servers', 'nodeDir'].some(isTyped) || (project ?? standalone ?? survivor) !== undefined;
  if (namesServers && !['admin', 'token', 'cluster'].some(isTyped)) return { ...given, cluster: '', namesAdmin: false };
  const hasAdmin = program.getOptionValueSource('admin') !== 'default';
  return { ...given, namesAdmin: hasAdmin || given.token !== '' || Boolean(given.cluster) };
}

async function perform(
  terminal: Terminal,
  verb: Verb,
  args: readonly string[],
  options: VerbOptions,
  common: CommonOptions,
): Promise<void> {
  const { timeout = verb.kind === 'long' ? LONG_TIMEOUT_SECONDS : TIMEOUT_SECONDS } = common;
  const calling = callerOptions(common, timeout * 1000);
  const output = { ...outputOf(terminal, common), isWide: common.wide === true };
  const send = routeOf(common, calling);
  const peers = common.cluster ? common.admin.host : common.servers.map(addressText).join(', ');
  const control = new ConfigClient((words, retry) =>
    sayingWhy(output, `${peers} to answer ${words[0]}`, send(words, retry)),
  );
  if (options.follow === true) {
    const count = args[0] === undefined ? EVENTS_SHOWN : parseCount(args[0]);
    const showEvent = (event: EventRow): void => output.show(event, eventsText([event]));
    await (common.cluster ? pollEvents(control, count, showEvent) : followEvents(calling, count, showEvent));
  }
  const words = verb.name in CONTROL_WORDS ? CONTROL_WORDS[verb.name as ControlVerb](args, options) : [];
  if (verb.steps !== undefined)
    return verb.steps(
      {
        ...output,
        args,
        control,
        pipes: terminal.pipes,
        redraw: terminal.redraw,
        timeoutMs: calling.timeoutMs,
        namesAdmin: common.namesAdmin,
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
    if (verb.name === 'events') output.show(answer, eventsText(answer as EventRow[]));
    else show(terminal, answer, common, verb);
  } finally {
    endProgress?.();
  }
}

function outputOf(terminal: Terminal, common: CommonOptions): Pick<VerbContext, 'show' | 'say' | 'confirm' | 'isJson'> {
  return {
    isJson: common.json === true,
    show: (value, text) => terminal.out(`${common.json === true ? JSON.stringify(value) : textOf(text)}\n`),
    say: (line) => terminal.err(`${printableLines(line)}\n`),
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
      const password = (await terminal.password?.(prompt)) ?? '';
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
    const isPublic = retry === 'always' && !['USER', 'VIEW', 'LOAD'].includes(words[0]);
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

function show(terminal: Terminal, answer: Plain, { json }: CommonOptions, verb: Verb): void {
  // A change without further results replies with the version of the view that it made.
  const isVersion = verb.kind !== 'read' && typeof answer === 'number';
  const text = json === true ? JSON.stringify(answer) : isVersion ? `done: version ${answer}` : textOf(answer);
  terminal.out(`${text}\n`);
}

function adminOptions(common: CommonOptions, timeoutSeconds: number): AdminOptions {
  const { admin: url, cacert, timeout = timeoutSeconds, token } = common;
  return { url, token, ca: cacert && decodeText(readUserFile(cacert)), timeoutMs: timeout * 1000 };
}

/** A variable that was filled from a file may have a byte-order mark and a carriage return, which count as blanks here. */
function trimmed(text: string): string {
  return text.trim();
}

/** Addresses with ports may be separated by blanks, as for the daemons, or be on lines of their own, as in a file. */
function parseServers(text: string): TcpAddress[] {
  const items = text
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
  const text = given.trim();
  const full = text.includes('://') ? text : `http://${text}`;
  if (!/^https?:/i.test(full) || !URL.canParse(full)) throw new InvalidArgumentError('Not an http or https URL.');
  return new URL(full);
}

/** The error does not repeat the token, as commander's would. */
function parseToken(given: string): string {
  const token = given.trim();
  if (!/^[!-~]*$/.test(token))
    throw new Failure(
      EXIT.usage,
      'the token has characters that no token has; if it comes from a file, save that as UTF-8',
    );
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
