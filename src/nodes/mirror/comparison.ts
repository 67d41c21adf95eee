/**
 * Comparison: scans both sides page by page, and copies the keys that differ. This is also the first full copy.
 *
 * Large values are compared and copied in pieces, one in each step. The next page waits until that is over.
 */
import { NameSet, sameBytes } from '../../base';
import type { Verification } from '../../parts/views';
import { inLanes } from './copier';
import { keyNameOf, showKey, type KeyName } from './key-name';
import type { Mirror } from './mirror';
import { areSameTexts } from './payloads';
import { draftMark } from './pieces/drafts';
import type { Steps } from './pieces/kind';
import { kindOf } from './pieces/kinds';
import { Pair } from './pieces/pair';
import type { Job } from './pieces/transfers';
import type { MirroredServer } from './servers/mirrored-server';
import { allEnded, type Outcome } from './servers/server-client';
import { EXPIRY_TOLERANCE_MS, readValues, runFor, Value, WHOLE_BYTES_MAX } from './values';

const NAMED_KEYS_MAX = 20;
/** If the primary has more than this multiple of the keys that the secondary had, it is not worth looking for them. */
const MOSTLY_MISSING = 4;
/** So many small values, whose payloads we cannot read, are compared by commands at the same time. */
const SMALL_PAIRS_MAX = 64;

export interface Difference {
  readonly name: KeyName;
  /** What is wrong at the secondary. */
  readonly kind: 'missing' | 'surplus' | 'other value' | 'other expiry';
  /** Whether a change of the key was on its way at some time while it was compared in pieces. */
  readonly wasChanging?: boolean;
}

interface Scan {
  readonly server: MirroredServer;
  readonly database: number;
  cursor: string;
  /** The reply for this cursor, if it was read ahead. */
  page?: Outcome | undefined;
}

export class Comparison {
  checked = 0;
  /** The number of keys that the scans of the secondary have found. */
  private copies = 0;
  /** The scans that are not finished; null before the first step. */
  private scans: Scan[] | null = null;
  /** The values of the last page that must be compared in pieces. */
  private readonly pairs = new Map<Value, Steps | null>();
  /** The transfers that the last page has begun. */
  private jobs: Job[] = [];

  constructor(protected readonly mirror: Mirror) {}

  get isComplete(): boolean {
    return this.scans?.length === 0 && this.pairs.size === 0 && this.jobs.length === 0;
  }

  /** Whether keys are copied without a look at the secondary. */
  protected get onlyCopies(): boolean {
    return this.checked >= MOSTLY_MISSING * this.copies;
  }

  /** If it rejects, the next step does the same again. */
  async step(): Promise<void> {
    this.scans ??= await this.plan();
    if (this.pairs.size > 0) return this.comparePieces();
    if (this.jobs.length === 0) return this.comparePage(this.scans);
    await this.mirror.copier.transfers.step();
    this.jobs = this.jobs.filter(({ isOver, isPublished }) => !isOver && !isPublished);
  }

  /** Called before the keys are repaired. */
  protected async found(_differences: readonly Difference[]): Promise<void> {}

  /** The secondary comes first, because its surplus keys may take the memory that the others need. */
  private async plan(): Promise<Scan[]> {
    const { copier, databases, primary, secondary } = this.mirror;
    const servers = [...secondary.servers, ...primary.servers];
    await allEnded(servers.map((server) => server.refresh()));
    this.mirror.lossGuard.check();
    copier.unknown.forgetAll();
    copier.unchanged.clear();
    return servers.flatMap((server) => Array.from(databases, (database) => ({ server, database, cursor: '0' })));
  }

  private async comparePage(scans: Scan[]): Promise<void> {
    const { copier } = this.mirror;
    const [scan] = scans;
    const { database, server } = scan;
    const pageAt = async (cursor: string): Promise<Outcome> =>
      (await server.client.send([['SCAN', cursor, 'COUNT', copier.batchKeys]], database))[0];
    const page = scan.page ?? (await pageAt(scan.cursor));
    scan.page = undefined;
    if (!Array.isArray(page) || !Array.isArray(page[1])) throw server.client.failure(`SCAN: ${String(page)}`);
    const cursor = String(page[0]);
    const compared = this.compareKeys(scan, await this.keysOf(scan, page[1]));
    const next = cursor === '0' ? Promise.resolve(undefined) : pageAt(cursor);
    await allEnded<unknown>([compared, next]);
    this.checked += await compared;
    scan.page = await next;
    scan.cursor = cursor;
    if (cursor === '0') scans.shift();
  }

