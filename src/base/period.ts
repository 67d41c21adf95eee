/** The times of a schedule for backups: how often one is made, and how long it is kept. */
import { DAY_MS, HOUR_MS, MINUTE_MS } from './units';

const UNIT_MS: Readonly<Record<string, number>> = { m: MINUTE_MS, h: HOUR_MS, d: DAY_MS };
/** It stands for no limit where a time is stored as a number. */
export const ENDLESS_MINUTES = 99_999_999;

/** @param endless the word for no limit */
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
