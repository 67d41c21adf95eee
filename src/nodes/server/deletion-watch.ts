/**
 * DeletionWatch: notices flushes, swaps and sharp drops of keys. It logs each, and lists it in INFO MEMBER for a while, so
 * that a later leader of the config servers finds it too. A drop of many keys that are only a small share is just logged,
 * because applications cause such drops all day.
 *
 * Only the commands of clients count. The count of keys may fall for other reasons (expiry, eviction, a move, a full
 * synchronisation), so in each second a drop grows by no more than DEL and UNLINK have deleted. New keys reduce it, so a
 * queue that is filled as fast as it is emptied has none.
 *
 * Each of these makes the history spare the files that can undo it. A replica does only that, and for the commands of its master.
 *
 * Some applications flush in a loop. So each period lists only a few deletions at once, and sums up the others at its
 * end. The periods follow the time of day, so all masters end them together, and their sums become one event.
 */
import { MINUTE_MS, SECOND_MS, sum } from '../../base';
import { addressText } from '../../net';
import { eventSentence, printable } from '../../parts/documents';
import {
  CREDIT_KEYS,
  deletionText,
  mergeDeletions,
  repetitionKey,
  senderOf,
  senderText,
  writeDeletions,
  type Deletion,
  type Sender,
  type SenderNote,
} from '../../parts/views';
import type { DataNode } from './data-node';
import { DeletedNames } from './deleted-names';
import type { NodeCall } from './node-call';

/** A drop is sharp if it takes this share of the keys within `withinMs`, and at least `keysMin` keys. */
const SHARP = { share: 0.2, withinMs: 5 * MINUTE_MS, keysMin: 1000 };
/**
 * A drop that is not sharp yet is forgotten if it is too slow, or stands still, for longer than `patience`. A sharp one is
 * listed after a `pause`, or when it has lasted for `max`.
 */
const DROP_MS = { patience: 10_000, pause: 2500, max: MINUTE_MS };
const PERIOD_MS = 15 * MINUTE_MS;
/** Small deletions may use only a part of a period's places, so that they cannot delay a large one. */
const AT_ONCE_MAX = { ofSender: 5, beforeSmall: 15, beforeLarge: 30 };
/** The limit for the sums of a period, and for the clients that a drop is credited to. */
const SENDERS_MAX = 16;
/** The leader is told of the last drops of at least so many keys, because a sharp one of another group may continue them. */
const SMALL = { keysMin: 100, count: 4 };
const LISTED_MS = 10 * MINUTE_MS;

type Facts = Pick<Deletion, 'command' | 'databases' | 'pattern' | 'prefixes' | 'sender' | 'keys' | 'atMs'>;

export class DeletionWatch {
  /** The sharp drops since the start, including those by a flush. */
  sharpDrops = 0;
  infoText = '';
  private listed: Deletion[] = [];
  private small: Deletion[] = [];
  private lastNumber = 0;
  private period = 0;
  /** The repetition keys of what this period has listed at once. */
  private listedAtOnce: string[] = [];
  private readonly sums = new Map<string, Deletion>();
  /** The keys that clients have deleted since the last tick, and when they began. */
  private deletedKeys = 0;
  private firstDeleteMs = Infinity;
  private before = { keys: 0, removedKeys: 0, firstDeleteMs: Infinity };
  private drop: { keys: number; readonly ofKeys: number; readonly atMs: number; grownMs: number } | null = null;
  private readonly credits = new Map<string, { readonly sender: Sender; keys: number }>();
  private readonly names = new DeletedNames();
  /** Whether commands of a master or of a file have added to the drop. Expiry and eviction are among those. */
  private isReplayed = false;

  constructor(private readonly node: DataNode) {}

  /** Must be called before a flush or a swap of so many keys. */
  flushing({ isReplay, keyspace, session }: NodeCall, command: string, keys: number): void {
    if (keys === 0) return;
    const { history, times } = this.node.persistence;
    history.spared.noteDeletion(keys);
    if (isReplay) return;
    if (!command.startsWith('SWAPDB') && isSharp(keys, this.keyCount)) this.sharpDrops++;
    const own = senderOf(session);
    const sender = session.isLink ? (session.sender ?? { ...own, user: '' }) : own;
    this.add({ command, sender, keys, atMs: times === null ? keyspace.nowMs : history.times.inGroup(keyspace.nowMs) });
  }

