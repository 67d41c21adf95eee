/**
 * GroupSet: the numbers of the groups that a client has written to. Each write adds one, and each client has a set. So
 * the low numbers, which are all that most clusters have, are the bits of one small integer.
 */
const LOW_BITS = 30;
const NO_BYTES = new Uint8Array(0);

export class GroupSet {
  private low = 0;
  /** A bit for each group up to the highest that was added. Those of the low numbers are not used. */
  private high = NO_BYTES;

  get isEmpty(): boolean {
    return this.low === 0 && this.high.length === 0;
  }

  add(group: number): void {
    if (group < LOW_BITS) this.low |= 1 << group;
    else this.addHigh(group);
  }

  has(group: number): boolean {
    if (group < LOW_BITS) return (this.low & (1 << group)) !== 0;
    return group >>> 3 < this.high.length && (this.high[group >>> 3] & (1 << (group & 7))) !== 0;
  }

  private addHigh(group: number): void {
    if (group >>> 3 >= this.high.length) {
      const longer = new Uint8Array((group >>> 3) + 1);
      longer.set(this.high);
      this.high = longer;
    }
    this.high[group >>> 3] |= 1 << (group & 7);
  }
}
