/**
 * The kinds of rows in the table of verbs, which verbs.ts has.
 */
import type { Command, Option } from 'commander';
import { realTimers, realWorld } from '../../base';
import type { ConfigClient, OperationContext } from '../../operations';
import type { ControlVerb } from '../../platform/api';
import type { HelpSection } from './help';
import type { ConfigLogin } from './login';
import type { AdminContext, PlatformVerb } from './platform/verb';
import type { Terminal } from './terminal';

/** The options of a verb by their long names. Options that were not given are absent. */
export type VerbOptions = Readonly<Record<string, string | boolean | undefined>>;

/** A row with only these fields is an object, such as `groups`. It stands before the rows of its operations. */
export interface Heading {
  /** The words that are typed: first the object, then the operation. */
  readonly name: string;
  readonly description: string;
  /** The section and the line that it has in the short help, if it is listed there. */
  readonly daily?: readonly [section: HelpSection, line: string];
  /** A line that follows each error of usage, also in the operations of an object. */
  readonly usageHint?: string;
}

/** What all verbs declare. */
export interface Usage extends Heading {
  /** Arguments in the form of commander: `<needed> [optional] <several...>`. */
  readonly syntax?: string;
  /** Flags in the form of commander, each with its description. */
  readonly options?: readonly (readonly [flags: string, description: string] | Option)[];
  /** The words that an argument can be, by its name. */
  readonly choices?: Readonly<Record<string, readonly string[]>>;
}

/** A verb that goes to the config servers. It sends the words that CONTROL_WORDS has for its name, unless it has `steps`. */
export interface Verb extends Usage {
  /**
   * `read`: may be repeated at any server. `change`: applied once. `long`: a change that replies when it is
   * complete, with progress shown.
   */
  readonly kind: 'read' | 'change' | 'long';
  /** If even its optional argument is given, the verb is one of the platform, whose first argument names a cluster. */
  readonly withAllArguments?: PlatformVerb['run'];
  /** For a verb that does more than send its words and show the reply. */
  readonly steps?: (context: VerbContext, words: readonly string[], options: VerbOptions) => Promise<void>;
}

/** A verb that calls neither the config servers nor the admin. */
export interface LocalVerb extends Usage {
  readonly kind: 'local';
  run(context: LocalContext, args: readonly string[], options: VerbOptions): Promise<void> | void;
}

export interface LocalContext extends Pick<VerbContext, 'show' | 'say'> {
  /** Writes to standard output, and adds nothing. */
  print(this: void, text: string): void;
  readonly login: ConfigLogin & { readonly nodeDir?: string };
  /** The value of `--timeout`, or that for a long change. */
  readonly timeoutMs: number;
  /** The root of the tree of commands. */
  readonly program: Command;
}

const ofKind =
  (kind: Verb['kind']) =>
  (
    name: ControlVerb,
    syntax: string,
    description: string,
    more: Omit<Verb, 'kind' | 'name' | 'syntax' | 'description'> = {},
  ): Verb => ({
    kind,
    name,
    syntax,
    description,
    ...more,
  });

/** Each of these makes a row of the table of verbs. */
export const read = ofKind('read');
export const change = ofKind('change');
export const long = ofKind('long');

/** The options that were given with a value. */
export function valuesOf(options: VerbOptions): Partial<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(options).filter((pair): pair is [string, string] => typeof pair[1] === 'string'),
  );
}

/** What a verb with several steps can do. */
export interface VerbContext {
  /** The arguments as they were typed. */
  readonly args: readonly string[];
  readonly control: ConfigClient;
  /** Prints a result: `text`, or `value` if JSON is wanted. */
  show(this: void, value: unknown, text: string): void;
  /** Prints a line to standard error. */
  say(this: void, line: string): void;
  /** Takes the lines of progress in place of `say`. The console shows only the latest one, and none in a preview. */
  readonly sayProgress?: (line: string) => void;
  /** Returns if the user agrees or has given `--yes`. Otherwise it rejects with a Failure. */
  confirm(options: VerbOptions, texts: { question: string; yesDoes: string; declined: string }): Promise<void>;
  /** How long a call may take, and how long nothing may advance. */
  readonly timeoutMs: number;
  readonly pipes?: Terminal['pipes'];
  readonly redraw?: Terminal['redraw'];
  readonly isJson: boolean;
  readonly isWide?: boolean;
  /** It is null if the config servers are reached through the admin. */
  readonly login: ConfigLogin | null;
  readonly managed?: ManagedCluster;
  /** Whether an option or a variable names an admin or its token, and no option names a cluster without one. */
  readonly namesAdmin?: boolean;
  /** The console ends a reshaping with it. */
  readonly signal?: AbortSignal;
}

/** The cluster that `--cluster` names. */
export interface ManagedCluster {
  readonly name: string;
  readonly admin: AdminContext;
}

/** A change without further results replies with the version of the view that it made. */
export function showVersion({ show }: Pick<VerbContext, 'show'>, version: unknown): void {
  show(version, `done: version ${Number(version)}`);
}

const SAY_EVERY_MS = 1000;
const SILENT_MS_MAX = 2000;

/** Returns a function that prints a line of progress if it is new, and the last one is not too recent. */
export function progressOf(
  context: Pick<VerbContext, 'say' | 'sayProgress'>,
  nowMs = () => performance.now(),
): (line: string) => void {
  let [saidMs, said] = [nowMs(), ''];
  return (line) => {
    if (line === said || nowMs() - saidMs < SAY_EVERY_MS) return;
    [saidMs, said] = [nowMs(), line];
    (context.sayProgress ?? context.say)(line);
  };
}

/** Says what a command waits for, if that takes long. */
export function sayingWhy<Result>(
  { say }: Pick<VerbContext, 'say'>,
  awaited: string,
  work: Promise<Result>,
): Promise<Result> {
  return work.finally(realTimers.after(SILENT_MS_MAX, () => say(`waiting for ${awaited}`)));
}

/** A verb is interrupted only by the end of the process. */
export function operationOf(context: VerbContext): OperationContext & Pick<VerbContext, 'control'> {
  const world = realWorld({ log: (level, text) => level === 'warning' && context.say(text) });
  const { control, timeoutMs: patienceMs } = context;
  return { world, control, patienceMs, signal: new AbortController().signal, report: progressOf(context) };
}
