/**
 * Parses the command line of a server program, by the rules of redis-server: `program [file] [--name value…]… [-]`.
 *
 * If the first argument does not begin with a hyphen, it is the configuration file. `--name` takes all arguments
 * up to the next one that begins with `--`. The argument directly after a name is always its value, so that a
 * value may begin with hyphens. A `-` as the last argument means that more configuration is read from standard
 * input. As in redis-server, the assignments act like lines after those of the file: the last one wins.
 */
import { quote, splitArguments } from '../quoting';

export interface CommandLine {
  readonly file: string | null;
  readonly readStdin: boolean;
  /** Names without `--`, with their words as given on the command line. */
  readonly assignments: readonly (readonly [name: string, words: readonly string[]])[];
  /** `-h` or `--help` was given. */
  readonly wantsHelp: boolean;
  /** `-v` or `--version` was given. */
  readonly wantsVersion: boolean;
}

/**
 * Parses the arguments after the program's name. Never fails; invalid assignments are reported later,
 * like invalid lines of a file.
 */
export function parseCommandLine(argv: readonly string[]): CommandLine {
  const readStdin = argv.length > 0 && argv[argv.length - 1] === '-';
  const end = readStdin ? argv.length - 1 : argv.length;
  const file = end > 0 && !argv[0].startsWith('-') ? argv[0] : null;
  const assignments: [string, string[]][] = [];
  let wantsHelp = false;
  let wantsVersion = false;
  let awaitsValue = false;
  for (let i = file === null ? 0 : 1; i < end; i++) {
    const argument = argv[i];
    if (!awaitsValue && (argument === '--help' || argument === '-h')) {
      wantsHelp = true;
    } else if (!awaitsValue && (argument === '--version' || argument === '-v')) {
      wantsVersion = true;
    } else if (!awaitsValue && argument.startsWith('--')) {
      const [name, words] = splitOption(argument.slice(2));
      assignments.push([name, words]);
      awaitsValue = words.length === 0;
      // `--save` alone means `--save ""`, which many users write to disable persistence.
      if (name.toLowerCase() === 'save' && awaitsValue && (i + 1 === end || argv[i + 1].startsWith('--'))) {
        words.push('');
        awaitsValue = false;
      }
    } else if (assignments.length === 0) {
      assignments.push([argument, []]);
    } else {
      assignments[assignments.length - 1][1].push(argument);
      awaitsValue = false;
    }
  }
  return { file, readStdin, assignments, wantsHelp, wantsVersion };
}

/** Converts an assignment to the equivalent line of a configuration file. */
export function assignmentLine(name: string, words: readonly string[]): string {
  return [name, ...words.map((word) => quote(Buffer.from(word)))].join(' ');
}

/** Name and value may be one argument, such as `--port=7000`, or `--port 7000` in quotes. */
function splitOption(option: string): [string, string[]] {
  const joined = /^([\w-]+)=(.*)$/s.exec(option);
  if (joined !== null) return [joined[1], [joined[2]]];
  const parts = splitArguments(Buffer.from(option));
  if (parts === null || parts.length === 0) return [option, []];
  const [name, ...words] = parts.map((part) => part.toString());
  return [name, words];
}