  /** Leaves out drafts, and deletes those that nobody builds any more. */
  private async keysOf({ database, server }: Scan, found: readonly Outcome[]): Promise<Buffer[]> {
    const mark = Buffer.from(draftMark(this.mirror));
    const keys: Buffer[] = [];
    const drafts: KeyName[] = [];
    for (const key of found) {
      if (!Buffer.isBuffer(key) || !server.holds(database, key)) continue;
      const markAt = key.length - mark.length;
      if (markAt >= 0 && key[markAt] === mark[0] && sameBytes(key, markAt, mark, 0, mark.length))
        drafts.push(keyNameOf(database, key));
      else keys.push(key);
    }
    const litter = drafts.filter((name) => !this.mirror.copier.transfers.isBuilding(name));
    await server.side.run(litter, (key) => [['UNLINK', key]]);
    return keys;
  }

  /** Returns how many keys count as checked. Those that both sides have count in the scan of the primary. */
  private async compareKeys({ database, server }: Scan, keys: readonly Buffer[]): Promise<number> {
    const { copier, nowMs, primary } = this.mirror;
    const isPrimary = server.side === primary;
    const shortcut = isPrimary ? (this.onlyCopies ? 'copy' : 'compare') : 'lacked';
    const left = await inLanes(keys, (lane) => copier.bulk[shortcut](database, lane));
    const names = new NameSet(left.map((key) => keyNameOf(database, key)));
    let values = Array.from(names, (name) => new Value(name, nowMs));
    if (!isPrimary) values = await this.lackedByPrimary(values);
    await inLanes(values, (lane) => this.compare(lane, shortcut === 'copy'));
    copier.adaptBatch(keys.length);
    if (!isPrimary) this.copies += keys.length;
    return isPrimary ? keys.length : values.length;
  }

  private async lackedByPrimary(values: readonly Value[]): Promise<Value[]> {
    const lacked: Value[] = [];
    await runFor(
      this.mirror.primary,
      values,
      ({ key }) => [['EXISTS', key]],
      (value, [count]) => void (count === 1 || lacked.push(value)),
    );
    return lacked;
  }

  private async compare(values: readonly Value[], onlyCopies: boolean): Promise<void> {
    const { copier } = this.mirror;
    for await (const originals of copier.read(values)) {
      await this.repair(onlyCopies ? originals : await this.unequal(originals));
      for (const value of originals)
        if (value.form === 'unread' && copier.unknown.isSkipped(value.type)) copier.unknown.count(value, true);
    }
  }

  /** Reports the differences, and returns the values that must be written. */
  private async unequal(originals: readonly Value[]): Promise<Value[]> {
    const { copier, node, secondary } = this.mirror;
    const { unknown } = copier;
    const copies = originals.map(({ key, name, sinceMs }) => new Value(name, sinceMs, key));
    const isWanted = (type: string): boolean => originals.some((original) => original.type === type);
    const differences: Difference[] = [];
    const unequal: Value[] = [];
    let at = 0;
    for await (const portion of readValues(secondary, copies, node.world.clock, isWanted)) {
      for (const copy of portion) {
        const original = originals[at++];
        const kind = this.differenceOf(original, copy);
        if (kind === 'undecided') this.pairs.set(original, null);
        else if (kind === 'surplus' && unknown.spares(copy.type)) unknown.count(copy, true);
        else if (kind !== null) {
          const isExpected = kind === 'missing' && (this.isExpiring(original) || unknown.isSkipped(original.type));
          if (!isExpected) differences.push({ name: original.name, kind });
          unequal.push(original);
        }
      }
    }
    if (differences.length > 0) await this.found(differences);
    return unequal;
  }

  private async repair(values: readonly Value[]): Promise<void> {
    const { copier } = this.mirror;
    for (const { form, name } of values) {
      copier.large.forgetCopy(name);
      if (form === 'unread') copier.large.based.delete(name);
    }
    await copier.write(values);
    for (const { name } of values) {
      const job = copier.transfers.jobOf(name);
      if (job !== undefined) this.jobs.push(job);
    }
  }

