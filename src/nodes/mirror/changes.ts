/**
 * Change: what a command of a replication stream does to one key, in a form that can be repeated at the secondary.
 */
import { Bytes, KIB } from '../../base';
import { findKeys, KeyPositions } from '../../commands';
import type { StreamChange } from './feeds/change-feed';

/** A longer command could stop the secondary, or exceed the smallest `proto-max-bulk-len`. */
const COMMAND_BYTES_MAX = 1024 * KIB;
/** These remove or replace a value, so a copy costs no more. In a Redis Cluster they may only move it to another master. */
const REPLACING = new Set(['DEL', 'UNLINK', 'MOVE', 'RESTORE', 'RESTORE-ASKING']);

export interface Change {
  /** The words before the key, in capitals: 'HSET', 'XGROUP SETID'. */
  readonly name: string;
  /** The words after the key. */
  readonly rest: readonly Buffer[];
}

const positions = new KeyPositions();

/** Returns null if the result depends on other keys, or is not known. */
export function changeOf({ args, at, spec }: StreamChange): Change | null {
  const { argc, buffer, ends, starts } = args;
  if (spec === null || spec.subcommands !== null || spec.movableKeys || REPLACING.has(spec.name)) return null;
  if (argc < spec.argcMin || argc > spec.argcMax || ends[argc - 1] - starts[0] > COMMAND_BYTES_MAX) return null;
  const word = (i: number): Buffer => Buffer.from(buffer.subarray(starts[i], ends[i]));
  const isLeft = (i: number): boolean => new Bytes(buffer, starts[i], ends[i]).is('left');
  if (spec.name === 'SMOVE') return { name: at === 1 ? 'SREM' : 'SADD', rest: [word(3)] };
  if (spec.name === 'RPOPLPUSH') return { name: at === 1 ? 'RPOP' : 'LPUSH', rest: [] };
  if (spec.name === 'LMOVE') return { name: (isLeft(at + 2) ? 'L' : 'R') + (at === 1 ? 'POP' : 'PUSH'), rest: [] };
  // Redis before 6.2 pops only one element.
  if (spec.name === 'LPOP' && argc === 3) return { name: 'LTRIM', rest: [word(2), Buffer.from('-1')] };
  if (spec.name === 'RPOP' && argc === 3)
    return { name: 'LTRIM', rest: ['0', `${-1 - Number(String(word(2)))}`].map((text) => Buffer.from(text)) };
  if (findKeys(spec, args, positions) !== 1) return null;
  const words = Array.from({ length: argc }, (_, i) => word(i));
  return { name: words.slice(0, at).join(' ').toUpperCase(), rest: words.slice(at + 1) };
}

/** Whether it adds an element that came from another list. The stream does not say which. */
export function lacksElement({ name, rest }: Change): boolean {
  return rest.length === 0 && name.endsWith('PUSH');
}

export function wordsOf({ name, rest }: Change, key: Buffer): (string | Buffer)[] {
  return [...name.split(' '), key, ...rest];
}
