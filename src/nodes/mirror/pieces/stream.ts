/**
 * Streams in pieces. Entries and pending entries are copied together, in the order of their ids.
 *
 * XCLAIM makes an entry pending only if it exists, and XADD only appends. So a pending entry that was deleted gets a
 * placeholder at its turn, which is removed again. Commands that change what is already copied are replayed.
 *
 * Entries never change. So an older copy catches up without the commands: its pending entries are compared, new entries
 * are appended, and the head is trimmed. If the first entry is wrong after that, the stream is built anew.
 *
 * The receipts of idempotent producers are recorded at their turn too, if the secondary knows them. Entries that XNACK has
 * released are released in the order of their ids.
 */
import { CacheError, MIB, NameMap, stringOfBytes } from '../../../base';
import type { Reply } from '../../../resp';
import type { CommandWords, Outcome } from '../servers/server-client';
import { areSame, commandsWith, listOf, repliesOf, textsOf, type Kind, type Steps } from './kind';
import type { Pair } from './pair';
import { RECEIPTS_MAX, receiptsIn, type Receipt } from './receipts';
import type { Transfer } from './transfer';

const REPLAYED = [
  'XACK',
  'XACKDEL',
  'XCLAIM',
  'XDEL',
  'XDELEX',
  'XGROUP CREATECONSUMER',
  'XGROUP DELCONSUMER',
  'XNACK',
];
const PENDING_PER_PIECE = 2048;
/** Receipts are read by DUMP, which stops the primary for some ms per MB. */
const DUMPED_BYTES_MAX = 64 * MIB;
const TOO_MANY = `it has more than ${RECEIPTS_MAX} of them`;
/** The idle time of a released entry in XPENDING. */
const RELEASED = -1;
const LAST_ID = 2n ** 128n - 1n;

type Fields = ReadonlyMap<string, Reply>;
/** A row of XRANGE (id, words) or of XPENDING (id, consumer, idle time, deliveries). */
type Row = Reply[];

export const streamKind: Kind = {
  length: 'XLEN',
  follows: [...REPLAYED, 'XADD', 'XIDMPRECORD', 'XTRIM', 'XSETID', 'XGROUP CREATE', 'XGROUP SETID'],
  hasNamedElements: true,
  catchesUp: true,
  copy: (transfer) => new StreamCopy(transfer).run(),
  /** Times and counters are left out, because Redis does not keep them equal even on a replica. */
  async *areEqual(pair) {
    const { key, size } = pair;
    const infos = (await pair.askBoth(['XINFO', 'STREAM', key])).map(fieldsOf);
    const groups = (await pair.askBoth(['XINFO', 'GROUPS', key])).map((reply) => listOf(reply).map(fieldsOf));
    const [summary, other] = infos.map((info, i) => [
      textIn(info, 'last-generated-id'),
      groups[i].map((group) => [textIn(group, 'name'), textIn(group, 'last-delivered-id')]),
    ]);
    if (!areSame(summary, other)) return false;
    if (!(yield* haveSameRows(pair, (from) => ['XRANGE', key, from, '+', 'COUNT', size.count]))) return false;
    for (const group of groups[0]) {
      const name = textIn(group, 'name');
      if (!(yield* haveSameRows(pair, (from) => ['XPENDING', key, name, from, '+', size.count]))) return false;
    }
    return true;
  },
};

async function* haveSameRows(pair: Pair, commandOf: (from: string) => CommandWords): Steps<boolean> {
  for (let done = 0n; done < LAST_ID;) {
    const replies = await pair.askBoth(commandOf(idText(done + 1n)));
    const [original, copy] = replies.map((reply) => rowsOf(reply).map((row) => row.slice(0, 2)));
    if (!areSame(original, copy)) return false;
    done = coveredBy(original, pair.size.count);
    pair.size.adapt(original);
    yield;
  }
  return true;
}

class StreamCopy {
  /** Everything up to this id is copied. */
  private done = 0n;
  /** The names of the groups that the target has. */
  private groups: Buffer[] = [];
  private takesReceipts = false;
  /** The receipts that the target lacks. */
  private receipts: { readonly id: bigint; readonly words: Receipt }[] = [];

  constructor(private readonly transfer: Transfer) {}

