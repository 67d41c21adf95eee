/**
 * The self-test of HyperLogLogs for PFSELFTEST. It runs on a live server, with its own test data.
 *
 * It detects faults of the machine or of the JavaScript engine: writes to a dense register that change its
 * neighbours, different results of the dense and the sparse form, and estimates with a larger error than the
 * method explains. Redis adds ten million elements. This test adds fewer, because the server cannot serve clients
 * during the test: it takes about 80 ms.
 */
import { Bytes, type Random } from '../../base';
import { REGISTER_COUNT } from './cardinality';
import { Sketch } from './hyperloglog';

const REGISTER_ROUNDS = 8;
const REGISTER_VALUE_MAX = 63;
const ELEMENTS = 100_000;
/** Relative standard error of an estimate. */
const STANDARD_ERROR = 1.04 / Math.sqrt(REGISTER_COUNT);
/** Errors of up to this many standard errors count as chance. */
const ERRORS_MAX = 6;
const NO_LIMIT = Infinity;

/**
 * Returns a sentence that describes the fault of HyperLogLogs on this machine, or null if there is none. Takes
 * about 80 ms.
 */
export function findSketchFault(random: Random): string | null {
  return findRegisterFault(random) ?? findEstimateFault(random);
}

function findRegisterFault(random: Random): string | null {
  const sketch = new Sketch();
  const expected = new Uint8Array(REGISTER_COUNT);
  sketch.create();
  sketch.toDense();
  for (let round = 0; round < REGISTER_ROUNDS; round++) {
    for (let i = 0; i < REGISTER_COUNT; i++) {
      const value = random.below(REGISTER_VALUE_MAX + 1);
      sketch.raise(i, value, NO_LIMIT);
      expected[i] = Math.max(expected[i], value);
    }
    for (let i = 0; i < REGISTER_COUNT; i++) {
      const value = sketch.denseRegister(i);
      if (value !== expected[i]) return `Register ${i} should be ${expected[i]} but is ${value}`;
    }
  }
  return null;
}

function findEstimateFault(random: Random): string | null {
  const dense = new Sketch();
  const sparse = new Sketch();
  dense.create();
  dense.toDense();
  sparse.create();
  const element = new Bytes(new Uint8Array(8));
  const words = new DataView(element.buffer.buffer);
  words.setUint32(4, random.uint32(), true);
  const seed = random.uint32();
  let checkpoint = 1;
  for (let count = 1; count <= ELEMENTS; count++) {
    words.setUint32(0, (seed + count) >>> 0, true);
    dense.add(element, NO_LIMIT);
    if (count <= REGISTER_COUNT / 16) sparse.add(element, NO_LIMIT);
    if (count !== checkpoint) continue;
    dense.refresh();
    const estimate = Number(dense.cardinality);
    if (count <= REGISTER_COUNT / 16 && sparse.refresh() && sparse.cardinality !== estimate) {
      return 'dense/sparse disagree';
    }
    // Among few elements, two may share a register by chance. The relative error does not allow for that.
    const error = Math.abs(count - estimate);
    if (error > Math.max(2, Math.ceil(STANDARD_ERROR * ERRORS_MAX * count))) {
      return `Too big error. card:${count} abserr:${error}`;
    }
    checkpoint *= 10;
  }
  return null;
}
