/**
 * Names that this module exported earlier. They still work; use the new ones.
 */
import type { ExpiredKeys } from './keyspace';

/** @deprecated Use `ExpiredKeys`. */
export type DueKeys = 'go' | 'hide' | 'stay';

/** The old name of a policy, for the deprecated members of `Keyspace`. */
export function toDueKeys(policy: ExpiredKeys): DueKeys {
  return policy === 'delete' ? 'go' : policy === 'keep' ? 'stay' : 'hide';
}

/** The policy that an old name stands for. */
export function fromDueKeys(dueKeys: DueKeys): ExpiredKeys {
  return dueKeys === 'go' ? 'delete' : dueKeys === 'stay' ? 'keep' : 'hide';
}
