/**
 * Values as they are. The API writes a backslash as `\\` and each byte that is no visible text as `\xff`; this undoes that.
 */

const ESCAPE = /\\(?:\\|x([\da-f]{2}))/g;
/** A string, which may lack its end, a bracket, a separator, or a run of anything else. */
const JSON_TOKEN = /"[^"\\]*(?:\\.?[^"\\]*)*"?|[{}[\],:]|[^"{}[\],: \t\r\n]+/gs;
const JSON_WORD = /^(["{}[\],:]|-?\d[\d.eE+-]*$|(true|false|null)$)/;
/** Deeper levels are not indented further, so that the text cannot grow with the square of its length. */
const INDENTED_MAX = 40;
/** Half of a surrogate pair never stands alone in a text from the API, so it can stand for a byte. */
const BYTE_BASE = 0xdc00;
const BYTES = /([\udc00-\udcff]+)/u;

/** Returns the text itself, with its line breaks and tabs. Only the functions below can read the other bytes in it. */
export function decoded(escaped: string): string {
  return escaped.replace(ESCAPE, (_, hex?: string) => {
    if (hex === undefined) return '\\';
    return String.fromCharCode(parseInt(hex, 16) + (hex === '0a' || hex === '09' ? 0 : BYTE_BASE));
  });
}

/** The pieces with an odd index are bytes, as pairs of hexadecimal digits with blanks between them. */
export function piecesOf(text: string): string[] {
  const hexOf = (byte: string): string => byte.charCodeAt(0).toString(16).slice(2);
  return text.split(BYTES).map((piece, i) => (i % 2 === 0 ? piece : Array.from(piece, hexOf).join(' ')));
}

/** The exact bytes, for a file. */
export function blobOf(text: string): Blob {
  const bytesOf = (piece: string) => Uint8Array.from(piece, (byte) => byte.charCodeAt(0) - BYTE_BASE);
  return new Blob(text.split(BYTES).map((piece, i) => (i % 2 === 0 ? piece : bytesOf(piece))));
}

/**
 * Changes only the white space between the tokens, because parsing would round large numbers, and reorder or drop members.
 * Returns null unless the text is a JSON object or array, or the start of one.
 */
export function indentedJson(given: string, isWhole: boolean): string | null {
  const text = given.replaceAll('\udc0d\n', '\n');
  if (!/^\s*[{[]/.test(text)) return null;
  const tokens = text.match(JSON_TOKEN)!;
  if (!(isWhole ? isJson(text) : tokens.slice(0, -1).every((token) => JSON_WORD.test(token)))) return null;
  let depth = 0;
  const spaced = tokens.map((token, i) => {
    const opens = tokens[i - 1] === '{' || tokens[i - 1] === '[';
    const closes = token === '}' || token === ']';
    depth += Number(opens) - Number(closes);
    if (opens === closes && tokens[i - 1] !== ',') return tokens[i - 1] === ':' ? ` ${token}` : token;
    return `\n${'  '.repeat(Math.max(0, Math.min(depth, INDENTED_MAX)))}${token}`;
  });
  return spaced.join('');
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
