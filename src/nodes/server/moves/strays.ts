/**
 * Strays: keys in slots of other groups that no move has left behind. Scripts and clients without a proxy write them, files contain
 * them, and SLOTS ASSIGN FORCE or new slot rules leave them. They may be the only copy, so they are counted and logged.
 *
 * On request, a master brings them to their owners with RESTORE. It deletes a key only when the owner, its files and one
 * of its replicas have it, and it has not changed meanwhile. If the owner has a key of that name, both stay, unless
 * the operator has said which one to keep.
 */
import { Bytes, MIB } from '../../../base';
import { ReplyError } from '../../../resp';
import { GROUP_NONE, isCacheServer, slotsText, type SlotId } from '../../../slots';
import { Dumps, HASH_LIMIT, NO_EXPIRY, type Address, type Database } from '../../../storage';
import type { DataNode } from '../data-node';
import type { SlotMoves } from './slot-moves';
import { TargetConnection } from './target-connection';

export const KEEP_CHOICES = ['both', 'owner', 'stray'] as const;
type Keep = (typeof KEEP_CHOICES)[number];

const LOG_EVERY_MS = 60_000;
const COUNT_EVERY_MS = 2000;
const KEYS_AT_ONCE = 64;
const BYTES_AT_ONCE = MIB;
const WAIT_MS = 5000;
const SECURE_POLL_MS = 5;

/** A key as it was sent. */
interface Sent {
  readonly name: Uint8Array;
  readonly payload: Uint8Array;
  readonly expiryMs: number;
}

export class Strays {
  /** The results of the last request. */
  private outcome = { moved: 0, conflicts: 0, problem: '' };
  private connection: TargetConnection | null = null;
  private keep: Keep = 'both';
  /** The work of the running request. It yields whenever it waits for the owner. */
  private steps: Generator<void> | null = null;
  private dumps: Dumps | null = null;
  /** The slots of other groups that are not hidden. The list is kept, because each INFO needs it. */
  private foreignSlots: readonly SlotId[] = [];
  private loggedCount = 0;
  private countAtMs = 0;

  constructor(
    private readonly node: DataNode,
    private readonly moves: SlotMoves,
  ) {}

  get count(): number {
    return this.moves.countKeys(this.foreignSlots);
  }

  /** The reply to SLOTCACHE STRAYS. */
  report(): object {
    const slots = slotsText(this.foreignSlots.filter((slot) => this.moves.countKeys([slot]) > 0));
    return { keys: this.count, slots, state: this.steps === null ? 'idle' : 'moving', ...this.outcome };
  }

  /** Must be called when the view or the hidden slots have changed. */
  follow(): void {
    const { group, view } = this.moves;
    const slots: SlotId[] = [];
    for (const [from, to, owner] of group === GROUP_NONE ? [] : view.ranges()) {
      if (owner === group) continue;
      for (let slot = from; slot <= to; slot++) if (!this.node.keyspace.isHidden(slot)) slots.push(slot as SlotId);
    }
    this.foreignSlots = slots;
  }

  /** Must be called regularly. */
  tick(): void {
    const { clock, log } = this.node.world;
    const nowMs = clock.monotonicMs();
    this.connection?.checkSilence(nowMs);
    if (nowMs < this.countAtMs || this.node.isReplica) return;
    const { count } = this;
    const hasGrown = count > this.loggedCount;
    if (hasGrown)
      log('warning', `${count} keys are in slots of other groups. They are kept; see 'slotcache strays list'`);
    this.loggedCount = count;
    this.countAtMs = nowMs + (hasGrown ? LOG_EVERY_MS : COUNT_EVERY_MS);
  }

  /** Begins to bring the keys to their owners, unless that is under way. */
  bringHome(keep: Keep): void {
    if (this.steps !== null) return;
    this.keep = keep;
    this.outcome = { moved: 0, conflicts: 0, problem: '' };
    this.steps = this.sendAll();
    this.proceed();
  }

  stop(problem = ''): void {
    this.connection?.close();
    this.connection = this.steps = null;
    this.outcome.problem = problem;
  }

  private get obstacle(): string {
    const { moves, node } = this;
    if (node.isReplica || node.isKeyspaceFrozen || node.gate !== null) return 'this master cannot write now';
    if (!node.keyspace.slots.follows(moves.rules)) return 'it is applying new slot rules';
    if (moves.view.databases.entries.some(({ change }) => change !== undefined)) return 'a database changes its mode';
    return moves.view.moves.length > 0 ? 'slots are moving; that must be over first' : '';
  }

