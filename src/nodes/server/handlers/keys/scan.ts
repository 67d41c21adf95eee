/**
 * KEYS, SCAN and RANDOMKEY: find keys without knowing their names.
 *
 * A reply begins with the number of its keys. So the iteration first collects the addresses of the records, and the
 * keys are written from these addresses afterwards. No record moves in between. Keys are copied only into the
 * reply.
 */
import { Bytes } from '../../../../base';
import type { User } from '../../../../parts/acl';
import { NamePattern, parseCursor, ScanOptions, type Call, type Handler, type KeyOrder } from '../../../../parts/call';
import type { generic, Handlers } from '../../../../commands';
import { NO_HOME, SLOT_COUNT } from '../../../../slots';
import { CURSOR_STEP, forEachKey, HASH_LIMIT, NumberList, scan, type Address } from '../../../../storage';
import { TYPE_NAMES } from '../../../../values';

/** Type filter if SCAN has no TYPE. */
const ANY_TYPE = -1;
/** Type filter if TYPE names an unknown type, which matches no key. */
const UNKNOWN_TYPE = -2;
const ALL_HIDDEN = new Uint8Array(SLOT_COUNT).fill(1);
const ALL_BUT_ONE = new Uint8Array(SLOT_COUNT);

export const scanHandlers = {
  KEYS(call) {
    const pattern = new NamePattern();
    pattern.set(call.arg(1));
    const filter = new KeyFilter(call, pattern);
    forEachKey(call.database, (record) => filter.visit(record), skippedTables(call, pattern));
    filter.reply();
  },

  RANDOMKEY(call) {
    const record = call.database.randomRecord();
    if (record === 0) call.reply.null();
    else call.reply.bulk(call.keyspace.records.key(record, call.value));
  },

  SCAN(call) {
    const cursor = parseCursor(call, 1);
    if (Number.isNaN(cursor)) return;
    const options = new ScanOptions();
    if (!options.parse(call, 2)) return;
    const filter = new KeyFilter(call, options.pattern);
    if (options.typeAt !== 0) {
      const type = TYPE_NAMES.findIndex((name) => call.is(options.typeAt, name.toLowerCase()));
      filter.type = type < 0 ? UNKNOWN_TYPE : type;
    }
    // Each process has its own order within a slot, so with the cursor of another one that slot begins again.
    const stamp = 1 + (call.keyspace.hash.stamp % (CURSOR_STEP - 1));
    const next = scan(
      call.database,
      cursor - (cursor % CURSOR_STEP === stamp ? stamp : cursor % HASH_LIMIT),
      options.count,
      (record) => filter.visit(record),
      skippedTables(call, options.pattern),
    );
    call.reply.array(2);
    call.reply.bulkInteger(next === 0 ? 0 : next + stamp);
    filter.reply();
  },
} satisfies Partial<Handlers<typeof generic, Handler>>;

/** A pattern that fixes a hash tag, as that of a tenant may, needs only one table. */
function skippedTables(call: Call, { tagged }: NamePattern): Uint8Array | null {
  const hidden = hiddenTables(call);
  if (tagged === null) return hidden;
  const table = call.keyspace.slots.of(tagged.buffer, tagged.start, tagged.end);
  ALL_BUT_ONE.fill(1)[table] = hidden?.[table] ?? 0;
  return ALL_BUT_ONE;
}

function hiddenTables({ database, keyspace }: Call): Uint8Array | null {
  const home = keyspace.placement.modes.homeOf(database.index);
  if (home === NO_HOME) return keyspace.hidden;
  return keyspace.isHidden(home) ? ALL_HIDDEN : null;
}

/** Collects the matching keys and replies them. */
class KeyFilter {
  type = ANY_TYPE;
  private readonly key = new Bytes();
  private readonly found = new NumberList();
  /** Those that may not see all keys. */
  private readonly limitedUsers: readonly User[];

  constructor(
    private readonly call: Call,
    private readonly pattern: NamePattern,
  ) {
    this.limitedUsers = call.users.filter(({ seesAllKeys }) => !seesAllKeys);
  }

  /** V8 would put a function in a field into the old generation, and keep each filter until a full collection. */
  visit(record: Address): void {
    if (this.matches(record)) this.found.push(record);
  }

  private matches(record: Address): boolean {
    const { limitedUsers, pattern, type } = this;
    const { records } = this.call.keyspace;
    if (type !== ANY_TYPE && records.type(record) !== type) return false;
    if (pattern.matchesAll && limitedUsers.length === 0) return true;
    const key = records.key(record, this.key);
    for (let i = 0; i < limitedUsers.length; i++)
      if (!limitedUsers[i].seesKey(key.buffer, key.start, key.end)) return false;
    return pattern.matchesAll || pattern.matches(key);
  }

  reply(): void {
    const { reply, keyspace } = this.call;
    const { keyOrder } = this.call.node.keyEvents;
    reply.array(this.found.length);
    if (keyOrder !== null) return this.replyIn(keyOrder);
    for (let i = 0; i < this.found.length; i++) reply.bulk(keyspace.records.key(this.found.at(i), this.key));
  }

  private replyIn(order: KeyOrder): void {
    const { database, keyspace, reply } = this.call;
    const ranked = Array.from({ length: this.found.length }, (_, i) => {
      const key = keyspace.records.key(this.found.at(i), new Bytes());
      return { key, rank: order.rankOf(database, key) };
    });
    for (const { key } of ranked.sort((a, b) => a.rank - b.rank)) reply.bulk(key);
  }
}
