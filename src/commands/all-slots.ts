/**
 * The commands whose result depends on all slots of a server. They wait while any slot changes its owner, so that each key
 * is counted, listed or flushed exactly once, and a new owner has the same functions.
 */
import type { CommandSpec } from './table';

const NAMES: ReadonlySet<string> = new Set([
  'DBSIZE',
  'FLUSHALL',
  'FLUSHDB',
  'FUNCTION DELETE',
  'FUNCTION FLUSH',
  'FUNCTION LOAD',
  'FUNCTION RESTORE',
  'KEYS',
  'RANDOMKEY',
  'SCAN',
  'SWAPDB',
]);

export function needsAllSlots({ name }: CommandSpec): boolean {
  return NAMES.has(name);
}
