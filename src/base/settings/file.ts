/**
 * Loads configuration from files in the format of redis.conf, standard input and the command line, in this order.
 *
 * A line has a directive and its words, split by Redis' rules (quotes, escapes); lines that begin with # are
 * comments. `include` inserts other files at that position. A directive is a setting of the table, or one
 * that the program handles itself (`directives`). The first invalid line stops the loading, with Redis'
 * report of line number and reason, because starting with half of a configuration is worse than not starting.
 * The report hides the values of sensitive settings and the passwords of URLs, because it ends up in logs.
 *
 * A relative path of `include` is looked up in `dir`, if an earlier line has set it, as in Redis, and then in the
 * working directory.
 */
import { isAbsolute, join } from 'node:path';
import { adviceOn, doubtAbout } from './advice';
import { assignmentLine, type CommandLine } from './command-line';
import { CacheError, systemReason } from '../errors';
import { isGlob } from '../glob';
import { cutMessage, FILE_BYTES_MAX, LINES_MAX, linesOf, ListWords } from './limits';
import { splitArguments } from '../quoting';
import { BAD_DIRECTIVE, type Settings, type SettingSource, type SettingsTable } from './settings';
import { UNKNOWN_CHARACTER } from '../text-encoding';
import { withoutCredentials } from './typed';
import { MIB } from '../units';
import { REDIS_VERSION } from '../version';

/** Deepest nesting of `include`; deeper nesting is taken for a cycle. */
const INCLUDE_DEPTH_MAX = 16;
/** A few files that each include the next several times would otherwise be read without end. */
const FILES_MAX = 100_000;

/** Characters that word processors and web pages put in the place of blanks and quotes. */
const TYPOGRAPHIC = /[\u00a0\u200b\u202f]|\s[\u2018-\u201e]/;

/**
 * Directives that are not settings, by lower-case name; `abc-*` stands for all names with that first word. Each returns
 * null, or the reason why the line is invalid.
 */
export type Directives = Readonly<
  Record<string, (words: readonly string[], warn?: LoadOptions['warn']) => string | null>
>;

export interface SettingsReader {
  /** Returns the text of a file; the path is relative to the working directory. Throws like `fs.readFileSync`. */
  readFile(path: string): string;
  /** Returns all of standard input. */
  readStdin(): string;
  /** Returns the paths of the files that match a pattern, sorted. Without it, a pattern of `include` matches none. */
  list?(pattern: string): readonly string[];
}

export interface LoadOptions {
  readonly directives?: Directives;
  /** The version that error reports show. */
  readonly version?: string;
  /** Is called for each valid line that looks like a mistake. */
  readonly warn?: (message: string) => void;
}

/**
 * Applies a command line, including the file that it names.
 * @throws CacheError BAD_SETTING; the message is the report to print on standard error
 */
export function loadSettings<Table extends SettingsTable>(
  settings: Settings<Table>,
  commandLine: CommandLine,
  reader: SettingsReader,
  options: LoadOptions = {},
): void {
  const loader = new Loader(settings, reader, options.directives ?? {}, options.version ?? REDIS_VERSION, options.warn);
  const { file, readStdin } = commandLine;
  let text = file === null ? '' : attempt(file, () => reader.readFile(file));
  if (readStdin) text += attempt('-', () => reader.readStdin());
  const lines = loader.split(file ?? '-', text);
  loader.load(lines, 1, 'file', 0);
  const given = commandLine.assignments.map(([name, words]) => assignmentLine(name, words));
  loader.load(given, lines.length + 1, 'line', 0);
  settings.readSecrets();
}

class Loader<Table extends SettingsTable> {
  /** The limits of a file apply to all files together. */
  private readonly total = { files: 0, lines: 0, chars: 0 };
  private readonly listWords = new ListWords();

  constructor(
    private readonly settings: Settings<Table>,
    private readonly reader: SettingsReader,
    private readonly directives: Directives,
    private readonly version: string,
    private readonly warn: LoadOptions['warn'],
  ) {}

