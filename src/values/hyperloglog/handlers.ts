/**
 * HyperLogLog commands: keys, replies and errors. The data structure is in hyperloglog.ts.
 *
 * As in Redis, the encoding of a value becomes "raw" as soon as a command could change it, even if the command is
 * PFCOUNT. If a command finds a corrupt run, changes that it made before are kept.
 */
import { WRONG, type Call, type Handler } from '../../parts/call';
import type { Handlers } from '../../commands';
import { ENCODING_RAW, type Address } from '../../storage';
import { REGISTER_COUNT } from './cardinality';
import type { hyperloglog } from './commands';
import { CORRUPT, estimateOf, isHyperLogLog, Sketch } from './hyperloglog';
import { findSketchFault } from './hyperloglog-self-test';
import { kernelRegisters } from './register-kernel';

const NOT_A_HYPERLOGLOG = 'WRONGTYPE Key is not a valid HyperLogLog string value.';
const CORRUPT_HYPERLOGLOG = 'INVALIDOBJ Corrupted HLL object detected';
const NOT_SPARSE = 'ERR HLL encoding is not sparse';
const KEY_DOES_NOT_EXIST = 'ERR The specified key does not exist';

/** The HyperLogLog of the current command. */
const sketch = new Sketch();
/** A copy of the merged registers, because a sketch that becomes dense overwrites those of the kernels. */
const sparseUnion = new Uint8Array(REGISTER_COUNT);
/** The registers of the destination of PFMERGE before the command. */
const present = new Uint8Array(REGISTER_COUNT);

export const hyperloglogHandlers: Handlers<typeof hyperloglog, Handler> = {
  PFADD(call) {
    const record = open(call, call.findString(1));
    if (record === WRONG) return;
    const bytesMax = call.node.settings.values['hll-sparse-max-bytes'];
    let changes = record === 0 ? 1 : 0;
    let result = 0;
    for (let i = 2; i < call.argc && result !== CORRUPT; i++) {
      result = sketch.add(call.arg(i), bytesMax);
      if (result !== CORRUPT) changes += result;
    }
    if (changes > 0) sketch.markStale();
    store(call, 1, record);
    call.changed(changes, 'pfadd');
    if (result === CORRUPT) call.reply.error(CORRUPT_HYPERLOGLOG);
    else call.reply.integer(changes > 0 ? 1 : 0);
  },

  PFCOUNT(call) {
    if (call.argc > 2) {
      if (mergeKeys(call) !== WRONG) replyCount(call, estimateOf(kernelRegisters()));
      return;
    }
    const record = open(call, call.lookupString(1));
    if (record === WRONG) return;
    if (record === 0) {
      call.reply.integer(0);
      return;
    }
    if (sketch.isStale) {
      if (!sketch.refresh()) {
        call.reply.error(CORRUPT_HYPERLOGLOG);
        return;
      }
      store(call, 1, record);
      call.changed();
    }
    replyCount(call, sketch.cardinality);
  },

  PFMERGE(call) {
    const wasDense = mergeKeys(call);
    if (wasDense === WRONG) return;
    const record = open(call, call.findString(1));
    if (record === WRONG) return;
    const bytesMax = call.node.settings.values['hll-sparse-max-bytes'];
    // The destination is one of the merged keys.
    if (wasDense === DENSE_SEEN) sketch.setDense(kernelRegisters());
    else raiseToUnion(bytesMax);
    sketch.markStale();
    // PFMERGE counts as a change even if no register changed.
    if (!sketch.isOwn) call.database.changing(record);
    store(call, 1, record);
    call.changed(1, 'pfadd');
    call.reply.ok();
  },

  PFDEBUG(call) {
    const record = open(call, call.findString(2));
    if (record === WRONG) return;
    if (record === 0) call.reply.error(KEY_DOES_NOT_EXIST);
    else if (call.is(1, 'getreg')) replyRegisters(call, record);
    else if (call.is(1, 'decode')) replyRuns(call);
    else if (call.is(1, 'encoding')) call.reply.simple(sketch.isSparse ? 'sparse' : 'dense');
    else if (call.is(1, 'todense')) replyWhetherMadeDense(call, record);
    else call.reply.error(`ERR Unknown PFDEBUG subcommand '${call.shortText(1)}'`);
  },

  PFSELFTEST(call) {
    const fault = findSketchFault(call.node.world.random);
    if (fault === null) call.reply.ok();
    else call.reply.error(`TESTFAILED ${fault}`);
  },
};

