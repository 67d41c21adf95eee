/**
 * Reads the reply to INFO, from our nodes and from Redis or Valkey.
 */

/** The values of all fields by their names. */
export function parseInfo(text: string): Map<string, string> {
  return new Map(Array.from(infoEntries(text), ({ name, value }) => [name, value]));
}

/** The fields in the first `linesMax` lines, in their order, each with the title of its section. */
export function* infoEntries(text: string, linesMax?: number): Iterable<Record<'section' | 'name' | 'value', string>> {
  let section = '';
  for (const line of text.split('\r\n', linesMax)) {
    const colon = line.indexOf(':');
    if (line.startsWith('# ')) section = line.slice(2);
    else if (colon > 0) yield { section, name: line.slice(0, colon), value: line.slice(colon + 1) };
  }
}

/** The value of one field. It costs less than `parseInfo` where only a few of some two hundred fields are needed. */
export function infoField(text: string, name: string): string | null {
  const line = text.startsWith(`${name}:`) ? 0 : text.indexOf(`\n${name}:`);
  if (line < 0) return null;
  const from = text.indexOf(':', line) + 1;
  const end = text.indexOf('\r\n', from);
  return text.slice(from, end < 0 ? undefined : end);
}

/** The number of keys in all databases. */
export function keyCountOf(text: string): number {
  return [...text.matchAll(/^db\d+:keys=(\d+)/gm)].reduce((total, [, count]) => total + Number(count), 0);
}

/** The most that compression may save at a server. */
export function savedBytesMaxIn(field: (name: string) => string | null | undefined): number {
  return Number(field('slotcache_compression_saved_bytes_max')) || 0;
}

/** The numbers in a value such as `keys=5,expires=2,avg_ttl=1500`. */
export function infoCounts(value: string): Map<string, number> {
  const pairs = value.split(',').map((pair) => pair.split('='));
  return new Map(pairs.map(([name, count]) => [name, Number(count)]));
}