  private readonly proceed = (): void => {
    const { node, steps } = this;
    const step = (): void => {
      if (steps === null || steps !== this.steps) return;
      node.beginBatch();
      if (this.obstacle !== '') this.stop(this.obstacle);
      else if (steps.next().done === true) this.stop(this.outcome.problem);
      node.endBatch();
    };
    node.world.timers.endOfTurn(() => node.tasks.outsideScripts(step));
  };

  private *sendAll(): Generator<void> {
    const { keyspace } = this.node;
    for (const slot of this.foreignSlots)
      for (const database of keyspace.usedDatabases())
        for (const table of keyspace.placement.tablesIn(database.index, [slot])) yield* this.sendTable(database, table);
  }

  private *sendTable(database: Database, table: number): Generator<void> {
    const { moves, node, outcome } = this;
    const found: Address[] = [];
    for (let from = 0; from < HASH_LIMIT && database.keys.count(table) > 0 && outcome.problem === '';) {
      const owner = moves.view.ownerOf(moves.view.databases.slotOf(database.index, table));
      if (owner === null || owner.id === moves.group) return;
      from = database.keys.collect(table, from, KEYS_AT_ONCE, found);
      const names = found.map((record) => node.keyspace.records.key(record, new Bytes()).copy());
      if (this.connection?.group !== owner) {
        this.connection?.close();
        this.connection = new TargetConnection(node, owner, (reason) => this.stop(reason), /^BUSYKEY/);
        yield this.connection.open(this.proceed);
      }
      while (names.length > 0 && outcome.problem === '') yield* this.sendSome(database, table, names);
    }
  }

  /** Takes names from the list, and brings these keys to the owner. */
  private *sendSome(database: Database, table: number, names: Uint8Array[]): Generator<void> {
    const { keep, moves, outcome } = this;
    const connection = this.connection!;
    const { epoch, id, members } = connection.group;
    const taken: Sent[] = [];
    // The reply is awaited, because after a refused SELECT the keys would go into another database.
    yield connection.request(['SELECT', database.index], this.proceed);
    for (let bytes = 0; names.length > 0 && bytes < BYTES_AT_ONCE;) {
      const sent = this.read(database, names.pop()!);
      if (sent === null) continue;
      bytes += sent.payload.length;
      const options = keep === 'stray' ? ['ABSTTL', 'REPLACE'] : ['ABSTTL'];
      connection.request(['RESTORE', sent.name, sent.expiryMs, sent.payload, ...options], (reply) => {
        if (reply instanceof ReplyError) outcome.conflicts++;
        else outcome.moved++;
        if (!(reply instanceof ReplyError) || keep === 'owner') taken.push(sent);
      });
    }
    if (isCacheServer(connection.group.master!)) yield this.secure(connection);
    const needed = Math.min(1, members.length - 1);
    yield connection.request(['WAIT', needed, WAIT_MS], (count) => {
      if (Number(count) < needed) connection.fail('no replica confirms');
      else moves.confirmView(() => connection === this.connection && this.proceed());
    });
    const slot = moves.view.databases.slotOf(database.index, table);
    const owner = moves.view.ownerOf(slot);
    if (owner?.id !== id || owner.epoch !== epoch) outcome.problem = `the owner of slot ${slot} has changed`;
    else for (const sent of taken) this.removeIfUnchanged(database, sent);
  }

  /** The PING ends the wait if the disk fails, because it is then answered with MISCONF. */
  private secure(connection: TargetConnection): void {
    connection.request(['PING'], () => undefined);
    connection.request(['SLOTCACHE', 'SECURE'], (isSecure) => {
      if (isSecure === 1) this.proceed();
      else this.node.world.timers.after(SECURE_POLL_MS, () => this.secure(connection));
    });
  }

  private read(database: Database, name: Uint8Array): Sent | null {
    const { keyspace } = this.node;
    const record = database.peek(new Bytes(name));
    if (record === 0) return null;
    const expiryMs = keyspace.records.expiry(record);
    this.dumps ??= new Dumps(keyspace);
    return { name, payload: this.dumps.dump(database, record, false), expiryMs: expiryMs === NO_EXPIRY ? 0 : expiryMs };
  }

  private removeIfUnchanged(database: Database, { expiryMs, name, payload }: Sent): void {
    const now = this.read(database, name);
    if (now?.expiryMs !== expiryMs || Buffer.compare(now.payload, payload) !== 0) return;
    database.evict(database.peek(new Bytes(name)));
    this.node.changes++;
  }
}
