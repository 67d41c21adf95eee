/**
 * Downgrader: rewrites changes into commands that the oldest connected replica knows.
 *
 * The journal is one stream for the append-only file and all replicas, with one offset. So while an older replica is
 * connected, all of them get the older commands, which every version knows. After each command this class reads what the
 * command has propagated. If the oldest release does not know an entry, all entries of the command are written again:
 *
 *   - with older commands that have the same effect: the table REWRITERS
 *   - else with the new values of the keys that the entry writes, as RESTORE. This costs O(N), as most of these commands
 *     do themselves (COPY, ZRANGESTORE, GEOSEARCHSTORE)
 *
 * Older releases get the entries of idempotent producers, but do not remember them. What newer replicas and the file need
 * for that travels as notes (storage/notes.ts).
 *
 * In older releases the fields of a hash cannot expire and pending entries cannot be released, and a replica may lack a
 * module. Such an entry stays as it is, and the older replicas are disconnected (`disconnect`). Nothing may commit the
 * journal between a command and its translation.
 */
import { Bytes } from '../../../base';
import { writeTime } from '../../../parts/call';
import { commands, findKeys, KeyPositions, resolve, type CommandArguments, type CommandSpec } from '../../../commands';
import { StreamReader, supportOfCommand, type Release } from '../../../parts/replication';
import { BatchedCommand, doubleText, type ReceivedCommand } from '../../../resp';
import {
  Dumps,
  NO_EXPIRY,
  STREAM_NOTE,
  TYPE_STREAM,
  type Database,
  type Journal,
  type Keyspace,
  type UnitPosition,
} from '../../../storage';
import { List, SortedSet, Stream, StreamId } from '../../../values';
import { argumentAt, canRestore, endOfOptions, isKnownTo, knowsAllForms, optionAt } from './known-commands';

type Word = Bytes | string | number;

/** The words of a command. Those of a wide one come from a generator, so that they are never on the heap together. */
type Line = readonly Word[] | (() => Iterable<Word>);

/** A stream entry that no stream has. */
const NO_ENTRY = `${2n ** 64n - 1n}-${2n ** 64n - 1n}`;

/**
 * Before Redis 7, XCLAIM keeps entries pending that the stream does not have any more. Geo searches refuse units in
 * capitals, and may keep their destination if the source is missing.
 */
const DIFFERENT_BEFORE_7: ReadonlySet<string> = new Set(['XCLAIM', 'GEORADIUS', 'GEORADIUSBYMEMBER', 'GEOSEARCHSTORE']);

export class Downgrader {
  /** For each command: whether it may propagate something that the release does not know. */
  private readonly concerned: Uint8Array;
  private readonly keys = new KeyPositions();
  private readonly list: List;
  private readonly sortedSet: SortedSet;
  private readonly stream: Stream;
  private readonly dumps: Dumps;
  private readonly knowsReceipts: boolean;
  private reader = new StreamReader();
  private before: UnitPosition | null = null;

  constructor(
    private readonly node: { readonly journal: Journal; readonly keyspace: Keyspace },
    readonly release: Release,
    /** Disconnects the replicas that do not know this command. */
    private readonly disconnect: (args: CommandArguments) => void,
  ) {
    const { keyspace } = node;
    this.concerned = Uint8Array.from(commands.all, (spec) => (mayNotKnow(release, spec) ? 1 : 0));
    this.knowsReceipts = knowsAllForms(release, 'XIDMPRECORD');
    this.list = new List(keyspace);
    this.sortedSet = new SortedSet(keyspace);
    this.stream = new Stream(keyspace);
    this.dumps = new Dumps(keyspace);
  }

  /** Must be called before a command runs, within its unit. */
  begin(spec: CommandSpec): void {
    this.before = this.concerned[spec.id] === 1 ? this.node.journal.unitPosition : null;
    this.node.keyspace.streams.propagatesNotes = !this.knowsReceipts;
  }

