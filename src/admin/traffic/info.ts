/**
 * Reads the reply to INFO.
 */
import { infoEntries } from '../../metrics';
import type { InfoField } from './answers';
import { shownText } from './shown-text';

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
