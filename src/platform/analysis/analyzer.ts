/**
 * Analyzer: sums up one RDB file, which it is fed in chunks of any size. Its memory does not depend on the file, and it
 * allocates only for a key that enters a list of largest keys.
 */
import { CacheError, sameBytes } from '../../base';
import { DatabaseModes, JOB_QUEUE_RULES, SLOT_COUNT, SlotRules, type DatabaseEntry } from '../../slots';
import { ENCODING_NAMES, TYPE_STRING } from '../../storage';
import { TYPE_NAMES } from '../../values';
import { FREQUENCIES, Histogram, IDLE_TIMES, Ranking, SIZES, TTLS } from './counters';
import { keyText } from './key-text';
import { MEMORY_MODELS, modelOf, type MemoryModel } from './memory-models';
import { mergeTypes } from './merge';
import { PrefixTree } from './prefix-tree';
import type { Analysis, AnalysisOptions, LargeKey, MemoryModelName, TypeAmount } from './results';
import { NOT_GIVEN, Scanner, type Entry } from './scanner';

const DEFAULT_OPTIONS: AnalysisOptions = { depth: 4, delimiters: ':/.', top: 100, prefix: '' };
export const DEPTH_MAX = 8;
export const TOP_MAX = 1000;
const PREFIX_BYTES_MAX = 256;

/** What the analyzer cannot always learn from the file. */
export interface Origin {
  /** The time from which TTLs count if the file does not say when it was saved. */
  readonly nowMs: number;
  /** Those of the cluster. By default those with which a cluster begins. */
  readonly rules?: SlotRules;
  /** The modes of the cluster's databases. By default none is whole. */
  readonly databases?: readonly DatabaseEntry[];
  /** By default the file's field `redis-ver` decides. */
  readonly model?: MemoryModelName | undefined;
}

