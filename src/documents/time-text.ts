/**
 * Formats a time as in RFC 3339.
 */
export function timeText(atMs: number): string {
  return new Date(atMs).toISOString();
}