  /** Must be called after DEL and UNLINK. */
  deleted({ args, database, isReplay, keyspace, session }: NodeCall, keys: number): void {
    if (keys === 0 || (isReplay && !this.node.isReplica)) return;
    if (this.deletedKeys === 0) this.firstDeleteMs = keyspace.nowMs;
    this.deletedKeys += keys;
    // The next tick tells whether this is a drop. Until then, no history may go.
    if (this.deletedKeys >= SHARP.keysMin) this.node.persistence.history.spared.isDeletionOpen = true;
    this.isReplayed ||= isReplay;
    if (isReplay) return;
    this.names.count(database.index, args, keys, keyspace.nowMs);
    if (session.isLink) return;
    session.uncreditedKeys += keys;
    if (session.uncreditedKeys < CREDIT_KEYS) return;
    this.credit(senderOf(session), session.uncreditedKeys);
    session.uncreditedKeys = 0;
  }

  takeNote({ keys, sender, sweep }: SenderNote): void {
    if (keys === undefined) return;
    if (sweep === undefined) return this.credit(sender, keys);
    const { command, pattern, tookMs } = sweep;
    this.node.persistence.history.spared.noteDeletion(keys, tookMs + SECOND_MS);
    this.add({ command, pattern, sender, keys, atMs: this.node.clock.wallMs() - tookMs });
  }

  /** Must be called once a second. */
  tick(): void {
    const nowMs = this.node.clock.wallMs();
    this.names.tick();
    this.followKeys(nowMs);
    this.followPeriod(nowMs);
    if (this.listed.length > 0 && this.listed[0].number < nowMs - LISTED_MS) this.setListed(this.listed.slice(1));
    if (this.small.length > 0 && this.small[0].endMs < nowMs - LISTED_MS)
      this.setListed(this.listed, this.small.slice(1));
  }

  private get keyCount(): number {
    return sum(this.node.keyspace.usedDatabases(), ({ size }) => size);
  }

  private followKeys(nowMs: number): void {
    const { before, deletedKeys, firstDeleteMs, keyCount: keys } = this;
    const removedKeys = this.node.keyspace.expiredKeys + this.node.keyspace.eviction.evictedKeys;
    const unexplained = Math.max(0, before.keys - keys - (removedKeys - before.removedKeys));
    const fall = keys > before.keys ? before.keys - keys : Math.min(deletedKeys, unexplained);
    this.before = { keys, removedKeys, firstDeleteMs };
    this.deletedKeys = 0;
    this.node.persistence.history.spared.isDeletionOpen = false;
    this.firstDeleteMs = Infinity;
    // New keys may have hidden the beginning of the drop at the last tick.
    const atMs = Math.min(firstDeleteMs, before.firstDeleteMs);
    if (fall > 0) this.drop ??= { keys: 0, ofKeys: before.keys, atMs, grownMs: nowMs };
    const { drop } = this;
    if (drop === null) return this.forgetDrop();
    drop.keys += fall;
    if (fall > 0) drop.grownMs = nowMs;
    const ageMs = nowMs - drop.atMs;
    if (fall > 0 && drop.keys >= SMALL.keysMin) this.noteGrowth(drop, nowMs);
    if (!isSharp(drop.keys, drop.ofKeys)) {
      const keysDue = (SHARP.share * drop.ofKeys * Math.max(0, ageMs - DROP_MS.patience)) / SHARP.withinMs;
      if (drop.keys > keysDue && nowMs - drop.grownMs <= DROP_MS.patience) return;
    } else if (nowMs - drop.grownMs < DROP_MS.pause && ageMs < DROP_MS.max) return;
    const [most] = [...this.credits.values()].sort((a, b) => b.keys - a.keys);
    const facts = {
      command: 'DEL',
      sender: most?.keys > drop.keys / 2 ? most.sender : null,
      ...drop,
      ...this.names.scopeOf(drop.keys),
    };
    const { isReplayed } = this;
    this.forgetDrop();
    if (isReplayed) return;
    if (isSharp(drop.keys, drop.ofKeys)) {
      this.sharpDrops++;
      this.add(facts);
    } else if (drop.keys >= SHARP.keysMin) this.log(this.deletionOf(facts));
  }

