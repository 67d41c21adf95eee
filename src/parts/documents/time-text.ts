/**
 * Formats a time as in RFC 3339.
 */
export function timeText(atMs: number): string {
  return new Date(atMs).toISOString();
}

/** The reverse of `timeText`; NaN for any other text. */
export function parseTime(text: string): number {
  return Date.parse(text);
}

/** Whether it is in the years 0 to 9999, as RFC 3339 demands. A time from a file, such as an expiry, can be any number. */
export function isTime(value: unknown): value is number {
  return typeof value === 'number' && value >= -62_167_219_200_000 && value < 253_402_300_800_000;
}
