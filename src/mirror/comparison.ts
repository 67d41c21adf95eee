/**
 * Comparison: scans both sides page by page, and copies the keys that differ. This is also the first full copy.
 */
import type { Verification } from '../views';
import { keyNameOf, showKey, type KeyName } from './key-name';
import type { Mirror } from './mirror';
import type { MirroredServer } from './servers/mirrored-server';
import { allEnded } from './servers/server-client';
import { readValues, type DumpedValue } from './values';

/** Times to live are read at different moments. */
const EXPIRY_TOLERANCE_MS = 1000;
const NAMED_KEYS_MAX = 20;

export interface Difference {
  readonly name: KeyName;
  /** What is wrong at the secondary. */
  readonly kind: 'missing' | 'surplus' | 'other value' | 'other expiry';
}

export class Comparison {
  checked = 0;
  /** The scans that are not finished; null before the first step. */
  private scans: { readonly server: MirroredServer; readonly database: number; cursor: string }[] | null = null;

  constructor(protected readonly mirror: Mirror) {}

  get isComplete(): boolean {
    return this.scans?.length === 0;
  }

  /** If it rejects, the next step has the same page. */
  async step(): Promise<void> {
    const { copier, primary } = this.mirror;
    const [scan] = (this.scans ??= await this.plan());
    const { database, server } = scan;
    const [page] = await server.client.send([['SCAN', scan.cursor, 'COUNT', copier.batchKeys]], database);
    if (!Array.isArray(page) || !Array.isArray(page[1])) throw server.client.failure(`SCAN: ${String(page)}`);
    const keys = page[1]
      .filter((key) => Buffer.isBuffer(key))
      .filter((key) => server.side.ownerOf(database, key) === server);
    let names = [...new Set(keys.map((key) => keyNameOf(database, key)))];
    if (server.side !== primary) {
      const counts = await primary.run(names, (key) => [['EXISTS', key]]);
      names = names.filter((_, i) => counts[i][0] !== 1);
    }
    await this.compare(names);
    this.checked += names.length;
    scan.cursor = String(page[0]);
    if (scan.cursor === '0') this.scans.shift();
  }

  /** Called before the keys are repaired. */
  protected async found(_differences: readonly Difference[]): Promise<void> {}

  /** The secondary comes first, because its surplus keys may take the memory that the others need. */
  private async plan(): Promise<NonNullable<Comparison['scans']>> {
    const { databases, primary, secondary } = this.mirror;
    const servers = [...secondary.servers, ...primary.servers];
    await allEnded(servers.map((server) => server.refresh()));
    return servers.flatMap((server) => Array.from(databases, (database) => ({ server, database, cursor: '0' })));
  }

  private async compare(names: readonly KeyName[]): Promise<void> {
    const { copier, node, nowMs, secondary } = this.mirror;
    const [originals, copies] = await allEnded([copier.read(names), readValues(secondary, names, node.world.clock)]);
    const differences = names.flatMap((name, i) => {
      const kind = this.differenceOf(originals[i], copies[i]);
      return kind === null ? [] : [{ name, kind, original: originals[i] }];
    });
    if (differences.length === 0) return;
    await this.found(
      differences.filter(({ kind, original }) => kind !== 'missing' || !this.isExpiring(original as DumpedValue)),
    );
    for (const { name } of differences) copier.large.forgetCopy(name);
    await copier.write(
      differences.map(({ name }) => [name, nowMs]),
      differences.map(({ original }) => original),
    );
  }

  private differenceOf(original: DumpedValue | Error, copy: DumpedValue | Error): Difference['kind'] | null {
    if (original instanceof Error) throw original;
    if (copy instanceof Error) throw copy;
    if (copy.payload === null) return original.payload === null ? null : 'missing';
    if (original.payload === null) return this.isExpiring(copy) ? null : 'surplus';
    if (!this.mirror.copier.payloads.areEqual(original.payload, copy.payload)) return 'other value';
    return Math.abs(original.expiresAtMs - copy.expiresAtMs) > EXPIRY_TOLERANCE_MS ? 'other expiry' : null;
  }

  private isExpiring({ expiresAtMs }: DumpedValue): boolean {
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

  protected override async found(differences: readonly Difference[]): Promise<void> {
    const { copier, node, primary } = this.mirror;
    await primary.sync();
    for (const { kind, name } of differences) {
      if (copier.isUnderWay(name) || copier.queue.spooledBytes > 0) {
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
