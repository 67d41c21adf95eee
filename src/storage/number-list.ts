/**
 * NumberList: a growing list of unsigned 32-bit integers, such as addresses or positions, whose length a client chooses.
 *
 * A short list is a plain array, which is much cheaper to make than a typed one. A long list moves off the V8 heap.
 */
const ON_HEAP_MAX = 4096;

export type Numbers = readonly number[] | Uint32Array;

export class NumberList {
  length = 0;
  private readonly few: number[] = [];
  private many: Uint32Array | null = null;

  /** The numbers, valid until the list is changed. */
  get all(): Numbers {
    return this.many === null ? this.few : this.many.subarray(0, this.length);
  }

  at(i: number): number {
    return this.many === null ? this.few[i] : this.many[i];
  }

  push(number: number): void {
    if (this.length === (this.many === null ? ON_HEAP_MAX : this.many.length)) this.grow();
    if (this.many === null) this.few.push(number);
    else this.many[this.length] = number;
    this.length++;
  }

  /** Keeps the first numbers. An empty list gives its memory back. */
  truncate(length: number): void {
    this.length = length;
    if (length === 0) this.many = null;
    if (this.many === null) this.few.length = length;
  }

  private grow(): void {
    const larger = new Uint32Array(2 * this.length);
    larger.set(this.all);
    this.many = larger;
  }
}
