export const KIB = 2 ** 10;
export const MIB = 2 ** 20;
export const GIB = 2 ** 30;

export const SECOND_MS = 1000;
export const MINUTE_MS = 60_000;
export const HOUR_MS = 3_600_000;
export const DAY_MS = 86_400_000;

const UNIT_MS: Readonly<Record<string, number>> = { m: MINUTE_MS, h: HOUR_MS, d: DAY_MS };
/** It stands for no limit where a time is stored as a number. */
export const ENDLESS_MINUTES = 99_999_999;

/** How a period such as `6h` is written. @param endless the word for no limit */
export function periodRule(endless: 'never' | 'forever'): { pattern: RegExp; message: string } {
  return {
    pattern: new RegExp(`^([1-9]\\d{0,3}[mhd]|${endless})$`, 'i'),
    message: `must be a time such as 30m, 6h or 7d, or ${endless}`,
  };
}

/** Returns null for no limit. */
export function periodMs(text = ''): number | null {
  const match = /^(\d+)([mhd])$/.exec(text.toLowerCase());
  return match && Number(match[1]) * UNIT_MS[match[2]];
}
