export const KIB = 2 ** 10;
export const MIB = 2 ** 20;
export const GIB = 2 ** 30;

export const SECOND_MS = 1000;
export const MINUTE_MS = 60_000;
export const HOUR_MS = 3_600_000;
export const DAY_MS = 86_400_000;

const UNIT_MS: Readonly<Record<string, number>> = {
  m: MINUTE_MS,
  h: HOUR_MS,
  d: DAY_MS,
  w: 7 * DAY_MS,
  y: 365 * DAY_MS,
};
/** It stands for no limit where a time is stored as a number. */
export const ENDLESS_MINUTES = 99_999_999;

interface PeriodRule {
  readonly pattern: RegExp;
  readonly message: string;
  /** Why a text that somebody has typed is refused, or null. */
  readonly faultOf: (given: string) => string | null;
  /** The form that is stored and passed on. It has days for weeks and years, which version 0.6.0 does not know. */
  readonly storedForm: (given: string) => string;
}

/**
 * How a period such as `6h` is written. `6M` is refused, because many mean months by it.
 * @param word the one value that is no period
 */
export function periodRule(word: 'never' | 'forever' | '0'): PeriodRule {
  // The stored form has at most four digits, which are enough for 27 years. Where 0 is a value, so is `0d`.
  const count = word === '0' ? '\\d{1,4}' : '[1-9]\\d{0,3}';
  const pattern = new RegExp(`^(${count}(?-i:[mhdHD])|[1-9]\\d{0,2}w|([1-9]|1\\d|2[0-7])y|${word})$`, 'i');
  const message = `must be a time such as 30m, 6h or 7d, or ${word}`;
  return {
    pattern,
    message,
    faultOf(given) {
      if (!/^\d{1,4}M$/.test(given)) return pattern.test(given) ? null : message;
      const number = parseInt(given, 10);
      return `must not be ${given}, which can mean minutes or months: write ${number}m or ${30 * number}d`;
    },
    storedForm: (given) => (/^\d+[wy]$/i.test(given) ? `${periodMs(given)! / DAY_MS}d` : given.toLowerCase()),
  };
}

/** Returns null for no limit. A `6M` can only be one that version 0.6.0 has stored, where it meant minutes. */
export function periodMs(text = ''): number | null {
  const match = /^(\d+)([mhdwy])$/.exec(text.toLowerCase());
  return match && Number(match[1]) * UNIT_MS[match[2]];
}
