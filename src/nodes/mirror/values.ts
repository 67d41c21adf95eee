/**
 * Reads and writes whole values, many at a time. Each key has its own result or error.
 *
 * DUMP and RESTORE stop a server for as long as they take, so the type and the size of a value are asked first. A short
 * string goes by GETRANGE and SET, which cost far less. A value that is too large is not read here (see pieces/).
 * A key that changes between these commands is queued again, so they need no transaction.
 */
import { CacheError, KIB, MIB, type Clock } from '../../base';
import { infoField } from '../../parts/metrics';
import { keyOf, type KeyName } from './key-name';
import { PAYLOAD_FORMS, type Payloads } from './payloads';
import { kindOf } from './pieces/kinds';
import type { CommandWords, Outcome, ServerClient } from './servers/server-client';
import type { Side } from './servers/side';

/** This is the smallest `proto-max-bulk-len`. A RESTORE of this size takes some tens of milliseconds at most. */
export const WHOLE_BYTES_MAX = MIB;
export const TEXT_BYTES_MAX = 16 * KIB;
/** The values of one round of DUMP have about so many bytes together. */
const ROUND_BYTES = 2 * MIB;
const SAMPLES = 32;
/** The size that is assumed for an element, if a server refuses MEMORY USAGE. */
const ELEMENT_BYTES = 512;
const UNKNOWN_FORM = /payload version|Bad data format/;
export const UNKNOWN_COMMAND = /^ERR unknown command/;
/** Later times cannot be counted exactly in a double. */
const EXPIRY_MS_MAX = Number.MAX_SAFE_INTEGER / 2;
/** Times to live are read at different moments. */
export const EXPIRY_TOLERANCE_MS = 1000;

/** A key, and what one side has under it. */
export class Value {
  /** The reply to TYPE. */
  type = 'none';
  /** What `bytes` has: a string itself, or the reply to DUMP. A value is `unread` if it is too large, or not wanted. */
  form: 'missing' | 'text' | 'payload' | 'unread' = 'missing';
  bytes: Buffer | null = null;
  /** It is an estimate unless the value was read. */
  sizeBytes = 0;
  /** The expiry by the wall clock of the mirror, because the clocks of the servers may differ; Infinity for never. */
  expiresAtMs = Infinity;
  wantsOffset = false;
  /** The offset of the master's stream at which the key had this value, if it was wanted. */
  offset: number | null = null;
  /** Why the value could not be read, or could not be written to the other side. */
  error: Error | null = null;

  /** @param sinceMs since when the key may differ, monotonic */
  constructor(
    readonly name: KeyName,
    readonly sinceMs: number,
    readonly key = keyOf(name),
  ) {}

  take(form: Value['form'], bytes: Buffer | null): void {
    this.form = form;
    this.bytes = bytes;
    if (form !== 'unread') this.sizeBytes = bytes?.length ?? 0;
    if (form === 'missing') this.type = 'none';
  }
}

/** Sends some commands for each value, and passes their outcomes to `take`. */
export async function runFor(
  side: Side,
  values: readonly Value[],
  commandsOf: (value: Value, client: ServerClient) => readonly CommandWords[],
  take: (value: Value, outcomes: Outcome[]) => void,
): Promise<void> {
  if (values.length === 0) return;
  const names = values.map(({ name }) => name);
  const keys = values.map(({ key }) => key);
  const outcomes = await side.run(names, (_, i, client) => commandsOf(values[i], client), keys);
  for (let i = 0; i < values.length; i++) take(values[i], outcomes[i]);
}

/**
 * Fills in the values, and yields each of them once, in portions of a limited size.
 * @param isWanted says whether values of a type that we lack are read
 */
