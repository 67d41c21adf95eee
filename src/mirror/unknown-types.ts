/**
 * UnknownTypes: keys of types that the secondary lacks, such as those of modules.
 *
 * Such a key is a problem, unless the dual write skips them. A skipped key exists only at its server, so it must survive
 * when that server becomes the secondary. Its type there is asked before each write, which needs no memory of the key
 * and therefore holds for a later mirror too.
 */
import { CacheError, NameMap } from '../base';
import { countSkipped } from '../storage';
import type { KeyName } from './key-name';
import type { Mirror } from './mirror';
import { kindOf } from './pieces/kinds';
import type { Side } from './servers/side';
import { runFor, type Value } from './values';

/** Further keys are counted only by a comparison of all keys, which meets each of them once. */
const NAMES_MAX = 100_000;
const TYPE_CHARS_MAX = 32;

export class UnknownTypes {
  /** The types that a side has refused. */
  private readonly lackedBy = new Map<string, Side>();
  readonly typeByName = new NameMap<KeyName, string>();
  private readonly countByType = new Map<string, number>();

  constructor(private readonly mirror: Mirror) {}

  get counts(): Record<string, number> {
    return Object.fromEntries([...this.countByType].filter(([, count]) => count > 0));
  }

  /** Whether the secondary may have skipped keys. */
  get guardsSecondary(): boolean {
    const { dualWrite, own, secondary } = this.mirror;
    return dualWrite.skipsUnknownKeys === true && (secondary !== own || dualWrite.mode === 'target-first');
  }

  /** Whether the secondary may take values of this type, which we lack. Stock servers can have modules. */
  mayTake(type: string): boolean {
    const { own, secondary } = this.mirror;
    const isOurs = secondary.servers.every(({ client }) => client.isSlotcache && secondary === own);
    return !isOurs && this.lackedBy.get(type) !== secondary;
  }

  /** Whether a key of this type may exist on one side only. */
  isSkipped(type: string): boolean {
    return this.mirror.dualWrite.skipsUnknownKeys === true && type !== 'none' && kindOf(type) === null;
  }

  /** Gives the value an error, or counts it as skipped. */
  refused(value: Value): void {
    const { dualWrite, secondary } = this.mirror;
    this.lackedBy.set(value.type, secondary);
    if (dualWrite.skipsUnknownKeys === true) return this.count(value, false);
    const remedy = 'delete such keys, or start again with --skip-unknown-keys';
    value.error = new CacheError('REPLY', `the other side lacks the type ${shown(value.type)}; ${remedy}`);
  }

  count({ name, type }: Value, isCompared: boolean): void {
    this.forget(name);
    if (this.typeByName.size < NAMES_MAX) this.typeByName.set(name, shown(type));
    else if (!isCompared) return;
    countSkipped(this.countByType, shown(type));
  }

  forget(name: KeyName): void {
    const type = this.typeByName.size > 0 ? this.typeByName.get(name) : undefined;
    if (type === undefined) return;
    this.typeByName.delete(name);
    countSkipped(this.countByType, type, -1);
  }

  /** A comparison of all keys begins, and will meet the keys again. */
  forgetAll(): void {
    this.lackedBy.clear();
    this.typeByName.clear();
    this.countByType.clear();
  }

  /** Returns the values whose copy would destroy no skipped key. Any other that exists gets an error. */
  async harmless(values: readonly Value[]): Promise<readonly Value[]> {
    if (!this.guardsSecondary) return values;
    const harmless: Value[] = [];
    await runFor(
      this.mirror.secondary,
      values,
      ({ key }) => [['TYPE', key]],
      (value, [outcome]) => {
        const type = String(outcome);
        if (outcome instanceof Error) value.error = outcome;
        else if (!this.isSkipped(type) || type === value.type) harmless.push(value);
        else if (value.form !== 'missing')
          value.error = new CacheError(
            'REPLY',
            `the other side has a skipped key of the type ${shown(type)} under this name; delete one of the two`,
          );
      },
    );
    return harmless;
  }
}

function shown(type: string): string {
  return type.slice(0, TYPE_CHARS_MAX).replaceAll(/[^\w-]/g, '_');
}