  async *run(): Steps {
    const { transfer } = this;
    const { key, target } = transfer;
    const { replies } = await transfer.read(['GROUPS', 'STREAM'].map((part) => ['XINFO', part, key]));
    const groups = listOf(replies[0]).map(fieldsOf);
    if (transfer.draft === null) yield* this.catchUp(groups);
    else {
      // Unlike XADD, this makes a stream to which every id can be added.
      transfer.add([
        ['XGROUP', 'CREATE', target, 'none', 0, 'MKSTREAM'],
        ['XGROUP', 'DESTROY', target, 'none'],
      ]);
      this.setGroups(groups);
    }
    await this.readProducers(fieldsOf(replies[1]));
    for (const group of this.groups) yield await this.copyConsumers(group);
    while (!(await this.step())) yield;
  }

  /** Copies the limits of producers, and reads their receipts. */
  private async readProducers(info: Fields): Promise<void> {
    const { transfer } = this;
    const { key, primary, target, value } = transfer;
    if (!info.has('idmp-duration')) return;
    const limits = ['idmp-duration', 'idmp-maxsize'].flatMap((name) => [name, String(info.get(name))]);
    // A command that the secondary lacks would discard its whole transaction.
    this.takesReceipts = (await this.describeTarget()).info.has('idmp-duration');
    if (!this.takesReceipts) return;
    transfer.add([['XCFGSET', target, ...limits]]);
    const count = Number(info.get('iids-tracked'));
    if (count === 0) return;
    if (count > RECEIPTS_MAX) refuseReceipts(TOO_MANY);
    if (value.sizeBytes > DUMPED_BYTES_MAX) refuseReceipts(`it has more than ${DUMPED_BYTES_MAX / MIB} MiB`);
    transfer.readsAll = true;
    const [payload] = await transfer.ask(primary, [['DUMP', key]]);
    if (payload === null) transfer.abandon();
    if (payload instanceof Error) refuseReceipts(`its DUMP fails: ${payload.message}`);
    this.addReceipts(receiptsIn(payload as Buffer) ?? refuseReceipts('its DUMP cannot be read'));
  }

  private addReceipts(receipts: readonly Receipt[]): void {
    if (!this.takesReceipts) return;
    this.receipts = this.receipts.concat(receipts.map((words) => ({ id: idOf(words[2]), words })));
    // Producers go on while the stream is copied.
    if (this.receipts.length > 2 * RECEIPTS_MAX) refuseReceipts(TOO_MANY);
  }

  /** Returns whether it was the last. */
  private async step(): Promise<boolean> {
    const { done, groups, transfer } = this;
    const { key } = transfer;
    const { count } = transfer.size;
    const range = done === LAST_ID ? ['+', '-'] : [idText(done + 1n), '+'];
    const pendingCount = Math.ceil(PENDING_PER_PIECE / groups.length);
    const { changes, replies } = await transfer.read([
      ['XRANGE', key, ...range, 'COUNT', count],
      ['XINFO', 'STREAM', key],
      ['XINFO', 'GROUPS', key],
      ...groups.map((group) => ['XPENDING', key, group, ...range, pendingCount]),
    ]);
    const entries = rowsOf(replies[0]);
    const info = fieldsOf(replies[1]);
    const groupInfos = listOf(replies[2]).map(fieldsOf);
    const pending = replies.slice(3).map(rowsOf);
    this.setGroups(groupInfos);
    const replays = changes.filter(({ name }) => REPLAYED.includes(name)).map((change) => transfer.replayOf(change));
    if ((await transfer.write(replays)).some((outcome) => outcome instanceof Error)) transfer.loseTrack();
    this.addReceipts(changes.filter(({ name }) => name === 'XIDMPRECORD').map(({ rest }) => rest));
    // The piece lacks the pending entries of a new group.
    if (!areSame(groups, this.groups)) return false;
    this.done = pending.reduce((end, rows) => lesser(end, coveredBy(rows, pendingCount)), coveredBy(entries, count));
    await this.append(entries, pending, info, done);
    if (this.done === LAST_ID) await this.finish(info, groupInfos);
    return this.done === LAST_ID;
  }

