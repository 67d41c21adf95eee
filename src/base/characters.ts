/** The codes of the ASCII characters that parsers and writers of bytes look for. */
export const LF = 10;
export const CR = 13;
export const SPACE = 32;
export const QUOTE = 34;
export const HASH = 35;
export const DOLLAR = 36;
export const STAR = 42;
export const PLUS = 43;
export const MINUS = 45;
export const POINT = 46;
export const ZERO = 48;
export const BACKSLASH = 92;

export function isDigit(code: number): boolean {
  return code >= ZERO && code <= ZERO + 9;
}
