/**
 * FrozenTable: a large hash or set as it was when a walk began (see frozen.ts). It is walked in hash order.
 * Growth, splits and merges of the table do not change this order.
 */
import { Bytes, type Output } from '../../base';
import type { Address } from '../memory/arena';
import { Members } from '../structures/members';
import { TableRoots } from '../structures/table-roots';
import { HASH_LIMIT, Tables } from '../tables/tables';
import { Frozen, type FrozenSource } from './frozen';
import { Marks } from './marks';
import { PART_ENTRIES, TablePart } from './table-part';

export class FrozenTable extends Frozen {
  override readonly length: number;
  readonly soonestFieldExpiry: number;
  private readonly members: Members;
  private readonly tables: Tables;
  private readonly roots: TableRoots;
  /** All members with a hash below this are written. */
  private position = 0;
  /** Hashes from `position` on whose original members are all written. */
  private readonly marks = new Marks();
  private readonly part = new TablePart((out, member) => {
    this.write(out, member);
    return true;
  });
  private readonly early: Address[] = [];
  private readonly name = new Bytes();
  private readonly text = new Bytes();

  constructor(
    source: FrozenSource,
    private readonly hasValues: boolean,
  ) {
    super(source);
    const { keyspace, record } = source;
    const { arena } = keyspace;
    this.members = new Members(arena, 0, this.hasValues ? 'value' : 'none');
    this.tables = new Tables(arena, this.members);
    this.roots = new TableRoots(arena, this.tables, this.members);
    this.soonestFieldExpiry = keyspace.records.hasFieldExpiries(record)
      ? keyspace.soonestFieldExpiry(record)
      : Infinity;
    this.length = this.tables.count(this.roots.words(this.root), this.roots.at(this.root));
  }

  override memberChanging(hash: number): void {
    if (hash < this.position || !this.marks.add(hash)) return;
    const count = this.tables.collectHash(this.roots.words(this.root), this.roots.at(this.root), hash, this.early);
    for (let i = 0; i < count; i++) this.write(this.aside, this.early[i]);
  }

  protected override writeRest(out: Output, isTimeUp: () => boolean): boolean {
    const { tables, roots, root, marks, part } = this;
    const words = roots.words(root);
    const at = roots.at(root);
    if (words[at] === 0) return true;
    while (this.position < HASH_LIMIT) {
      part.end = tables.collect(words, at, this.position, PART_ENTRIES, part.addresses, part.hashes);
      this.position = part.writeTo(out, marks.count > 0 ? marks : null, isTimeUp);
      if (this.position < HASH_LIMIT && isTimeUp()) return false;
    }
    return true;
  }

  private write(out: Output, member: Address): void {
    const name = this.members.key(member, this.name);
    if (this.hasValues) {
      this.format.field(out, this, name, this.members.value(member, this.text), this.members.expiry(member));
    } else {
      this.format.member(out, this, name);
    }
    this.written++;
  }
}