  /** Adds what lies after the id `after`, up to `done`. */
  private async append(entries: readonly Row[], pending: readonly Row[][], info: Fields, after: bigint): Promise<void> {
    const { done, groups, transfer } = this;
    const { target } = transfer;
    const wordsById = new Map(upTo(entries, done).map(([id, words]) => [String(id), textsOf(words)]));
    const claimed = pending.map((rows) => upTo(rows, done));
    const end = lesser(done, idOf(textIn(info, 'last-generated-id')));
    const receipts = this.receipts.filter(({ id }) => id <= end);
    this.receipts = this.receipts.filter(({ id }) => id > end);
    const recorded = receipts.filter(({ id }) => id > after).map(({ id }) => idText(id));
    const deleted = [...new Set([...claimed.flat().map(([id]) => String(id)), ...recorded])].filter(
      (id) => !wordsById.has(id),
    );
    const ids = [...wordsById.keys(), ...deleted];
    if (deleted.length > 0) ids.sort((a, b) => Number(idOf(a) - idOf(b)));
    transfer.add(ids.map((id) => ['XADD', target, id, ...(wordsById.get(id) ?? ['', ''])]));
    transfer.add(claimed.flatMap((rows, i) => rows.map((row) => this.claimOf(groups[i], row))));
    // An older copy refuses the receipts of entries that it has deleted, but it has had them before.
    if (receipts.length > 0) await transfer.write(receipts.map(({ words }) => ['XIDMPRECORD', target, ...words]));
    const firstId = firstIdOf(info);
    // The others are trimmed at the end. XDEL would count them as gaps, which hides the lag of groups.
    const gaps = deleted.filter((id) => firstId !== null && idOf(id) > firstId);
    transfer.add(commandsWith(['XDEL', target], gaps));
  }

  private async finish(info: Fields, groups: readonly Fields[]): Promise<void> {
    const { transfer } = this;
    const { target } = transfer;
    const lastId = ['XSETID', target, textIn(info, 'last-generated-id')];
    const places = groups.map((each) => [
      'XGROUP',
      'SETID',
      target,
      textIn(each, 'name'),
      textIn(each, 'last-delivered-id'),
    ]);
    transfer.add([['XTRIM', target, 'MAXLEN', transfer.length], lastId, ...places]);
    const copy = await this.describeTarget();
    // Redis 6.2 has no such counters.
    if (info.has('entries-added') && copy.info.has('entries-added'))
      await transfer.write([
        [
          ...lastId,
          'ENTRIESADDED',
          String(info.get('entries-added')),
          'MAXDELETEDID',
          textIn(info, 'max-deleted-entry-id'),
        ],
        ...places.map((words, i) => [...words, 'ENTRIESREAD', String(groups[i].get('entries-read') ?? -1)]),
      ]);
    if (!['length', 'first-entry'].every((field) => areSame(info.get(field)!, copy.info.get(field)!)))
      transfer.abandon();
    if (transfer.isFollowing && groups.some((group, i) => group.get('pending') !== copy.groups[i]?.get('pending')))
      transfer.loseTrack();
  }

  private async describeTarget(): Promise<{ info: Fields; groups: Fields[] }> {
    const { transfer } = this;
    const [info, groups] = await transfer.write(['STREAM', 'GROUPS'].map((part) => ['XINFO', part, transfer.target]));
    if (info instanceof Error) transfer.abandon();
    return { info: fieldsOf(info), groups: listOf(groups).map(fieldsOf) };
  }

  private async *catchUp(groups: readonly Fields[]): Steps {
    const { transfer } = this;
    const copy = await this.describeTarget();
    const lastId = textIn(copy.info, 'last-generated-id');
    const [last, other] = await transfer.askBoth(['XREVRANGE', transfer.key, lastId, '-', 'COUNT', 1]);
    if (!areSame(last, other)) transfer.abandon();
    this.done = idOf(lastId);
    this.groups = namesOf(copy.groups);
    this.setGroups(groups);
    await transfer.write([]);
    for (const group of this.groups)
      for (let at = 0n; at < this.done;) {
        at = await this.correctPending(group, at);
        yield;
      }
  }

  /** Makes some pending entries after this id equal. Returns the id up to which they are. */
  private async correctPending(group: Buffer, after: bigint): Promise<bigint> {
    const { transfer } = this;
    const range = [idText(after + 1n), idText(this.done), PENDING_PER_PIECE];
    const [originals, copies] = (await transfer.askBoth(['XPENDING', transfer.key, group, ...range])).map(rowsOf);
    const end = lesser(coveredBy(originals, PENDING_PER_PIECE), coveredBy(copies, PENDING_PER_PIECE));
    const surplus = new Map(upTo(copies, end).map((row) => [String(row[0]), row]));
    const claims: CommandWords[] = [];
    for (const row of upTo(originals, end)) {
      const copy = surplus.get(String(row[0]));
      surplus.delete(String(row[0]));
      if (copy === undefined || !areSame(row[1], copy[1]) || row[3] !== copy[3]) claims.push(this.claimOf(group, row));
    }
    transfer.add(commandsWith(['XACK', transfer.target, group], [...surplus.keys()]));
    if ((await transfer.write(claims)).some((done) => (typeof done === 'number' ? done : listOf(done).length) === 0))
      transfer.abandon();
    return end;
  }

