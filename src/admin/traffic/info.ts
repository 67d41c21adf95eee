/**
 * Reads the reply to INFO.
 */
import type { InfoField } from './answers';
import { shownText } from './shown-text';

const FIELDS_MAX = 2000;

/** @param secrets a field that contains one of them is left out */
export function infoFieldsOf(text: string, secrets: readonly string[] = []): InfoField[] {
  const fields: InfoField[] = [];
  let section = '';
  for (const line of text.split('\r\n', FIELDS_MAX)) {
    const colon = line.indexOf(':');
    if (line.startsWith('# ')) section = shownText(line.slice(2));
    else if (colon > 0 && !secrets.some((secret) => line.includes(secret)))
      fields.push({ section, name: shownText(line.slice(0, colon)), value: shownText(line.slice(colon + 1)) });
  }
  return fields;
}
