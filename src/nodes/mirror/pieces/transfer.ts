/**
 * Transfer: copies one value in pieces while clients change it. No server, and not the mirror, ever handles all of it.
 *
 * The value is built as a draft (drafts.ts), and *published* under its name when it is whole. Each piece is read in a
 * transaction together with the master's offset. The kind of the value gets the commands up to that offset, applies them
 * to what it has copied, and then adds the piece. So after the last piece the copy is exact at a known offset, and
 * ordinary replay goes on from there (large-values.ts).
 *
 * If the feed has no commands, or one cannot be followed, a change makes the transfer *stale*. It still runs to its end,
 * which shows how long a copy during a switch would take, and the key stays pending.
 */
import { CacheError } from '../../../base';
import { infoField } from '../../../parts/metrics';
import type { Reply } from '../../../resp';
import { wordsOf, type Change } from '../changes';
import { databaseOf, keyNameOf, type KeyName } from '../key-name';
import type { LargeValues, Recording } from '../large-values';
import type { Mirror } from '../mirror';
import { allEnded, type CommandWords, type Outcome, type ServerClient } from '../servers/server-client';
import { expiryFor, expiryOf, resultsOf, type Value } from '../values';
import { DRAFT_LIFE_MS, draftMark, openDraft } from './drafts';
import { repliesOf, type Kind, type Steps } from './kind';
import { Pair } from './pair';

/** These need not be followed, because each piece is read with the time to live. */
const EXPIRY_COMMANDS = new Set(['EXPIRE', 'EXPIREAT', 'PEXPIRE', 'PEXPIREAT', 'PERSIST']);

export class Transfer extends Pair {
  /** The key that is written: the draft, or the real key once that has a whole value. */
  target = this.key;
  /** The number of elements at the last `read`. */
  length = 0;
  /** When the last `read` began, monotonic. */
  readMs: number;
  /** Whether all elements came from one `read`. Such a value can be published even if it is stale. */
  isSnapshot = false;
  /** Whether the primary must read all of the value even for a copy that only catches up. */
  readsAll = false;
  /** Whether it was given up for a reason that is no error, so that the key is only copied again. */
  isAbandoned = false;
  private readonly large: LargeValues;
  private readonly recording: Recording;
  private readonly epoch: number;
  /** The offset of the last `read`. */
  private offset: number | null;
  private replicationId: string | null = null;
  private expiresAtMs = Infinity;
  private targetExists = false;
  private unsent: readonly CommandWords[] = [];

  /** If the key is replayable, the transfer continues from the value at the secondary. */
  constructor(mirror: Mirror, value: Value, kind: Kind) {
    super(mirror, value, kind);
    const { name, key } = value;
    this.large = mirror.copier.large;
    this.epoch = this.large.epoch;
    this.readMs = mirror.nowMs;
    this.recording = this.large.isReplayable(name)
      ? this.large.recordingOf(name)!
      : this.large.record(name, this.primary.ownerOf(databaseOf(name), key) ?? null);
    this.offset = this.recording.offset;
    this.recording.offset = null;
  }

  get isStale(): boolean {
    return this.large.recordingOf(this.value.name) !== this.recording;
  }

  /** Whether `read` returns all changes. */
  get isFollowing(): boolean {
    return !this.isStale && !this.primary.isTracked;
  }

  /** It is null if the real key is written. */
  get draft(): KeyName | null {
    return this.target === this.key ? null : keyNameOf(databaseOf(this.value.name), this.target);
  }

  async *run(): Steps {
    const { kind, large, mirror, primary, value } = this;
    this.targetExists = this.offset !== null || (kind.catchesUp && large.based.has(value.name));
    if (!this.targetExists) this.target = await openDraft(this, draftMark(mirror));
    yield* kind.copy(this);
    if (primary.isTracked) await this.syncFeed();
    const isUsable = this.isSnapshot || (kind.hasNamedElements && (primary.isTracked || kind.catchesUp));
    if (!this.isStale || isUsable) await this.publish();
    if (this.isFollowing) this.recording.offset = this.offset;
  }

