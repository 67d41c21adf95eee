/**
 * Reads and writes whole values, by DUMP and RESTORE. Each key has its own result or error.
 */
import { CacheError, type Clock } from '../base';
import { infoField } from '../metrics';
import type { KeyName } from './key-name';
import { PAYLOAD_FORMS, type Payloads } from './payloads';
import type { Outcome } from './servers/server-client';
import type { Side } from './servers/side';

export interface DumpedValue {
  /** The reply to DUMP; null if the key does not exist. */
  readonly payload: Buffer | null;
  /** The expiry by the wall clock of the mirror, because the clocks of the servers may differ; Infinity for never. */
  readonly expiresAtMs: number;
  /** The offset of the master's stream at which the key had this value, if it was requested. */
  readonly offset: number | null;
}

const UNKNOWN_FORM = /payload version|Bad data format/;
/** Later times cannot be counted exactly in a double. */
const EXPIRY_MS_MAX = Number.MAX_SAFE_INTEGER / 2;

/** A key that changes between DUMP and PTTL is queued again, so they need no transaction. */
export async function readValues(
  side: Side,
  names: readonly KeyName[],
  clock: Clock,
  wantsOffset?: (i: number) => boolean,
): Promise<(DumpedValue | Error)[]> {
  const outcomes = await side.run(names, (key, i) => {
    const commands = [
      ['DUMP', key],
      ['PTTL', key],
    ];
    return wantsOffset?.(i) === true ? [['MULTI'], ...commands, ['INFO', 'replication'], ['EXEC']] : commands;
  });
  // A copy may expire a little later than its original, but never earlier.
  const nowMs = clock.wallMs();
  return outcomes.map((each) => {
    const last = each.at(-1);
    return valueOf(Array.isArray(last) ? last : each, nowMs);
  });
}

function valueOf(outcomes: readonly Outcome[], nowMs: number): DumpedValue | Error {
  const [payload, ttl, info] = outcomes;
  const ttlMs = Number(ttl);
  const error = outcomes.find((each) => each instanceof Error);
  if (error !== undefined) return error;
  if (Number.isNaN(ttlMs) || !(payload === null || Buffer.isBuffer(payload)))
    return new CacheError('PROTOCOL', 'an invalid reply to DUMP or PTTL');
  return {
    payload: ttlMs === -2 ? null : payload,
    expiresAtMs: ttlMs < 0 ? Infinity : Math.floor(Math.min(EXPIRY_MS_MAX, nowMs + ttlMs)),
    offset: (info !== undefined && Number(infoField(String(info), 'master_repl_offset'))) || null,
  };
}

/** If a server does not know the form of a payload, the other forms are tried. */
export async function writeValues(
  side: Side,
  names: readonly KeyName[],
  values: readonly (DumpedValue | Error)[],
  payloads: Payloads,
): Promise<(Error | null)[]> {
  const errors = values.map((value) => (value instanceof Error ? value : null));
  let left = values.map((value, at) => ({ at, value: value as DumpedValue })).filter(({ at }) => errors[at] === null);
  for (let attempt = 0; attempt < PAYLOAD_FORMS.length && left.length > 0; attempt++) {
    const sent = left;
    const outcomes = await side.run(
      sent.map(({ at }) => names[at]),
      (key, i, { clockOffsetMs }) => {
        const { expiresAtMs, payload } = sent[i].value;
        if (payload === null) return [['UNLINK', key]];
        const expiry = expiresAtMs === Infinity ? 0 : expiresAtMs + clockOffsetMs;
        return [['RESTORE', key, expiry, payloads.convert(payload), 'REPLACE', 'ABSTTL']];
      },
    );
    for (const [i, [outcome]] of outcomes.entries()) errors[sent[i].at] = outcome instanceof Error ? outcome : null;
    left = sent.filter(
      ({ at, value }) => errors[at] !== null && value.payload !== null && UNKNOWN_FORM.test(errors[at].message),
    );
    payloads.refused(left.map(({ value }) => value.payload!));
  }
  return errors;
}
