/**
 * FrozenString: a long string as it was when a walk began. Its nodes are the numbers of its pages.
 *
 * The record takes the place of a root, and the compactor does not move it meanwhile. If the key is deleted or gets another
 * record, this one is kept until the walk has written it. A compressed string is read frame by frame.
 */
import { Bytes, type Output } from '../../base';
import { NO_TEXT } from '../../storage/snapshot/format';
import { STRING_PAGE_BYTES, type FrozenSource } from '../../storage/snapshot/frozen';
import { FrozenNodes } from '../../storage/snapshot/frozen-nodes';

export class FrozenString extends FrozenNodes {
  readonly textLength: number;
  private readonly stored: Bytes;
  private readonly isCompressed: boolean;

  constructor(source: FrozenSource) {
    const { records } = source.keyspace;
    const textLength = records.valueLength(source.record);
    const pages = Uint32Array.from({ length: Math.ceil(textLength / STRING_PAGE_BYTES) }, (_, i) => i);
    // As commands, the last page comes first, so that the receiver allocates the string once.
    if (source.format.writesCommands === true) pages.reverse();
    super(source, pages);
    this.textLength = textLength;
    this.stored = records.stored(source.record, new Bytes());
    this.isCompressed = records.isCompressed(source.record);
  }

  /** A change gives a compressed string another record. */
  override nodeChanging(page: number): void {
    if (!this.isCompressed) super.nodeChanging(page);
  }

  protected override bytesOf(page: number, into: Bytes): Bytes {
    const { buffer, start, end } = this.stored;
    const from = page * STRING_PAGE_BYTES;
    const to = Math.min(this.textLength, from + STRING_PAGE_BYTES);
    if (!this.isCompressed) return into.set(buffer, start + from, start + to);
    return this.keyspace.records.compressed.readRange(this.root, into.set(buffer, start, end), from, to);
  }

  protected override writeNode(out: Output, bytes: Bytes): void {
    this.format.part!(out, this, NO_TEXT, bytes, this.nodes[this.written] * STRING_PAGE_BYTES);
  }
}
