/** The engine with all types of the list. */
import { Keyspace, type KeyspaceOptions } from '../storage/keyspace';
import { itemLayouts } from '../storage/rdb/layouts';
import type { ValueType } from '../storage/value-type';
import { VALUE_TYPES } from './types';

export type TypeName = (typeof VALUE_TYPES)[number]['name'];
export type TypeEvent = (typeof VALUE_TYPES)[number]['events']['names'][number];

/** The names of the types by their tags, as in the replies of TYPE and the option of SCAN. */
export const TYPE_NAMES = VALUE_TYPES.map(({ name }) => name) as unknown as NamesOf<typeof VALUE_TYPES>;
type NamesOf<Types extends readonly ValueType[]> = { readonly [Tag in keyof Types]: Types[Tag]['name'] };

/**
 * The numbered databases of one node, with all value types. Programs that need the storage without a network start
 * here.
 */
export class StandardKeyspace extends Keyspace {
  constructor(options: KeyspaceOptions) {
    super(options, VALUE_TYPES);
  }
}

/** The layouts of all types and opcodes of an RDB version, by their first byte. */
export function layoutsOf(version: number): string[] {
  return itemLayouts(VALUE_TYPES, version);
}