  /** @param path of an included file; null for the main file and the command line */
  load(
    lines: readonly string[],
    firstNumber: number,
    source: SettingSource,
    depth: number,
    path: string | null = null,
  ): void {
    lines.forEach((raw, index) => {
      const line = trimmed(raw);
      if (line === '') return;
      const { settings } = this;
      const reason = line.startsWith('#') ? null : this.apply(line, source, depth);
      const place = `Reading the configuration file${path === null ? '' : ` ${path}`}, at line ${firstNumber + index}`;
      const isFlag = source === 'line' && path === null;
      const [start, name] = /^\W*([\w-]*)/.exec(line)!;
      if (reason === null) {
        const known = settings.canonicalName(name);
        const doubt = doubtAbout(
          line,
          known !== null && settings.table[known].traits.takes?.startsWith('size') === true,
        );
        if (doubt !== null) this.warn?.(`${isFlag ? 'Reading the command line' : place}: ${cutMessage(doubt)}`);
        return;
      }
      const isHidden = settings.isSensitive(name) && line !== start;
      const shown = cutMessage(isHidden ? `${start} ***` : withoutCredentials(line));
      const advice = adviceOn(cutMessage(line), reason, isFlag, settings.names);
      const report = [
        `*** FATAL CONFIG FILE ERROR (Redis ${this.version}) ***`,
        place,
        `>>> '${shown}'`,
        cutMessage(reason),
        advice,
      ];
      throw new CacheError('BAD_SETTING', report.filter(Boolean).join('\n'));
    });
  }

  split(path: string, text: string): string[] {
    const { total } = this;
    const lines = linesOf(text);
    if (typeof lines === 'string') throw cannotOpen(path, lines);
    total.files++;
    total.lines += lines.length - 1;
    total.chars += text.length;
    if (total.files <= FILES_MAX && total.lines <= LINES_MAX && total.chars <= FILE_BYTES_MAX) return lines;
    const limits = `${FILES_MAX} files, ${LINES_MAX} lines or ${FILE_BYTES_MAX / MIB} MiB`;
    throw cannotOpen(path, `with it, the configuration has more than ${limits}`);
  }

  private apply(line: string, source: SettingSource, depth: number): string | null {
    if (line.includes(UNKNOWN_CHARACTER)) return 'This line is not valid UTF-8: save the file as UTF-8';
    if (TYPOGRAPHIC.test(line) && !line.includes('"')) {
      return 'This line has typographic quotes or no-break spaces: type them again in a plain text editor';
    }
    const parts = splitArguments(Buffer.from(line));
    if (parts === null) return 'Unbalanced quotes in configuration line';
    if (parts.length === 0) return null;
    const [directive, ...words] = parts.map((part) => part.toString());
    const name = directive.toLowerCase();
    const { listWords, settings } = this;
    const setting = settings.canonicalName(name);
    if (setting !== null)
      return listWords.add(setting, settings.table[setting], words.join(' ')) ?? settings.setLine(name, words, source);
    if (name === 'include' && words.length === 1) {
      if (depth === INCLUDE_DEPTH_MAX) return `include is nested deeper than ${INCLUDE_DEPTH_MAX} files`;
      this.include(words[0], source, depth + 1);
      return null;
    }
    const known = [name, name.replace(/-.*/, '-*')].find((each) => Object.hasOwn(this.directives, each));
    return known === undefined ? BAD_DIRECTIVE : this.directives[known](words, this.warn);
  }

  /** A pattern may match no file, so that a directory for further files may be empty. */
  private include(given: string, source: SettingSource, depth: number): void {
    const found = this.pathsOf(given)
      .map((pattern) => this.reader.list?.(pattern) ?? [])
      .find((paths) => paths.length > 0);
    for (const path of found ?? (isGlob(Buffer.from(given)) ? [] : [given])) {
      const text = attempt(path, () => this.reader.readFile(path));
      this.load(this.split(path, text), 1, source, depth, path);
    }
  }

  private pathsOf(given: string): string[] {
    const directory = this.settings.canonicalName('dir') === null ? null : this.settings.getText('dir');
    return directory === null || isAbsolute(given) ? [given] : [join(directory, given), given];
  }
}

function attempt(path: string, read: () => string): string {
  try {
    return read();
  } catch (cause) {
    throw cannotOpen(path, systemReason(cause), { cause });
  }
}

function cannotOpen(path: string, reason: string, options?: { cause: unknown }): CacheError {
  const message = `Fatal error, can't open config file '${withoutCredentials(path)}': ${reason}`;
  return new CacheError('BAD_SETTING', cutMessage(message), options);
}

/**
 * `trim` would also remove no-break spaces. Files that were joined have a byte-order mark before each part. The lookbehind
 * keeps a run of blanks from being tried at each of them.
 */
function trimmed(line: string): string {
  return line.replace(/^[ \t\uFEFF]+|(?<![ \t])[ \t]+$/g, '');
}
