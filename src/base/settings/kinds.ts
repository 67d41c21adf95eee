/**
 * Kinds of settings: how a value is parsed from words and how it is shown.
 *
 * A setting is declared once, `timeout: integer(0, { max: INT32_MAX, does: 'Seconds after which …' })`. The
 * declaration defines the type of its value, CONFIG GET and SET, the configuration file, command line options,
 * CONFIG REWRITE and the documentation. Error texts are exactly those of Redis, because programs compare them.
 *
 * Invalid input never throws; `parse` returns a `Refusal` with the reason. All text is UTF-8, so a
 * password that is not valid UTF-8 cannot be set. Numbers beyond 2^53 are rounded to the nearest double.
 */
import { quote } from '../quoting';

export const INT32_MAX = 2147483647;
export const UINT32_MAX = 4294967295;
/** Bounds of Redis' 64-bit settings, as its replies show them. */
export const LONG_MAX = 2n ** 63n - 1n;
export const UNSIGNED_LONG_MAX = 2n ** 64n - 1n;

/** The reason why words are not a valid value of a setting. */
export class Refusal {
  constructor(readonly reason: string) {}
}

/**
 * A line of a rewritten configuration file, without the setting's name. A `forced` line is added even
 * if the file had none.
 */
export interface SettingLine {
  readonly words: string;
  readonly forced: boolean;
}

/** Properties of a setting besides its kind and default. */
export interface Traits {
  /** A sentence for users that describes the setting, with its unit. */
  readonly does: string;
  /** The allowed values, as the documentation shows them. Most kinds of settings fill this in. */
  readonly takes?: string;
  /** A second name for the same setting, such as `slave-priority` for `replica-priority`. */
  readonly alias?: string;
  /** Its names in other versions of Redis or Valkey. They work like the name, but patterns of CONFIG GET omit them. */
  readonly newerNames?: readonly string[];
  /** It can only be set at start. */
  readonly immutable?: boolean;
  /** Clients can change it only if `enable-protected-configs` allows them to. */
  readonly protected?: boolean;
  /** Its value must not appear in logs. */
  readonly sensitive?: boolean;
  /** CONFIG GET does not show it. */
  readonly hidden?: boolean;
  /** It is accepted, stored and reported, but has no effect. A daemon warns if it is set. */
  readonly inert?: boolean;
  /** Gives a text the form that every version reads. It also mends a text that only an earlier version accepted. */
  readonly storedForm?: (text: string) => string;
}

/** To whom a setting belongs. scopes.ts explains each. */
export type Scope = 'cluster' | 'node' | 'setup' | 'secret';

/** A declared setting. `Value` is the type of `settings.values[name]`. */
export interface Setting<Value> {
  readonly initial: Value;
  readonly traits: Traits;
  /** Only the settings of data nodes and proxies need one. */
  readonly scope?: Scope;
  /** `slotcache node` sets it, and refuses a flag for it. */
  readonly isOfSupervisor?: boolean;
  /** Whether it accepts any number of words instead of exactly one. */
  readonly takesWords: boolean;
  /**
   * Parses `words`. `before` is the current value. `repeated` is true if an earlier line of the file or
   * command line has set it.
   */
  parse(words: readonly string[], before: Value, repeated: boolean): Value | Refusal;
  /** The text that CONFIG GET shows. */
  format(value: Value): string;
  /** The lines for a configuration file. */
  lines(value: Value, initial: Value): readonly SettingLine[];
}

/** A setting of exactly one word. */
export function single<Value>(
  initial: Value,
  traits: Traits,
  parse: (text: string) => Value | Refusal,
  format: (value: Value) => string,
  inFile: (value: Value) => string = format,
): Setting<Value> {
  return {
    initial,
    traits,
    takesWords: false,
    parse: (words) => parse(words[0]),
    format,
    lines: (value, first) => [{ words: inFile(value), forced: format(value) !== format(first) }],
  };
}

