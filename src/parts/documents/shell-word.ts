/**
 * Writes a path or a value so that it stays one word in a command that is printed for somebody to paste.
 *
 * Sentences put commands into single quotes. So double quotes come first, which also suit a path on Windows.
 */
export function shellWord(text: string): string {
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(text)) return text;
  return /["$`!]|\\(\\|\n|$)/.test(text) ? `'${text.replaceAll("'", `'\\''`)}'` : `"${text}"`;
}
