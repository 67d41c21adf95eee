/**
 * Kinds of settings with several words and one structured value: save points, output buffer limits,
 * percentiles, sets of flags.
 *
 * The new value of two of them depends on the previous one. Repeated `save` lines of a file add up:
 * the first one replaces the defaults, and an empty one removes all. `client-output-buffer-limit`
 * changes only the classes that it names.
 */
import { decimal, formatMemory, isEmptyList, notOneOf, parseMemory, Refusal, type Setting, type Traits } from './kinds';
import type { Scoped } from './scopes';

/** Saves the data after `seconds` if at least `changes` keys have changed. */
export interface SavePoint {
  readonly seconds: number;
  readonly changes: number;
}

/** `save 900 1 300 10`: pairs of seconds and changes; `save ""` for none. */
export function savePoints(initial: readonly SavePoint[], traits: Traits): Setting<readonly SavePoint[]> {
  const pair = (point: SavePoint): string => `${point.seconds} ${point.changes}`;
  const format = (value: readonly SavePoint[]): string => value.map(pair).join(' ');
  return {
    initial,
    traits: { takes: 'pairs of seconds and changes', ...traits },
    takesWords: true,
    parse: (words, before, repeated) => {
      if (isEmptyList(words)) return [];
      const numbers = words.map(parseSigned);
      const points: SavePoint[] = [];
      for (let i = 0; i < numbers.length; i += 2) points.push({ seconds: numbers[i], changes: numbers[i + 1] });
      const valid = words.length % 2 === 0 && points.every((point) => point.seconds >= 1 && point.changes >= 0);
      if (!valid) return new Refusal('Invalid save parameters');
      return repeated ? [...before, ...points] : points;
    },
    format,
    lines: (value, first) => {
      const forced = format(value) !== format(first);
      return value.length === 0 ? [{ words: '""', forced }] : value.map((point) => ({ words: pair(point), forced }));
    },
  };
}

/**
 * A client is disconnected when `hardBytes` of replies are waiting for it, or when `softBytes` have
 * been waiting for `softSeconds`. 0 means no limit.
 */
export interface OutputLimit {
  readonly hardBytes: number;
  readonly softBytes: number;
  readonly softSeconds: number;
}

export interface OutputLimits {
  readonly normal: OutputLimit;
  readonly replica: OutputLimit;
  readonly pubsub: OutputLimit;
}

/** The classes of clients, in the order and with the names that CONFIG GET uses. */
const CLASSES: readonly (readonly [keyof OutputLimits, string])[] = [
  ['normal', 'normal'],
  ['replica', 'slave'],
  ['pubsub', 'pubsub'],
];

/** `client-output-buffer-limit`: any number of `class hard soft soft-seconds`. */
export function outputLimits(initial: OutputLimits, traits: Traits): Setting<OutputLimits> {
  return {
    initial,
    traits: { takes: 'class, hard limit, soft limit, seconds', ...traits },
    takesWords: true,
    parse: (words, before) => {
      if (words.length % 4 !== 0) return new Refusal('Wrong number of arguments in buffer limit configuration.');
      const limits = { ...before };
      for (let i = 0; i < words.length; i += 4) {
        const word = words[i].toLowerCase();
        const known = CLASSES.find((names) => names.includes(word));
        if (known === undefined) return new Refusal('Invalid client class specified in buffer limit configuration.');
        const hard = parseMemory(words[i + 1]);
        const soft = parseMemory(words[i + 2]);
        const softSeconds = parseSigned(words[i + 3]);
        if (hard === null || soft === null || !(softSeconds >= 0)) {
          return new Refusal('Error in hard, soft or soft_seconds setting in buffer limit configuration.');
        }
        limits[known[0]] = { hardBytes: Number(hard), softBytes: Number(soft), softSeconds };
      }
      return limits;
    },
    format: (value) =>
      CLASSES.map(([name, shown]) => {
        const { hardBytes, softBytes, softSeconds } = value[name];
        return `${shown} ${decimal(hardBytes)} ${decimal(softBytes)} ${softSeconds}`;
      }).join(' '),
    lines: (value, first) =>
      CLASSES.map(([name]) => {
        const limit = value[name];
        const usual = first[name];
        return {
          words: `${name} ${formatMemory(limit.hardBytes)} ${formatMemory(limit.softBytes)} ${limit.softSeconds}`,
          forced:
            limit.hardBytes !== usual.hardBytes ||
            limit.softBytes !== usual.softBytes ||
            limit.softSeconds !== usual.softSeconds,
        };
      }),
  };
}

/** Percentiles between 0 and 100, such as 50 99 99.9; one empty word for none. */
export function percentiles(initial: readonly number[], traits: Traits): Setting<readonly number[]> {
  // Six digits after the point, like Redis' %f, without trailing zeros.
  const format = (value: readonly number[]): string => value.map((one) => String(Number(one.toFixed(6)))).join(' ');
  const name = 'latency-tracking-info-percentiles';
  return {
    initial,
    traits: { takes: 'numbers from 0 to 100', ...traits },
    takesWords: true,
    parse: (words) => {
      if (isEmptyList(words)) return [];
      const value = words.map((word) => (/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(word) ? Number(word) : NaN));
      if (value.some(Number.isNaN)) return new Refusal(`Invalid ${name} parameters`);
      if (value.some((one) => one < 0 || one > 100)) {
        return new Refusal(`${name} parameters should sit between [0.0,100.0]`);
      }
      return value;
    },
    format,
    lines: (value, first) => [{ words: format(value) || '""', forced: format(value) !== format(first) }],
  };
}

/** A set of names. The first name stands for the empty set. */
export function someOf<const Name extends string>(
  names: readonly [Name, ...Name[]],
  traits: Traits & { readonly check?: (value: readonly Name[]) => string | null },
): Setting<readonly Name[]> {
  const { check } = traits;
  const [none, ...others] = names;
  const format = (value: readonly Name[]): string => (value.length === 0 ? none : value.join(' '));
  return {
    initial: [],
    traits: { takes: `any of ${names.join(', ')}`, ...traits },
    takesWords: true,
    parse: (words) => {
      const given = words.map((word) => word.toLowerCase());
      if (given.length === 0 || given.some((word) => !names.some((name) => name === word))) return notOneOf(names);
      const value = others.filter((name) => given.includes(name));
      const reason = check === undefined ? null : check(value);
      return reason === null ? value : new Refusal(reason);
    },
    format,
    lines: (value, first) => [{ words: format(value), forced: format(value) !== format(first) }],
  };
}

function parseSigned(word: string): number {
  return /^[+-]?[0-9]{1,15}$/.test(word) ? Number(word) : NaN;
}

/** Stands for a setting that is gone. Files, clusters and values of the chart may still name it, so any value is taken and dropped. */
export const REMOVED_SETTING: Scoped<Setting<null>> = {
  scope: 'cluster',
  initial: null,
  traits: { does: 'It has been removed.', hidden: true, inert: true },
  takesWords: true,
  parse: () => null,
  format: () => '',
  lines: () => [],
};