  /** Must be called after the command has run, within its unit. */
  end(): void {
    const { before, node } = this;
    const { journal, keyspace } = node;
    this.before = null;
    keyspace.streams.propagatesNotes = false;
    if (before === null || journal.unitPosition.position === before.position) return;
    const bytes = journal.copyFrom(before);
    if (this.reader.read(bytes, 0, bytes.length, (args) => this.isKnown(args))) return;
    // It has stopped before the end of the bytes.
    this.reader = new StreamReader();
    const { expiredKeyPolicy } = keyspace;
    // A key that has expired during the command is deleted later.
    keyspace.expiredKeyPolicy = 'keep';
    journal.returnTo(before);
    const untranslated = this.translate(bytes, before.database);
    keyspace.expiredKeyPolicy = expiredKeyPolicy;
    if (untranslated !== null) this.disconnect(untranslated);
  }

  private isKnown(args: CommandArguments): boolean {
    if (isBeforeRedis7(this.release) && DIFFERENT_BEFORE_7.has(optionAt(args, 0))) return false;
    return isKnownTo(this.release, args);
  }

  /** Writes the entries again. Returns the first one whose effect the release cannot have, or null. */
  private translate(bytes: Uint8Array, databaseIndex: number): ReceivedCommand | null {
    const { journal, keyspace } = this.node;
    let database = keyspace.database(Math.max(0, databaseIndex));
    let untranslated: ReceivedCommand | null = null;
    new StreamReader().read(bytes, 0, bytes.length, (args) => {
      if (optionAt(args, 0) === 'SELECT') {
        database = keyspace.database(Number(optionAt(args, 1)));
        return true;
      }
      if (untranslated === null && !this.isKnown(args)) {
        const position = journal.unitPosition;
        const isRewritten = this.rewrite(args, database);
        if (isRewritten) return true;
        journal.returnTo(position);
        untranslated = BatchedCommand.copyOf(args);
      }
      journal.append(database.index, args);
      return true;
    });
    return untranslated;
  }

  /** Writes older commands for an entry. Returns false if there are none. */
  private rewrite(args: CommandArguments, database: Database): boolean {
    const spec = resolve(commands, args)!;
    // Otherwise each such command would cost a dump of its value while an older replica waits.
    if (spec.name === 'HPEXPIREAT' || spec.name === 'HPERSIST' || spec.name === 'XNACK') return false;
    if (spec.family === 'module' && supportOfCommand(this.release, spec) === 'none') return false;
    // The replica gets a snapshot without functions instead.
    if (spec.name.startsWith('FUNCTION ')) return false;
    if (!(spec.name in REWRITERS)) return this.writeValues(spec, args, database);
    for (const line of REWRITERS[spec.name](args, this, database)) this.write(database, line);
    return true;
  }

  private write({ index }: Database, line: Line): void {
    const { journal } = this.node;
    const words = typeof line === 'function' ? line : () => line;
    let count = 0;
    for (const _ of words()) count++;
    journal.begin(index, count);
    for (const word of words()) {
      if (typeof word === 'number') writeTime(journal, word);
      else journal.word(typeof word === 'string' ? Bytes.of(word) : word);
    }
  }

  // ── the new values of keys ───────────────────────────────────────────────────────────────────────────────────

  /** Writes the new values of the keys that a command has written. Returns false if the release has no such values. */
  private writeValues(spec: CommandSpec, args: CommandArguments, database: Database): boolean {
    const { keys } = this;
    findKeys(spec, args, keys);
    for (let i = 0; i < keys.count; i++) {
      if (spec.keyLayout.specs[keys.specs[i]].flags[0] === 'RO') continue;
      const target = spec.name === 'COPY' && i === 1 ? this.targetOfCopy(args, database) : database;
      const words = this.valueOf(target, argumentAt(args, keys.positions[i]));
      if (words === null) return false;
      this.write(target, words);
      this.writeProducers(target, argumentAt(args, keys.positions[i]));
    }
    return true;
  }

  /** Writes notes with what the payload of a stream lacks in an older version. */
  private writeProducers(database: Database, key: Bytes): void {
    const { stream } = this;
    const record = database.peek(key);
    if (record === 0 || this.node.keyspace.records.type(record) !== TYPE_STREAM) return;
    stream.open(database, key, record);
    if (stream.ledger === 0) return;
    const note = ['XACK', key, STREAM_NOTE];
    this.write(database, [
      ...note,
      'XCFGSET',
      'IDMP-DURATION',
      stream.receiptSeconds,
      'IDMP-MAXSIZE',
      stream.receiptsMax,
    ]);
    for (const words of stream.receipts()) this.write(database, [...note, 'XIDMPRECORD', ...words]);
  }