/** Adds the defaults. @throws CacheError BAD_SETTING */
export function analysisOptions(given: {
  [Name in keyof AnalysisOptions]?: AnalysisOptions[Name] | undefined;
}): AnalysisOptions {
  const { depth = DEFAULT_OPTIONS.depth, delimiters = DEFAULT_OPTIONS.delimiters } = given;
  const { top = DEFAULT_OPTIONS.top, prefix = DEFAULT_OPTIONS.prefix } = given;
  const isUpTo = (value: number, most: number): boolean => Number.isInteger(value) && value >= 1 && value <= most;
  const refuse = (message: string): never => {
    throw new CacheError('BAD_SETTING', message);
  };
  if (!isUpTo(depth, DEPTH_MAX)) refuse(`depth: must be a whole number from 1 to ${DEPTH_MAX}`);
  if (!isUpTo(top, TOP_MAX)) refuse(`top: must be a whole number from 1 to ${TOP_MAX}`);
  if (!/^[ -)+-/:-@[-`{-~]{1,16}$/.test(delimiters))
    refuse('delimiters: must be 1 to 16 ASCII signs, without letters, digits and *');
  if (Buffer.byteLength(prefix) > PREFIX_BYTES_MAX) refuse(`prefix: must have at most ${PREFIX_BYTES_MAX} bytes`);
  return { depth, delimiters, top, prefix };
}

export class Analyzer {
  private readonly options: AnalysisOptions;
  private readonly prefix: Uint8Array;
  private readonly rules: SlotRules;
  private readonly databases: DatabaseModes;
  private readonly scanner = new Scanner({
    aux: (name, value) => this.takeAux(name, value),
    part: (entry) => this.model.addPart(entry),
    key: (entry) => this.count(entry),
  });
  private model: MemoryModel;
  private savedAtMs: number;
  private usedMemoryBytes: number | null = null;

  private readonly prefixes: PrefixTree;
  /** Keys, bytes and elements for each type and encoding. */
  private readonly types = new Float64Array(3 * TYPE_NAMES.length * ENCODING_NAMES.length);
  private readonly slotKeys = new Float64Array(SLOT_COUNT);
  private readonly slotBytes = new Float64Array(SLOT_COUNT);
  private readonly ttls = new Histogram(TTLS);
  private readonly sizes = new Histogram(SIZES);
  private readonly idleTimes = new Histogram(IDLE_TIMES);
  private readonly frequencies = new Histogram(FREQUENCIES);
  private readonly byBytes: Ranking;
  private readonly byElements: Ranking;

  /** @throws CacheError BAD_SETTING */
  constructor(
    private readonly origin: Origin,
    options: Partial<AnalysisOptions> = {},
  ) {
    this.options = analysisOptions(options);
    this.prefix = Buffer.from(this.options.prefix);
    this.rules = origin.rules ?? new SlotRules(JOB_QUEUE_RULES);
    this.databases = new DatabaseModes(origin.databases);
    this.model = MEMORY_MODELS[origin.model ?? 'redis'];
    this.savedAtMs = origin.nowMs;
    this.prefixes = new PrefixTree(this.options);
    this.byBytes = new Ranking('bytes', this.options.top);
    this.byElements = new Ranking('elements', this.options.top);
  }

  /** The chunk may be overwritten afterwards. @throws CacheError BAD_RDB, with offset and opcode */
  feed(chunk: Uint8Array): void {
    this.scanner.feed(chunk);
  }

  /** Call it once, after the last chunk. @throws CacheError BAD_RDB */
  finish(): Analysis {
    this.scanner.finish();
    const { options, savedAtMs, usedMemoryBytes } = this;
    const { skippedKeys } = this.scanner;
    const prefixes = this.prefixes.finish();
    const { bytes, keys, keysWithoutTtl } = prefixes;
    const ttls = this.ttls.buckets();
    const expired = { expiredKeys: ttls[1].keys, expiredBytes: ttls[1].bytes };
    return {
      options,
      models: [this.model.name],
      files: 1,
      savedAtMs,
      totals: { keys, bytes, fileBytes: this.scanner.bytesFed, usedMemoryBytes, keysWithoutTtl, ...expired },
      prefixes,
      types: mergeTypes(this.typeAmounts()),
      ...(skippedKeys.size > 0 && { skippedKeys: Object.fromEntries(skippedKeys) }),
      ttls,
      sizes: this.sizes.buckets(),
      idleTimes: this.idleTimes.bucketsIfUsed(),
      frequencies: this.frequencies.bucketsIfUsed(),
      topByBytes: this.byBytes.list(),
      topByElements: this.byElements.list(),
      slots: { keys: [...this.slotKeys], bytes: [...this.slotBytes] },
    };
  }

  private takeAux(name: string, value: string): void {
    if (name === 'ctime' && /^\d{1,11}$/.test(value)) this.savedAtMs = 1000 * Number(value);
    if (name === 'used-mem' && /^\d{1,15}$/.test(value)) this.usedMemoryBytes = Number(value);
    if (name === 'redis-ver' && this.origin.model === undefined) this.model = modelOf(value, this.scanner.version);
    if (name === 'slotcache-ver' && this.origin.model === undefined) this.model = MEMORY_MODELS.slotcache;
  }

  private count(entry: Entry): void {
    const { prefix, types } = this;
    const { elements, expiryAtMs, key, type } = entry;
    if (
      prefix.length > 0 &&
      (key.length < prefix.length || !sameBytes(prefix, 0, key.buffer, key.start, prefix.length))
    )
      return;
    this.model.estimate(entry, this.scanner.version);
    const { bytes } = entry;
    const slot = this.databases.slotOf(entry.database, this.rules.slotOf(key.buffer, key.start, key.end));
    const ttlMs = expiryAtMs === NOT_GIVEN ? NOT_GIVEN : Math.max(0, expiryAtMs - this.savedAtMs);
    const at = 3 * (type.tag * ENCODING_NAMES.length + entry.encoding);
    types[at]++;
    types[at + 1] += bytes;
    types[at + 2] += elements;
    this.slotKeys[slot]++;
    this.slotBytes[slot] += bytes;
    this.prefixes.add(key, type.tag, bytes, ttlMs !== NOT_GIVEN);
    this.ttls.add(ttlMs, bytes);
    this.sizes.add(bytes, bytes);
    if (entry.idleSeconds !== NOT_GIVEN) this.idleTimes.add(1000 * entry.idleSeconds, bytes);
    if (entry.frequency !== NOT_GIVEN) this.frequencies.add(entry.frequency, bytes);
    if (bytes > this.byBytes.least) this.byBytes.add(largeKeyOf(entry, slot, ttlMs));
    if (type.tag !== TYPE_STRING && elements > this.byElements.least)
      this.byElements.add(largeKeyOf(entry, slot, ttlMs));
  }

  private typeAmounts(): TypeAmount[] {
    return TYPE_NAMES.flatMap((type, i) =>
      ENCODING_NAMES.flatMap((encoding, j) => {
        const [keys, bytes, elements] = this.types.subarray(3 * (i * ENCODING_NAMES.length + j));
        return keys === 0 ? [] : [{ type, encoding, keys, bytes, elements }];
      }),
    );
  }
}

function largeKeyOf({ bytes, database, elements, encoding, key, type }: Entry, slot: number, ttlMs: number): LargeKey {
  return {
    key: keyText(key.buffer.subarray(key.start, key.end)),
    database,
    slot,
    type: TYPE_NAMES[type.tag],
    encoding: ENCODING_NAMES[encoding],
    bytes,
    elements,
    ttlMs: ttlMs === NOT_GIVEN ? null : ttlMs,
  };
}
