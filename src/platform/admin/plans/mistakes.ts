/**
 * Finds the mistakes in all fields of a new cluster at once, for a form. A plan stops at the first kind of mistake.
 */
import { Problem } from '../../../operations';
import { checked } from '../api/inputs';
import type { Requester } from '../api/route';
import { CLUSTERS } from '../clusters/records';
import { DEFAULT_SPEC, SPEC, SPEC_FIELDS, specOf } from '../clusters/spec';
import { HOSTS } from '../hosts/records';
import type { Store } from '../store';

/** A message for each field that has a mistake. */
export type Mistakes = Readonly<Record<string, string>>;

const VALID_NAME = { name: 'a' };

export function mistakesOf(store: Store, requester: Requester, given: Readonly<Record<string, unknown>>): Mistakes {
  const mistakes: Record<string, string> = {};
  const valid = new Map(Object.entries(given).filter(([field]) => Object.hasOwn(SPEC_FIELDS, field)));
  const inputOf = (entries: Iterable<readonly [string, unknown]>) =>
    checked(SPEC, { ...VALID_NAME, ...Object.fromEntries(entries) });
  /** Each refusal of a spec begins with the name of its field. That field is left out of the later checks. */
  const passes = (check: () => unknown): boolean => {
    try {
      check();
      return true;
    } catch (error) {
      const [, field, message] = (error instanceof Problem && /^([\w-]+)[.:] ?(.*)/s.exec(error.message)) || [];
      if (field === undefined || !valid.delete(field)) throw error;
      mistakes[field] = message;
      return false;
    }
  };
  for (const entry of valid) passes(() => inputOf([entry]));
  while (!passes(() => specOf(DEFAULT_SPEC, inputOf(valid))));
  const { business, name } = specOf(DEFAULT_SPEC, inputOf(valid));
  if (valid.has('name') && store.get(CLUSTERS, name) !== undefined) mistakes['name'] = 'is the name of another cluster';
  if (!requester.sees(business)) mistakes['business'] ??= `${requester.by} has no rights in business ${business}`;
  const known = [...new Set(store.all(HOSTS).map((host) => host.business))].filter((each) => requester.sees(each));
  if (known.length > 0 && !known.includes(business))
    mistakes['business'] ??= `no host has the business ${business}; there are ${known.join(', ')}`;
  return mistakes;
}