  private valueOf(database: Database, key: Bytes): readonly Word[] | null {
    const { records } = this.node.keyspace;
    const record = database.peek(key);
    if (record === 0) return ['DEL', key];
    const { rdbVersion } = this.release;
    const payload = new Bytes(this.dumps.dump(database, record, false, rdbVersion, rdbVersion));
    if (!canRestore(this.release, payload)) return null;
    const expiryMs = records.expiry(record);
    return ['RESTORE', key, expiryMs === NO_EXPIRY ? 0 : expiryMs, payload, 'REPLACE', 'ABSTTL'];
  }

  private targetOfCopy(args: CommandArguments, database: Database): Database {
    // The last DB counts.
    for (let i = args.argc - 2; i >= 3; i--) {
      if (optionAt(args, i) === 'DB') return this.node.keyspace.database(Number(optionAt(args, i + 1)));
    }
    return database;
  }

  // ── what the rewriters need of the keyspace ──────────────────────────────────────────────────────────────────

  /** The time at which a key expires; NO_EXPIRY for never. */
  expiryOf(database: Database, key: Bytes): number {
    const record = database.peek(key);
    return record === 0 ? NO_EXPIRY : this.node.keyspace.records.expiry(record);
  }

  /** Returns the score of a member as text, or null if there is none. */
  scoreOf(database: Database, key: Bytes, member: Bytes): string | null {
    this.sortedSet.open(database, key, database.peek(key));
    const score = this.sortedSet.scoreOf(member);
    return Number.isNaN(score) ? null : doubleText(score);
  }

  /** Returns the element at one end of a list, which must exist, and whether it is the only one. */
  endOfList(database: Database, key: Bytes, atHead: boolean): { element: Bytes; isOnly: boolean } {
    this.list.open(database, key, database.peek(key));
    if (atHead) this.list.first();
    else this.list.last();
    return { element: new Bytes(this.list.read(new Bytes()).copy()), isOnly: this.list.length === 1 };
  }

  lengthOfStream(database: Database, key: Bytes): number {
    this.stream.open(database, key, database.peek(key));
    return this.stream.length;
  }

  hasStreamEntry(database: Database, key: Bytes, id: Bytes): boolean {
    const wanted = new StreamId();
    this.stream.open(database, key, database.peek(key));
    return wanted.parse(id) && this.stream.has(wanted);
  }
}

/**
 * Whether a command may propagate something that the release does not know. Redis 5 and 6 do not know many of the
 * options with which old commands are propagated.
 */
function mayNotKnow(release: Release, { family, isWrite, name }: CommandSpec): boolean {
  // The newer forms of XADD come only from masters of Redis.
  if (name === 'XADD') return isBeforeRedis7(release);
  return isWrite && (isBeforeRedis7(release) || family === 'module' || !knowsAllForms(release, name));
}

function isBeforeRedis7({ since }: Release): boolean {
  return since < '7.0.0';
}

// ── older commands with the same effect ────────────────────────────────────────────────────────────────────────────

/** Returns commands of Redis 5 that have the same effect as `args`, which has just been carried out. */
type Rewriter = (args: CommandArguments, keyspace: Downgrader, database: Database) => readonly Line[];

const firstThree: Rewriter = (args) => [[...wordsOf(args, 0, 3)]];
const withoutArguments: Rewriter = (args) => [[argumentAt(args, 0)]];
const asNote: Rewriter = (args) => [
  ['XACK', argumentAt(args, 1), STREAM_NOTE, argumentAt(args, 0), ...wordsOf(args, 2)],
];

const XADD_OPTIONS = { LIMIT: 1, NOMKSTREAM: 0 };