  private differenceOf(original: Value, copy: Value): Difference['kind'] | 'undecided' | null {
    if (original.error !== null) throw original.error;
    if (copy.error !== null) throw copy.error;
    if (copy.form === 'missing') return original.form === 'missing' ? null : 'missing';
    if (original.form === 'missing') return this.isExpiring(copy) ? null : 'surplus';
    const isEqual = original.type === copy.type && this.areEqual(original, copy);
    if (isEqual === false) return 'other value';
    if (Math.abs(original.expiresAtMs - copy.expiresAtMs) > EXPIRY_TOLERANCE_MS) return 'other expiry';
    return isEqual === null ? 'undecided' : null;
  }

  /** Returns null if only a comparison in pieces can tell. */
  private areEqual({ bytes, form, type }: Value, copy: Value): boolean | null {
    if (form === 'text' && copy.form === 'text') return areSameTexts(bytes!, copy.bytes!);
    const hasPayloads = form === 'payload' && copy.form === 'payload';
    const isEqual = hasPayloads ? this.mirror.copier.payloads.areEqual(bytes!, copy.bytes!) : null;
    return kindOf(type) === null ? isEqual === true : isEqual;
  }

  private async comparePieces(): Promise<void> {
    const { pairs } = this;
    const first = [...pairs.keys()].slice(0, SMALL_PAIRS_MAX);
    const advance = async (value: Value): Promise<void> => {
      const steps = pairs.get(value) ?? this.compareInPieces(value);
      // A comparison that fails begins again.
      pairs.set(value, null);
      if ((await steps.next()).done === true) pairs.delete(value);
      else pairs.set(value, steps);
    };
    await allEnded(
      first.filter(({ sizeBytes }, i) => i === 0 || sizeBytes < WHOLE_BYTES_MAX / SMALL_PAIRS_MAX).map(advance),
    );
  }

  private async *compareInPieces(value: Value): Steps {
    const { copier, nowMs, primary } = this.mirror;
    const { large, unchanged } = copier;
    const { name, type } = value;
    const { epoch } = large;
    const wasUnderWay = copier.isUnderWay(name);
    const steps = new Pair(this.mirror, value, kindOf(type)!).areEqual();
    let isEqual: boolean | null = null;
    unchanged.add(name);
    while (isEqual === null && unchanged.has(name)) {
      const step = await steps.next();
      if (step.done === true) isEqual = step.value;
      else yield;
    }
    await primary.sync();
    const hasChanged = !unchanged.delete(name);
    if (isEqual === true && !hasChanged) {
      if (value.form !== 'unread' || epoch !== large.epoch) return;
      if (wasUnderWay) large.based.add(name);
      else large.settle(name);
      return;
    }
    await this.found([{ name, kind: 'other value', wasChanging: hasChanged || wasUnderWay }]);
    await this.compare([new Value(name, nowMs)], true);
  }

  private isExpiring({ expiresAtMs }: Value): boolean {
    return expiresAtMs - this.mirror.node.world.clock.wallMs() < EXPIRY_TOLERANCE_MS;
  }
}

export const NO_VERIFICATION: Verification = {
  number: 0,
  isComplete: false,
  checked: 0,
  changing: 0,
  differing: 0,
  keys: [],
};

/**
 * A Comparison that reports the keys that differ, while clients go on writing.
 *
 * Nothing is copied between the reading of a page and its judgement. So once the feeds have caught up, an unequal key is
 * either pending, or really differs. No waiting and no second look are needed.
 */
export class Verifier extends Comparison {
  private changing = 0;
  private differing = 0;
  private readonly keys: string[] = [];

  constructor(
    mirror: Mirror,
    private readonly number: number,
  ) {
    super(mirror);
  }

  get result(): Verification {
    const { changing, checked, differing, isComplete, keys, number } = this;
    return { number, isComplete, checked, changing, differing, keys };
  }

  protected override get onlyCopies(): boolean {
    return false;
  }

  protected override async found(differences: readonly Difference[]): Promise<void> {
    const { copier, node, primary } = this.mirror;
    await primary.sync();
    for (const { kind, name, wasChanging } of differences) {
      if (wasChanging === true || copier.isUnderWay(name)) {
        this.changing++;
        continue;
      }
      const line = `${kind}: ${showKey(name)}`;
      node.world.log('warning', `Verification ${this.number}: ${line}`);
      this.mirror.mismatches++;
      if (this.differing++ < NAMED_KEYS_MAX) this.keys.push(line);
    }
  }
}