  private noteGrowth({ atMs, keys }: Pick<Facts, 'atMs' | 'keys'>, nowMs: number): void {
    const drop = this.deletionOf({ command: 'DEL', sender: null, atMs, keys, ...this.names.scopeOf(keys) });
    if (keys >= SHARP.keysMin)
      this.node.persistence.history.spared.noteDeletion(keys, nowMs - startOfSecond(drop.atMs));
    if (this.isReplayed || this.node.controlPlane === null || (drop.prefixes === undefined && keys < SHARP.keysMin))
      return;
    const others = this.small.filter(({ endMs }) => endMs < atMs);
    this.setListed(this.listed, [...others, drop].slice(-SMALL.count));
  }

  private forgetDrop(): void {
    this.names.reset(this.drop === null || this.drop.keys < SHARP.keysMin);
    this.drop = null;
    this.isReplayed = false;
    this.credits.clear();
  }

  private credit(sender: Sender, keys: number): void {
    const key = `${sender.user} ${sender.address.replace(/:\d+$/, '')} ${sender.name}`;
    const known = this.credits.get(key);
    if (known !== undefined) known.keys += keys;
    else if (this.credits.size < SENDERS_MAX) this.credits.set(key, { sender, keys });
  }

  private deletionOf({ atMs, command, databases, keys, pattern, prefixes, sender }: Facts): Deletion {
    const { isKept, times } = this.node.persistence.history;
    const scope = { ...(pattern && { pattern }), ...(prefixes && { prefixes }), ...(databases && { databases }) };
    const span = { atMs, endMs: this.node.clock.wallMs(), ...(times.isRepeated(atMs) && { isRepeated: true }) };
    return { number: 0, command, ...scope, sender, keys, times: 1, ...span, isUndoable: isKept };
  }

  private add(facts: Facts): void {
    const deletion = this.deletionOf(facts);
    this.followPeriod(deletion.endMs);
    const { listedAtOnce, sums } = this;
    const key = repetitionKey(deletion);
    const repetitions = listedAtOnce.filter((each) => each === key).length;
    const listedMax = facts.keys < SHARP.keysMin ? AT_ONCE_MAX.beforeSmall : AT_ONCE_MAX.beforeLarge;
    if (repetitions < AT_ONCE_MAX.ofSender && listedAtOnce.length < listedMax) {
      listedAtOnce.push(key);
      return this.list(deletion);
    }
    const earlier = sums.get(key);
    if (earlier !== undefined) sums.set(key, mergeDeletions(earlier, deletion));
    else if (sums.size < SENDERS_MAX) sums.set(key, deletion);
  }

  private followPeriod(nowMs: number): void {
    const period = Math.floor(nowMs / PERIOD_MS);
    if (period === this.period) return;
    this.period = period;
    this.listedAtOnce = [];
    for (const deletion of this.sums.values()) this.list(deletion);
    this.sums.clear();
  }

  private log(deletion: Deletion): void {
    const text = deletionText(deletion, this.node.controlPlane === null ? this.address : undefined);
    // The command comes last, so that a client's name is not pasted with it.
    this.node.world.log('notice', `From ${printable(senderText(deletion.sender))}: ${eventSentence(text)}`);
  }

  private list(deletion: Deletion): void {
    const { clock, controlPlane } = this.node;
    this.log(deletion);
    if (controlPlane === null) return;
    // With the time as their number, the deletions of a restarted node come after those of its former process.
    this.lastNumber = Math.max(this.lastNumber + 1, Math.floor(clock.wallMs()));
    this.setListed([...this.listed, { ...deletion, number: this.lastNumber }]);
  }

  private setListed(listed: Deletion[], small = this.small): void {
    this.listed = listed;
    this.small = small;
    this.infoText = writeDeletions([...listed, ...small]);
  }

  /** The address at which a program on this machine reaches the node. */
  private get address(): string {
    const [address] = this.node.addresses;
    if (address === undefined) return 'HOST:PORT';
    return addressText(address)
      .replace(/^0\.0\.0\.0:/, '127.0.0.1:')
      .replace(/^\[::\]/, '[::1]');
  }
}

function startOfSecond(atMs: number): number {
  return atMs - (atMs % SECOND_MS);
}

function isSharp(keys: number, ofKeys: number): boolean {
  return keys >= Math.max(SHARP.keysMin, SHARP.share * ofKeys);
}