  /** Runs the commands at the primary at one moment. `changes` are those between the previous `read` and that moment. */
  async read(commands: readonly CommandWords[]): Promise<{ replies: Reply[]; changes: Change[] }> {
    const { isFollowing, key, kind, mirror } = this;
    const state = [['TYPE', key], ['PTTL', key], [kind.length, key], ...(isFollowing ? [['INFO', 'replication']] : [])];
    this.readMs = mirror.nowMs;
    const [outcomes] = await allEnded([
      this.ask(this.primary, [['MULTI'], ...state, ...commands, ['EXEC']]),
      this.write([]),
    ]);
    const results = resultsOf(outcomes);
    if (Buffer.isBuffer(results[0]) && String(results[0]) !== this.value.type) this.abandon();
    const replies = repliesOf(results);
    const [, ttl, length, info] = replies.splice(0, state.length);
    if (ttl === -2) this.abandon();
    this.expiresAtMs = expiryOf(Number(ttl), mirror.node.world.clock.wallMs());
    this.length = Number(length);
    this.size.adapt(replies.slice(0, 1));
    const changes = isFollowing ? await this.changesUntil(String(info)) : [];
    const isAtomic = Array.isArray(outcomes.at(-1));
    if (changes.some(({ name }) => !isAtomic || !kind.follows.includes(name))) this.loseTrack();
    return { replies, changes: this.isStale ? [] : changes };
  }

  /** The command that makes this change at the target. */
  replayOf(change: Change): CommandWords {
    return wordsOf(change, this.target);
  }

  /** The commands go to the secondary with the next `write`, or while the next piece is read. */
  add(commands: readonly CommandWords[]): void {
    this.unsent = this.unsent.concat(commands);
  }

  /** Returns the outcomes of these commands, and throws if an added one fails. */
  async write(commands: readonly CommandWords[]): Promise<Outcome[]> {
    const { target, unsent } = this;
    if (unsent.length + commands.length === 0) return [];
    this.unsent = [];
    const exists = ['EXISTS', target];
    const last = target === this.key ? exists : ['PEXPIRE', target, DRAFT_LIFE_MS];
    const results = await this.transact(() => [exists, ...unsent, ...commands, last]);
    // The target may have expired, or have been evicted.
    if (results[0] === 0 && this.targetExists) this.abandon();
    repliesOf(results.splice(0, 1 + unsent.length));
    this.targetExists = repliesOf(results.splice(-1))[0] === 1;
    return results;
  }

  /** Gives the target the real name and expiry. */
  async publish(): Promise<void> {
    const { expiresAtMs, key, mirror, target } = this;
    await this.write([['EXISTS', target]]);
    // RENAME would free the former value at once, which stops a Redis.
    const renaming = [['UNLINK', key], ...(this.targetExists ? [['RENAME', target, key]] : [])];
    const expiry = (client: ServerClient): CommandWords =>
      expiresAtMs === Infinity
        ? ['PERSIST', key]
        : [client.knowsClock ? 'PEXPIREAT' : 'PEXPIRE', key, expiryFor(client, expiresAtMs, mirror.node.world.clock)];
    repliesOf(await this.transact((client) => [...(target === key ? [] : renaming), expiry(client)]));
    this.target = key;
    if (this.epoch === this.large.epoch && (!this.isStale || this.primary.isTracked))
      this.large.based.add(this.value.name);
  }

  /** A change cannot be applied to the target. */
  loseTrack(): void {
    if (!this.isStale) this.large.forgetCopy(this.value.name);
  }

  /** The value must be built anew. */
  abandon(): never {
    this.isAbandoned = true;
    this.large.based.delete(this.value.name);
    throw new CacheError('CLOSED', 'the copy was given up');
  }

  private async transact(commandsOf: (client: ServerClient) => CommandWords[]): Promise<Outcome[]> {
    const { large, mirror, secondary, value } = this;
    const [outcomes] = await this.withLease(() => {
      if (this.epoch !== large.epoch || secondary !== mirror.secondary) this.abandon();
      return secondary.run([value.name], (_key, _i, client) => [['MULTI'], ...commandsOf(client), ['EXEC']]);
    });
    return resultsOf(outcomes);
  }

  private syncFeed(): Promise<void> {
    return this.withLease(async () => this.recording.server?.feed.sync());
  }

  private async changesUntil(info: string): Promise<Change[]> {
    const from = this.offset;
    const id = String(infoField(info, 'master_replid'));
    this.offset = Number(infoField(info, 'master_repl_offset'));
    this.replicationId ??= id;
    if (id !== this.replicationId || Number.isNaN(this.offset)) this.abandon();
    if (from === null || from === this.offset) return [];
    await this.syncFeed();
    if (this.isStale) return [];
    return this.large.take(this.value.name, from, this.offset).filter(({ name }) => !EXPIRY_COMMANDS.has(name));
  }
}
