/**
 * Turns bytes from a node, such as a key, into text that is safe on a page and in a terminal.
 */
import { keyText } from '../../analysis';
import { infoEntries } from '../../../parts/metrics';
import type { InfoField } from './answers';

/**
 * @param bytes one character per byte
 * @param isCut the node has left out the end
 */
export function shownText(bytes: string, isCut = false): string {
  return keyText(Buffer.from(bytes, 'latin1'), isCut);
}

const FIELDS_MAX = 2000;

/** Returns the fields of INFO as text to show, without those that contain a secret. */
export function shownInfo(text: string, secrets: readonly string[] = []): InfoField[] {
  return [...infoEntries(text, FIELDS_MAX)]
    .filter(({ name, value }) => !secrets.some((secret) => `${name}:${value}`.includes(secret)))
    .map(({ name, section, value }) => ({
      section: shownText(section),
      name: shownText(name),
      value: shownText(value),
    }));
}
