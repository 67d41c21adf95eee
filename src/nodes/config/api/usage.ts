/**
 * Usage lines: the only declaration of the arguments that a command of the config server takes.
 *
 * A line such as `id host port [ZONE zone] [FORCE]` is parsed once into a signature. Arity, options and help text all
 * come from it. The grammar has only what the commands need: lower-case words are arguments, in order; `[word]` is
 * optional, and `[word ...]` can be repeated any number of times; `[NAME value]` is an option and `[NAME]` a flag, both
 * in any order after the arguments. Names are not case-sensitive.
 */

export interface Signature {
  /** Least number of arguments. */
  readonly required: number;
  /** Greatest number of arguments; Infinity after `...`. */
  readonly most: number;
  /** Names of options; true: a value follows. */
  readonly options: ReadonlyMap<string, boolean>;
}

/** The words of a request, matched with a signature. */
export interface Typed {
  readonly args: readonly string[];
  /** Values of the options that were given; '' for a flag. */
  readonly options: ReadonlyMap<string, string>;
}

export function signatureOf(usage: string): Signature {
  const options = new Map<string, boolean>();
  let required = 0;
  let most = 0;
  for (const [word] of usage.matchAll(/\[[^\]]*\]|\S+/g)) {
    const option = /^\[([A-Z]+)( [^\]]+)?\]$/.exec(word);
    if (option !== null) {
      options.set(option[1], option[2] !== undefined);
    } else {
      if (!word.startsWith('[')) required++;
      most = word.endsWith(' ...]') ? Infinity : most + 1;
    }
  }
  return { required, most, options };
}

/** Matches words with a signature; null if they do not fit. */
export function matchWords(words: readonly string[], { required, most, options }: Signature): Typed | null {
  const found = new Map<string, string>();
  const isOption = (word: string): boolean => options.has(word.toUpperCase());
  let at = 0;
  while (at < words.length && at < most && (at < required || !isOption(words[at]))) at++;
  const args = words.slice(0, at);
  while (at < words.length) {
    const name = words[at++].toUpperCase();
    const hasValue = options.get(name);
    if (hasValue === undefined || found.has(name) || (hasValue && at === words.length)) return null;
    found.set(name, hasValue ? words[at++] : '');
  }
  return args.length < required ? null : { args, options: found };
}