export async function* readValues(
  side: Side,
  values: readonly Value[],
  clock: Clock,
  isWanted: (type: string) => boolean,
): AsyncGenerator<Value[]> {
  await readTypes(side, values, clock);
  await readTexts(side, values);
  const isOpen = ({ form, type }: Value): boolean => form === 'unread' && (kindOf(type) !== null || isWanted(type));
  await readSizes(side, values.filter(isOpen));
  const isDumped = (value: Value): boolean =>
    isOpen(value) && (value.sizeBytes <= WHOLE_BYTES_MAX || kindOf(value.type) === null);
  for (let at = 0; at < values.length;) {
    const from = at;
    for (let bytes = 0; at < values.length && bytes < ROUND_BYTES; at++)
      if (isDumped(values[at])) bytes += values[at].sizeBytes;
    const portion = values.slice(from, at);
    await readPayloads(side, portion.filter(isDumped), clock);
    yield portion;
    for (const value of portion) value.bytes = null;
  }
}

function readTypes(side: Side, values: readonly Value[], clock: Clock): Promise<void> {
  let nowMs: number | undefined;
  return runFor(
    side,
    values,
    ({ key }) => [
      ['TYPE', key],
      ['PTTL', key],
    ],
    (value, outcomes) => {
      const [type, ttl] = outcomes;
      if (type instanceof Error || Number.isNaN(Number(ttl))) return fail(value, outcomes);
      if (ttl === -2) return;
      nowMs ??= clock.wallMs();
      value.type = String(type);
      value.expiresAtMs = expiryOf(Number(ttl), nowMs);
      if (value.type !== 'none') value.form = 'unread';
    },
  );
}

/** An empty reply may be that for a key that has just expired, so DUMP must decide. */
function isWholeText(text: Outcome): text is Buffer {
  return Buffer.isBuffer(text) && text.length > 0 && text.length <= TEXT_BYTES_MAX;
}

function readTexts(side: Side, values: readonly Value[]): Promise<void> {
  return runFor(
    side,
    values.filter(({ type, wantsOffset }) => type === 'string' && !wantsOffset),
    ({ key }) => [['GETRANGE', key, 0, TEXT_BYTES_MAX]],
    (value, [text]) => {
      if (isWholeText(text)) value.take('text', text);
    },
  );
}

async function readSizes(side: Side, values: readonly Value[]): Promise<void> {
  const refused: Value[] = [];
  await runFor(
    side,
    values,
    ({ key, type }) => [type === 'string' ? ['STRLEN', key] : ['MEMORY', 'USAGE', key, 'SAMPLES', SAMPLES]],
    (value, [size]) => {
      if (typeof size === 'number') value.sizeBytes = size;
      else if (kindOf(value.type) !== null) refused.push(value);
    },
  );
  await runFor(
    side,
    refused,
    ({ key, type }) => [[kindOf(type)!.length, key]],
    (value, [length]) => (value.sizeBytes = typeof length === 'number' ? length * ELEMENT_BYTES : Infinity),
  );
}

function readPayloads(side: Side, values: readonly Value[], clock: Clock): Promise<void> {
  return runFor(
    side,
    values,
    ({ key, wantsOffset }) =>
      wantsOffset ? [['MULTI'], ['DUMP', key], ['PTTL', key], ['INFO', 'replication'], ['EXEC']] : [['DUMP', key]],
    (value, outcomes) => {
      const results = value.wantsOffset ? resultsOf(outcomes) : outcomes;
      const [payload, ttl, info] = results;
      const hasPieces = kindOf(value.type) !== null;
      if (payload === null || ttl === -2) return value.take('missing', null);
      if (payload instanceof Error && hasPieces && UNKNOWN_COMMAND.test(payload.message)) return;
      if (!Buffer.isBuffer(payload) || ttl instanceof Error) return fail(value, results);
      value.take('payload', payload);
      // The estimate comes from samples, and may have been too low.
      if (hasPieces && payload.length > WHOLE_BYTES_MAX) value.take('unread', null);
      if (!value.wantsOffset) return;
      value.expiresAtMs = expiryOf(Number(ttl), clock.wallMs());
      if (Array.isArray(outcomes.at(-1))) value.offset = Number(infoField(String(info), 'master_repl_offset')) || null;
    },
  );
}

