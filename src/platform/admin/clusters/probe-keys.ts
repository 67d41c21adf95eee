/**
 * Keys with which every group of a cluster can be tried.
 */
import { SLOT_COUNT, type ClusterView } from '../../../slots';
import { DATABASE_COUNT } from './records';

/** So many tags almost surely reach every slot, unless a slot rule covers the keys. */
const TAGS_PER_KEY = 16 * SLOT_COUNT;

export interface ProbeKey {
  readonly group: number;
  readonly database: number;
  readonly key: string;
}

/** At least `wanted` keys, equally many for each group that clients can reach. */
export function keysOf(view: ClusterView, prefix: string, wanted: number): ProbeKey[] {
  const databases = Array.from({ length: DATABASE_COUNT }, (_, database) => database);
  const owners = view.groups.flatMap(({ id: group }) => {
    const slots = view.slotsOf(group);
    const database = databases.find((each) => slots.some((slot) => view.databases.slotOf(each, slot) === slot));
    return database === undefined ? [] : [{ group, database }];
  });
  return owners.flatMap(({ database, group }) => {
    const keys: ProbeKey[] = [];
    for (let tag = 0; keys.length * owners.length < wanted && tag < (1 + wanted) * TAGS_PER_KEY; tag++) {
      const key = Buffer.from(tag < TAGS_PER_KEY ? `${prefix}{${tag}}` : `{${tag}}${prefix}`);
      if (view.ownerOf(view.slotOf(database, key, 0, key.length))?.id === group)
        keys.push({ group, database, key: key.toString() });
    }
    return keys;
  });
}

/** Whether a key or a command is of the admin's own checks. Those meet a new node while it is cold, and are no news to an operator. */
export function isOwnCheck(text: string): boolean {
  return /^(\w+ )?(\{\d+\})?__(check|probe):/.test(text);
}