/** `yes` or `no`. */
export function yesNo(initial: boolean, traits: Traits): Setting<boolean> {
  return single(
    initial,
    { takes: 'yes or no', ...traits },
    (text) => {
      const word = text.toLowerCase();
      return word === 'yes' ? true : word === 'no' ? false : new Refusal("argument must be 'yes' or 'no'");
    },
    (value) => (value ? 'yes' : 'no'),
  );
}

/** Bounds, both inclusive. */
export interface Bounds {
  readonly min?: number | bigint;
  readonly max?: number | bigint;
  /** Replaces an allowed value by one that works. */
  readonly adjust?: (value: number) => number;
}

/** A whole number in strict decimal notation. */
export function integer(initial: number, traits: Traits & Bounds): Setting<number> {
  const { min = 0, max = INT32_MAX, adjust } = traits;
  return single(
    initial,
    { takes: `integer ${rangeText(min, max, decimal)}`, ...traits },
    (text) => {
      const parsed = /^(0|-?[1-9][0-9]{0,18})$/.test(text) ? BigInt(text) : null;
      if (parsed === null || parsed > LONG_MAX || parsed < -LONG_MAX - 1n) {
        return new Refusal("argument couldn't be parsed into an integer");
      }
      return within(parsed, min, max, 10, adjust);
    },
    decimal,
  );
}

/**
 * A number of bytes in Redis' units: 1k is 1000, 1kb is 1024; likewise m, mb, g, gb, in upper or lower
 * case. With `percent`, also "5%" (of maxmemory, up to 100), which is stored as a negative number.
 */
export function memory(initial: number, traits: Traits & Bounds & { readonly percent?: boolean }): Setting<number> {
  const { min = 0, max = LONG_MAX, percent = false, adjust } = traits;
  return single(
    initial,
    { takes: `size ${rangeText(min, max, formatMemory)}${percent ? ', or a percentage' : ''}`, ...traits },
    (text) => {
      const bytes = parseMemory(text);
      if (bytes !== null) return within(bytes, min, max, 10, adjust);
      if (!percent) return new Refusal('argument must be a memory value');
      const share = /^(0|[1-9][0-9]{0,17})%$/.exec(text);
      if (share === null) return new Refusal('argument must be a memory or percent value');
      if (Number(share[1]) > 100) return new Refusal('percentage argument must be less or equal to 100');
      return 0 - Number(share[1]);
    },
    (value) => (value < 0 ? `${-value}%` : decimal(value)),
    (value) => (value < 0 ? `${-value}%` : formatMemory(value)),
  );
}

/** A number in octal notation, such as the permissions of a file. */
export function octal(initial: number, traits: Traits & Bounds): Setting<number> {
  const { min = 0, max = 0o777, adjust } = traits;
  return single(
    initial,
    { takes: 'octal number', ...traits },
    (text) => {
      const digits = /^(-?)([0-7]{0,21})$/.exec(text);
      if (digits === null) return new Refusal("argument couldn't be parsed as an octal number");
      const magnitude = BigInt(`0o0${digits[2]}`);
      return within(digits[1] === '' ? magnitude : -magnitude, min, max, 8, adjust);
    },
    (value) => value.toString(8),
  );
}

/** One of several names, in upper or lower case. */
export function oneOf<const Name extends string>(
  initial: NoInfer<Name>,
  names: readonly Name[],
  traits: Traits,
): Setting<Name> {
  return single<Name>(
    initial,
    { takes: `one of ${names.join(', ')}`, ...traits },
    (text) => names.find((name) => name === text.toLowerCase()) ?? notOneOf(names),
    (value) => value,
  );
}

/** Any text. `check` returns the reason why a text is invalid, or null. */
export function text(
  initial: string,
  traits: Traits & { readonly check?: (value: string) => string | null },
): Setting<string> {
  const { check, storedForm } = traits;
  return {
    ...single<string>(
      initial,
      traits,
      (word) => {
        const reason = check === undefined ? null : check(word);
        return reason === null ? (storedForm?.(word) ?? word) : new Refusal(reason);
      },
      (value) => value,
    ),
    // If both the default and the current value are empty, a file needs no line for it.
    lines: (value, first) =>
      value === '' && first === '' ? [] : [{ words: quote(Buffer.from(value)), forced: value !== first }],
  };
}

