/** KeyScopes: names, for a key, the patterns that match it. The same users can reach all keys with the same name. */
import { ascii, globMatch, isGlob, type Bytes } from '../../base';

export class KeyScopes {
  /** By their length, so that the cost does not grow with the number of users. */
  private readonly prefixes = new Map<number, Set<string>>();
  private readonly globs: { readonly text: string; readonly bytes: Uint8Array }[] = [];

  constructor(patterns: Iterable<string>, prefixes: Iterable<string>) {
    for (const prefix of prefixes) this.addPrefix(prefix);
    for (const text of new Set(patterns)) {
      const bytes = ascii(text);
      if (isPrefixPattern(text)) this.addPrefix(text.slice(0, -1));
      else this.globs.push({ text, bytes });
    }
  }

  of(key: Bytes): string {
    const { buffer, start, end } = key;
    const found: string[] = [];
    const name = this.prefixes.size > 0 ? key.toLatin1() : '';
    for (const [length, prefixes] of this.prefixes)
      if (prefixes.has(name.slice(0, length))) found.push(`${name.slice(0, length)}*`);
    for (const { bytes, text } of this.globs)
      if (globMatch(bytes, 0, bytes.length, buffer, start, end, false)) found.push(text);
    return found.length === 0 ? '' : JSON.stringify(found.sort());
  }

  private addPrefix(prefix: string): void {
    this.prefixes.set(prefix.length, (this.prefixes.get(prefix.length) ?? new Set<string>()).add(prefix));
  }
}

/** Whether a pattern has the form `prefix*`. */
export function isPrefixPattern(text: string): boolean {
  return text.endsWith('*') && !text.includes('\\') && !isGlob(ascii(text.slice(0, -1)));
}
