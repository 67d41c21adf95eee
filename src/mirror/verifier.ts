/**
 * Verifier: a Comparison that reports the keys that differ, while clients go on writing.
 *
 * Nothing is copied between the reading of a page and its judgement. So once the feeds have caught up, an unequal key is
 * either pending, or really differs. No waiting and no second look are needed.
 */
import type { Verification } from '../views';
import { Comparison, type Difference } from './comparison';
import { showKey } from './key-name';
import type { Mirror } from './mirror';

const NAMED_KEYS_MAX = 20;

export const NO_VERIFICATION: Verification = {
  number: 0,
  isComplete: false,
  checked: 0,
  changing: 0,
  differing: 0,
  keys: [],
};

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