function fail(value: Value, outcomes: readonly Outcome[]): void {
  value.error = outcomes.find((each) => each instanceof Error) ?? new CacheError('PROTOCOL', 'an invalid reply');
}

/** The outcomes of the commands between MULTI and EXEC. A server that refuses MULTI has run them one by one. */
export function resultsOf(outcomes: readonly Outcome[]): Outcome[] {
  const last = outcomes.at(-1);
  if (Array.isArray(last)) return last;
  const inner = outcomes.slice(1, -1);
  if (outcomes[0] instanceof Error) return inner;
  return inner.fill(outcomes.find((each) => each instanceof Error) ?? new CacheError('REPLY', 'EXEC has failed'));
}

/** `nowMs` is taken after the reply to PTTL. So a copy may expire a little later than its original, but never earlier. */
export function expiryOf(ttlMs: number, nowMs: number): number {
  return ttlMs < 0 ? Infinity : Math.floor(Math.min(EXPIRY_MS_MAX, nowMs + ttlMs));
}

/** An expiry by the clock of a server, or as a time to live if that clock is not known. */
export function expiryFor(client: ServerClient, expiresAtMs: number, clock: Clock): number {
  return Math.max(1, Math.ceil(expiresAtMs + (client.knowsClock ? client.clockOffsetMs : -clock.wallMs())));
}

/**
 * Writes values that were read, and sets their errors. If a server does not know the form of a payload, the other forms
 * are tried. A value that it takes in no form becomes `unread`.
 */
export async function writeValues(
  side: Side,
  values: readonly Value[],
  payloads: Payloads,
  clock: Clock,
): Promise<void> {
  const forms = new Map<Value, number>();
  const commandsOf = (value: Value, client: ServerClient): CommandWords[] => {
    const { bytes, expiresAtMs, form, key } = value;
    if (bytes === null) return [['UNLINK', key]];
    const expiry = expiresAtMs === Infinity ? 0 : expiryFor(client, expiresAtMs, clock);
    if (form === 'text') {
      if (expiry === 0) return [['SET', key, bytes]];
      if (client.isSlotcache && client.knowsClock) return [['SET', key, bytes, 'PXAT', expiry]];
      // Redis before 6.2 has no PXAT, and a time to live alone would grow by any delay of the command.
      const set = ['SET', key, bytes, 'PX', Math.max(1, Math.ceil(expiresAtMs - clock.wallMs()))];
      return client.knowsClock ? [set, ['PEXPIREAT', key, expiry]] : [set];
    }
    forms.set(value, forms.has(value) ? forms.get(value)! + 1 : payloads.formFor(bytes));
    const converted = payloads.convert(bytes, forms.get(value)!);
    // A payload that has grown beyond the limit would cost the connection. The original is only refused.
    const words = ['RESTORE', key, expiry, converted.length > WHOLE_BYTES_MAX ? bytes : converted, 'REPLACE'];
    if (client.knowsClock) words.push('ABSTTL');
    return [words];
  };
  let left = values;
  for (let attempt = 0; attempt < PAYLOAD_FORMS.length && left.length > 0; attempt++) {
    const refused: Value[] = [];
    await runFor(side, left, commandsOf, (value, [outcome]) => {
      if (!(outcome instanceof Error)) {
        if (attempt > 0) payloads.taken(value.bytes!, forms.get(value)!);
      } else if (value.form === 'payload' && UNKNOWN_FORM.test(outcome.message)) refused.push(value);
      else if (value.form === 'payload' && UNKNOWN_COMMAND.test(outcome.message)) value.take('unread', null);
      else value.error = outcome;
    });
    left = refused;
  }
  for (const value of left) value.take('unread', null);
}