const REWRITERS: Readonly<Record<string, Rewriter>> = {
  EXPIRE: firstThree,
  EXPIREAT: firstThree,
  PEXPIRE: firstThree,
  PEXPIREAT: firstThree,
  XSETID: firstThree,
  XCFGSET: asNote,
  XIDMPRECORD: asNote,
  FLUSHALL: withoutArguments,
  FLUSHDB: withoutArguments,

  LMOVE(args, keyspace, database) {
    const [, source, destination] = wordsOf(args);
    const [fromHead, toHead] = [3, 4].map((i) => optionAt(args, i) === 'LEFT');
    if (!fromHead && toHead) return [['RPOPLPUSH', source, destination]];
    const { element, isOnly } = keyspace.endOfList(database, destination, toHead);
    // A key whose only element is removed loses its time to live.
    if (isOnly && source.equals(destination)) return [];
    return [
      [fromHead ? 'LPOP' : 'RPOP', source],
      [toHead ? 'LPUSH' : 'RPUSH', destination, element],
    ];
  },

  LPOP(args) {
    return [['LTRIM', argumentAt(args, 1), argumentAt(args, 2), '-1']];
  },

  RPOP(args) {
    const count = Math.min(Number.MAX_SAFE_INTEGER - 1, Number(argumentAt(args, 2).toString()));
    return [['LTRIM', argumentAt(args, 1), '0', -1 - count]];
  },

  SET(args, keyspace, database) {
    const [, key, value] = wordsOf(args);
    const expiryMs = keyspace.expiryOf(database, key);
    const set = ['SET', key, value];
    return expiryMs === NO_EXPIRY ? [set] : [set, ['PEXPIREAT', key, expiryMs]];
  },

  XADD(args, keyspace, database) {
    const key = argumentAt(args, 1);
    // The options may come in any order. A threshold follows MAXLEN or MINID, or the sign after them.
    let idAt = endOfOptions(args, 2, XADD_OPTIONS);
    const isTrimmed = ['MAXLEN', 'MINID'].includes(optionAt(args, idAt));
    if (isTrimmed) idAt = endOfOptions(args, endOfOptions(args, idAt + 1, { '=': 0, '~': 0 }) + 1, XADD_OPTIONS);
    const trim = isTrimmed ? ['MAXLEN', '=', keyspace.lengthOfStream(database, key)] : [];
    return [
      function* () {
        yield* ['XADD', key, ...trim];
        yield* wordsOf(args, idAt);
      },
    ];
  },

  XTRIM(args, keyspace, database) {
    const key = argumentAt(args, 1);
    return [['XTRIM', key, 'MAXLEN', '=', keyspace.lengthOfStream(database, key)]];
  },

  XCLAIM(args, keyspace, database) {
    const [, key, group, , , id] = wordsOf(args);
    const claim = () => wordsOf(args);
    return keyspace.hasStreamEntry(database, key, id) ? [claim] : [claim, ['XACK', key, group, id]];
  },

  'XGROUP CREATE': (args) => [() => withoutEntriesRead(args)],
  'XGROUP SETID': (args) => [() => withoutEntriesRead(args)],

  /** XCLAIM creates the consumer, together with a pending entry. */
  'XGROUP CREATECONSUMER'(args) {
    const [, , key, group, consumer] = wordsOf(args);
    return [
      ['XCLAIM', key, group, consumer, '0', NO_ENTRY, 'FORCE', 'JUSTID'],
      ['XACK', key, group, NO_ENTRY],
    ];
  },

  ZADD: (args, keyspace, database) => [() => withFinalScores(args, keyspace, database)],
};

function* withFinalScores(args: CommandArguments, keyspace: Downgrader, database: Database): Generator<Word> {
  const key = argumentAt(args, 1);
  yield* ['ZADD', key];
  const pairsAt = endOfOptions(args, 2, { CH: 0, GT: 0, INCR: 0, LT: 0, NX: 0, XX: 0 });
  for (let i = pairsAt + 1; i < args.argc; i += 2) {
    const member = argumentAt(args, i);
    const score = keyspace.scoreOf(database, key, member);
    if (score !== null) yield* [score, member];
  }
}

function* withoutEntriesRead(args: CommandArguments): Generator<Word> {
  for (let i = 0; i < args.argc; i++) {
    if (i >= 5 && optionAt(args, i) === 'ENTRIESREAD') i++;
    else yield argumentAt(args, i);
  }
}

function* wordsOf(args: CommandArguments, first = 0, end = args.argc): Generator<Bytes> {
  for (let i = first; i < end; i++) yield argumentAt(args, i);
}