  private claimOf(group: Buffer, [id, consumer, idleMs, deliveries]: Row): CommandWords {
    if (idleMs === RELEASED)
      return [
        'XNACK',
        this.transfer.target,
        group,
        'FAIL',
        'IDS',
        1,
        String(id),
        'RETRYCOUNT',
        String(deliveries),
        'FORCE',
      ];
    const [owner] = textsOf([consumer]);
    const details = ['IDLE', String(idleMs), 'RETRYCOUNT', String(deliveries), 'FORCE', 'JUSTID'];
    return ['XCLAIM', this.transfer.target, group, owner, 0, String(id), ...details];
  }

  private setGroups(groups: readonly Fields[]): void {
    const { transfer } = this;
    const names = namesOf(groups);
    transfer.add(without(this.groups, names).map((name) => ['XGROUP', 'DESTROY', transfer.target, name]));
    transfer.add(without(names, this.groups).map((name) => ['XGROUP', 'CREATE', transfer.target, name, 0]));
    this.groups = names;
  }

  private async copyConsumers(group: Buffer): Promise<void> {
    const { transfer } = this;
    const { key, primary, target } = transfer;
    const [wanted, present] = repliesOf([
      ...(await transfer.ask(primary, [['XINFO', 'CONSUMERS', key, group]])),
      ...(await transfer.write([['XINFO', 'CONSUMERS', target, group]])),
    ]).map((reply) => namesOf(listOf(reply).map(fieldsOf)));
    transfer.add(without(present, wanted).map((name) => ['XGROUP', 'DELCONSUMER', target, group, name]));
    // Redis before 6.2 refuses this, and gets only the consumers that have pending entries.
    await transfer.write(without(wanted, present).map((name) => ['XGROUP', 'CREATECONSUMER', target, group, name]));
  }
}

/** Without its receipts, a stream would take a repeated message as a new one. The key then prevents a switch. */
function refuseReceipts(cause: string): never {
  throw new CacheError('BAD_VALUE', `the IDMP ids of a stream cannot be copied, because ${cause}`);
}

function idOf(text: Reply): bigint {
  const [ms, sequence = '0'] = String(text).split('-');
  return (BigInt(ms) << 64n) + BigInt(sequence);
}

function idText(id: bigint): string {
  return `${id >> 64n}-${BigInt.asUintN(64, id)}`;
}

function lesser(a: bigint, b: bigint): bigint {
  return a < b ? a : b;
}

/** The id up to which the rows are complete, if at most `count` were requested. */
function coveredBy(rows: readonly Row[], count: number): bigint {
  return rows.length < count ? LAST_ID : idOf(rows.at(-1)![0]);
}

function upTo(rows: readonly Row[], end: bigint): Row[] {
  let count = rows.length;
  while (count > 0 && idOf(rows[count - 1][0]) > end) count--;
  return rows.slice(0, count);
}

function rowsOf(reply: Reply): Row[] {
  return listOf(reply ?? []).map(listOf);
}

function fieldsOf(reply: Outcome): Fields {
  const list = listOf(reply);
  return new Map(list.flatMap((name, i) => (i % 2 === 0 ? [[String(name), list[i + 1]] as const] : [])));
}

function textIn(fields: Fields, name: string): Buffer {
  return textsOf([fields.get(name) ?? null])[0];
}

function firstIdOf(info: Fields): bigint | null {
  const entry = info.get('first-entry');
  return Array.isArray(entry) ? idOf(entry[0]) : null;
}

function namesOf(items: readonly Fields[]): Buffer[] {
  return items.map((item) => textIn(item, 'name'));
}

function without(names: readonly Buffer[], others: readonly Buffer[]): Buffer[] {
  const left = new NameMap<string, Buffer>();
  for (const name of names) left.set(stringOfBytes(name), name);
  for (const name of others) left.delete(stringOfBytes(name));
  return [...left.values()];
}