// Results of `mergeKeys`, besides WRONG.
const ALL_SPARSE = 0;
const DENSE_SEEN = 1;

/** Opens the value of a record for changes; a missing key (0) gets a new HyperLogLog. WRONG after the error reply. */
function open(call: Call, record: Address): Address {
  if (check(call, record) === WRONG) return WRONG;
  if (record === 0) {
    sketch.create();
  } else {
    call.keyspace.records.setEncoding(record, ENCODING_RAW);
    sketch.open(call.stringOf(record));
  }
  return record;
}

/**
 * Stores the open HyperLogLog under the key in argument i if it was changed. That key must be the last one that was
 * looked up.
 */
function store(call: Call, i: number, record: Address): void {
  if (sketch.isOwn) call.strings.setRaw(call.database, call.arg(i), record, sketch.bytes(call.value));
}

/** Replies an error and returns WRONG if the record does not hold a HyperLogLog. */
function check(call: Call, record: Address): Address {
  if (record === WRONG || record === 0 || isHyperLogLog(call.stringOf(record))) return record;
  return call.failWith(WRONG, NOT_A_HYPERLOGLOG);
}

/** Merges the values of all keys, from argument 1 on, into `kernelRegisters`. WRONG after the error reply. */
function mergeKeys(call: Call): number {
  const union = kernelRegisters().fill(0);
  let seen = ALL_SPARSE;
  for (let i = 1; i < call.argc; i++) {
    const record = check(call, call.lookupString(i));
    if (record === WRONG) return WRONG;
    if (record === 0) continue;
    sketch.open(call.stringOf(record));
    if (!sketch.isSparse) seen = DENSE_SEEN;
    if (!sketch.mergeInto(union)) return call.failWith(WRONG, CORRUPT_HYPERLOGLOG);
  }
  return seen;
}

/** Raises the open sparse HyperLogLog to the merged registers. Each raise searches the runs, so needless ones are skipped. */
function raiseToUnion(bytesMax: number): void {
  sparseUnion.set(kernelRegisters());
  present.fill(0);
  sketch.mergeInto(present);
  for (let i = 0; i < REGISTER_COUNT; i++) if (sparseUnion[i] > present[i]) sketch.raise(i, sparseUnion[i], bytesMax);
}

function replyCount(call: Call, count: number | bigint): void {
  if (typeof count === 'number' && Number.isSafeInteger(count)) call.reply.integer(count);
  else call.reply.int64(BigInt(count));
}

/** Converts the open HyperLogLog to dense; false after the error reply if it is corrupt. */
function makeDense(call: Call, record: Address): boolean {
  if (!sketch.isSparse) return true;
  if (!sketch.toDense()) return call.fail(CORRUPT_HYPERLOGLOG);
  store(call, 2, record);
  call.changed();
  return true;
}

function replyRegisters(call: Call, record: Address): void {
  if (!makeDense(call, record)) return;
  call.reply.array(REGISTER_COUNT);
  for (let i = 0; i < REGISTER_COUNT; i++) call.reply.integer(sketch.denseRegister(i));
}

function replyRuns(call: Call): void {
  if (sketch.isSparse) call.reply.text(sketch.describeRuns());
  else call.reply.error(NOT_SPARSE);
}

function replyWhetherMadeDense(call: Call, record: Address): void {
  const wasSparse = sketch.isSparse;
  if (makeDense(call, record)) call.reply.integer(wasSparse ? 1 : 0);
}
