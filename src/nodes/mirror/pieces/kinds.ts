import type { TypeName } from '../../../values';
import { bloomKind } from './bloom';
import { jsonKind } from './json';
import type { Kind } from './kind';
import { listKind } from './list';
import { hashKind, setKind } from './members';
import { sortedSetKind } from './sorted-set';
import { streamKind } from './stream';
import { stringKind } from './string';

const KINDS = new Map<string, Kind>(
  Object.entries({
    string: stringKind,
    list: listKind,
    set: setKind,
    zset: sortedSetKind,
    hash: hashKind,
    stream: streamKind,
    'MBbloom--': bloomKind,
    'ReJSON-RL': jsonKind,
  } satisfies Record<TypeName, Kind>),
);

/** The kind for a reply to TYPE; null for a type that we lack. */
export function kindOf(type: string): Kind | null {
  return KINDS.get(type) ?? null;
}
