/**
 * UnknownTypes: keys of types that the secondary lacks, such as those of modules.
 *
 * Such a key is a problem, unless the dual write skips them. A skipped key exists only at its server, so it must survive
 * when that server becomes the secondary. Its type there is asked before each write, which needs no memory of the key
 * and therefore holds for a later mirror too.
 *
 * JSON and Bloom filters count as unknown if any server of either side lacks them. The servers are asked only when such
 * a key is met, because a cloud's proxy may close the connection at a command that it does not know.
 */
import { CacheError, NameMap } from '../../base';
import { countSkipped } from '../../storage';
import type { KeyName } from './key-name';
import type { Mirror } from './mirror';
import { kindOf } from './pieces/kinds';
import { allEnded } from './servers/server-client';
import type { Side } from './servers/side';
import { runFor, UNKNOWN_COMMAND, type Value } from './values';

/** Further keys are counted only by a comparison of all keys, which meets each of them once. */
const NAMES_MAX = 100_000;
const TYPE_CHARS_MAX = 32;
const PROBED_KEY = '__slotcache:check';
/** A module may be loaded, or a node be upgraded, at any time. */
const PROBE_EVERY_MS = 5000;

export class UnknownTypes {
  /** The types that a side has refused. */
  private readonly lackedBy = new Map<string, Side>();
  readonly typeByName = new NameMap<KeyName, string>();
  private readonly countByType = new Map<string, number>();
  /** The types of our modules of which keys were met, and whether all servers had them when they were last asked. */
  private readonly modules = new Map<string, { readonly isShared: boolean; readonly askedMs: number }>();

  constructor(private readonly mirror: Mirror) {}

  get counts(): Record<string, number> {
    return Object.fromEntries([...this.countByType].filter(([, count]) => count > 0));
  }

  /** Whether the secondary may have skipped keys. */
  get guardsSecondary(): boolean {
    const { dualWrite, own, secondary } = this.mirror;
    return dualWrite.skipsUnknownKeys === true && (secondary !== own || dualWrite.mode === 'target-first');
  }

  hasMet(type: string): boolean {
    return this.modules.has(type);
  }

  isShared(type: string): boolean {
    return this.modules.get(type)?.isShared === true;
  }

  /** Whether values of this type cannot be copied by commands. `meet` must have been called for it. */
  isForeign(type: string): boolean {
    return kindOf(type) === null || this.modules.get(type)?.isShared === false;
  }

  /** Asks the servers whether they have those of the types that are modules. */
  async meet(types: readonly string[]): Promise<void> {
    const { external, nowMs, own } = this.mirror;
    for (const type of new Set(types)) {
      const words = kindOf(type)?.probe?.(PROBED_KEY);
      const known = this.modules.get(type);
      if (words === undefined || (known !== undefined && (known.isShared || nowMs - known.askedMs < PROBE_EVERY_MS)))
        continue;
      const outcomes = await allEnded(
        [...own.servers, ...external.servers].map(({ client }) => client.send([words], 0)),
      );
      const isShared = !outcomes.flat().some((each) => each instanceof Error && UNKNOWN_COMMAND.test(each.message));
      this.modules.set(type, { isShared, askedMs: nowMs });
      if (isShared && known !== undefined) this.mirror.copyAll(`both sides have the type ${type} now`);
    }
  }

  /** Whether a key that only the secondary has must stay. It may have been skipped before the primary had its module. */
  spares(type: string): boolean {
    const isBack = this.mirror.dualWrite.mode === 'target-first';
    return this.isSkipped(type) || (isBack && this.guardsSecondary && kindOf(type)?.probe !== undefined);
  }

  /** Whether the secondary may take values of this type, which we lack. Stock servers can have modules. */
  mayTake(type: string): boolean {
    const { own, secondary } = this.mirror;
    const isOurs = secondary.servers.every(({ client }) => client.isSlotcache && secondary === own);
    return !isOurs && this.lackedBy.get(type) !== secondary;
  }

  /** Whether a key of this type may exist on one side only. */
  isSkipped(type: string): boolean {
    return this.mirror.dualWrite.skipsUnknownKeys === true && type !== 'none' && this.isForeign(type);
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
    const types = new Map<Value, string>();
    await runFor(
      this.mirror.secondary,
      values,
      ({ key }) => [['TYPE', key]],
      (value, [outcome]) => {
        if (outcome instanceof Error) value.error = outcome;
        else types.set(value, String(outcome));
      },
    );
    await this.meet([...types.values()]);
    for (const [value, type] of types) {
      if (!this.isSkipped(type) || type === value.type) harmless.push(value);
      else if (value.form !== 'missing')
        value.error = new CacheError(
          'REPLY',
          `the other side has a skipped key of the type ${shown(type)} under this name; delete one of the two`,
        );
    }
    return harmless;
  }
}

function shown(type: string): string {
  return type.slice(0, TYPE_CHARS_MAX).replaceAll(/[^\w-]/g, '_');
}
