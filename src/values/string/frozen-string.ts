/**
 * FrozenString: a long string as it was when a walk began. Its nodes are the numbers of its pages.
 *
 * The record takes the place of a root. It has a segment of its own, so the compactor never moves it. If the key is
 * deleted or gets another record, this one is kept until the walk has written it.
 */
import { Bytes, type Output } from '../../base';
import { NO_TEXT } from '../../storage/snapshot/format';
import { STRING_PAGE_BYTES, type FrozenSource } from '../../storage/snapshot/frozen';
import { FrozenNodes } from '../../storage/snapshot/frozen-nodes';

export class FrozenString extends FrozenNodes {
  readonly text: Bytes;

  constructor(source: FrozenSource, { buffer, start, end }: Bytes) {
    const pages = Uint32Array.from({ length: Math.ceil((end - start) / STRING_PAGE_BYTES) }, (_, i) => i);
    // As commands, the last page comes first, so that the receiver allocates the string once.
    if (source.format.writesCommands === true) pages.reverse();
    super(source, pages);
    this.text = new Bytes(buffer, start, end);
  }

  protected override bytesOf(page: number, into: Bytes): Bytes {
    const { buffer, start, end } = this.text;
    return into.set(buffer, start + page * STRING_PAGE_BYTES, Math.min(end, start + (page + 1) * STRING_PAGE_BYTES));
  }

  protected override writeNode(out: Output, bytes: Bytes): void {
    this.format.part!(out, this, NO_TEXT, bytes, this.nodes[this.written] * STRING_PAGE_BYTES);
  }
}
