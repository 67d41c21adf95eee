/**
 * The kernel that computes both 64-bit hashes of an item (item-hash.ts). JavaScript needs six multiplications for each
 * one here. The algorithm is that of hyperloglog/murmur-hash.ts.
 */
import {
  add,
  and64,
  atMost,
  extend64,
  increase,
  int64,
  less,
  load64,
  locals,
  multiply64,
  set,
  shiftLeft,
  shiftLeft64,
  shiftRight64,
  store64,
  subtract,
  when,
  whileTrue,
  xor64,
  type Code,
  type Routine,
} from '../../storage/memory/wasm/assembler';
import { OUTPUT_AT } from '../../storage/memory/wasm/workspace';

/** It is also the seed of the first hash. */
const MULTIPLIER = 0xc6a4a7935bd1e995n;
const SHIFT = 47;

const [from, to, at, hash, word] = locals(5);

/** Hashes the bytes `[from, to)`, and writes the two results to OUTPUT_AT. */
export function hashRoutine(): Routine {
  const body = [
    set(hash, int64(MULTIPLIER)),
    murmur(),
    store64(OUTPUT_AT, hash),
    murmur(),
    store64(OUTPUT_AT, hash, 8),
  ];
  return { parameters: 2, locals32: 1, locals64: 2, hasResult: false, body };
}

/** Replaces the seed in `hash` by the hash. */
function murmur(): Code {
  const multiplied = (value: Code): Code => multiply64(value, MULTIPLIER);
  const folded = (local: Code): Code => xor64(local, shiftRight64(local, SHIFT));
  const mix = (value: Code): Code => set(hash, multiplied(xor64(hash, value)));
  const restMask = xor64(shiftLeft64(int64(-1), extend64(shiftLeft(subtract(to, at), 3))), -1);
  return [
    set(hash, xor64(hash, multiplied(extend64(subtract(to, from))))),
    set(at, from),
    whileTrue(
      atMost(add(at, 8), to),
      set(word, multiplied(load64(at))),
      mix(multiplied(folded(word))),
      increase(at, 8),
    ),
    when(less(at, to), mix(and64(load64(at), restMask))),
    set(hash, multiplied(folded(hash))),
    set(hash, folded(hash)),
  ];
}