/** A list of words. A single empty word means the empty list. */
export function words(
  initial: readonly string[],
  traits: Traits & { readonly check?: (value: readonly string[]) => string | null },
): Setting<readonly string[]> {
  const { check } = traits;
  const format = (value: readonly string[]): string => value.join(' ');
  return {
    initial,
    traits,
    takesWords: true,
    parse: (given) => {
      const value = isEmptyList(given) ? [] : [...given];
      const reason = check === undefined ? null : check(value);
      return reason === null ? value : new Refusal(reason);
    },
    format,
    lines: (value, first) =>
      value.length === 0 && first.length === 0
        ? []
        : [
            {
              words: value.length === 0 ? '""' : value.map(wordInFile).join(' '),
              forced: format(value) !== format(first),
            },
          ],
  };
}

/** Whether the words mean an empty list: none, or a single empty one, as in a file. */
export function isEmptyList(given: readonly string[]): boolean {
  return given.length === 0 || (given.length === 1 && given[0] === '');
}

export function notOneOf(names: readonly string[]): Refusal {
  return new Refusal(`argument(s) must be one of the following: ${names.join(', ')}`);
}

/** Parses a text in Redis' memory units; null if it is invalid. A text without digits means 0, as in Redis. */
export function parseMemory(given: string): bigint | null {
  const match = /^([0-9]{0,100})(|b|k|kb|m|mb|g|gb)$/i.exec(given);
  return match === null ? null : BigInt(`0${match[1]}`.replace(/^0+(?=.)/, '')) * UNITS[match[2].toLowerCase()];
}

const UNITS: Readonly<Record<string, bigint>> = {
  '': 1n,
  b: 1n,
  k: 1000n,
  kb: 1024n,
  m: 1000n ** 2n,
  mb: 1024n ** 2n,
  g: 1000n ** 3n,
  gb: 1024n ** 3n,
};

/** Formats bytes in the largest unit that divides them, as in configuration files. */
export function formatMemory(bytes: number): string {
  if (bytes === 0) return '0';
  if (bytes % 2 ** 30 === 0) return `${decimal(bytes / 2 ** 30)}gb`;
  if (bytes % 2 ** 20 === 0) return `${decimal(bytes / 2 ** 20)}mb`;
  if (bytes % 2 ** 10 === 0) return `${decimal(bytes / 2 ** 10)}kb`;
  return decimal(bytes);
}

/** Formats all digits, never as "1e+21". Redis' two largest limits appear exactly as Redis prints them. */
export function decimal(value: number): string {
  if (Number.isSafeInteger(value)) return String(value);
  if (value === 2 ** 63) return String(LONG_MAX);
  // A program may pass any number. Its text is then refused with the name of the setting.
  if (!Number.isInteger(value)) return String(value);
  return value === 2 ** 64 ? String(UNSIGNED_LONG_MAX) : String(BigInt(value));
}

/** The limits of Redis' integer types are left out, because they tell a user nothing. */
function rangeText(min: number | bigint, max: number | bigint, format: (value: number) => string): string {
  return `from ${format(Number(min))}${max < INT32_MAX ? ` to ${format(Number(max))}` : ''}`;
}

function within(
  value: bigint,
  min: number | bigint,
  max: number | bigint,
  radix: number,
  adjust: Bounds['adjust'],
): number | Refusal {
  if (value < min || value > max) {
    return new Refusal(`argument must be between ${min.toString(radix)} and ${max.toString(radix)} inclusive`);
  }
  return adjust === undefined ? Number(value) : adjust(Number(value));
}

/** Formats a word for a configuration file, with quotes only if it would otherwise be read differently. */
function wordInFile(word: string): string {
  return /^[!#-&(-[\]-~]+$/.test(word) ? word : quote(Buffer.from(word));
}
