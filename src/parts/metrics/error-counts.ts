/**
 * ErrorCounts: counts error replies by their code, which is the first word.
 *
 * A client or another server can choose codes freely (DEBUG ERROR, the reply of a server). Therefore
 * only a limited number of codes is counted by name; `total` counts all errors.
 */
const CODES_MAX = 128;
const KEPT_CHARS_MAX = 1024;

export class ErrorCounts {
  total = 0;
  /** Counts by code: 'ERR', 'WRONGTYPE' … */
  readonly byCode = new Map<string, number>();
  /** @internal The last error with each of these codes. */
  readonly lastTexts = new Map<string, string>();

  /** Counts an error reply; `text` begins with the code and has no leading "-". */
  count(text: string): void {
    this.total++;
    const blank = text.indexOf(' ');
    const code = blank < 0 ? text : text.slice(0, blank);
    const count = this.byCode.get(code);
    if (count === undefined && this.byCode.size >= CODES_MAX) return;
    this.byCode.set(code, (count ?? 0) + 1);
    if (text.length <= KEPT_CHARS_MAX) this.lastTexts.set(code, text);
  }

  reset(): void {
    this.total = 0;
    this.byCode.clear();
    this.lastTexts.clear();
  }
}
