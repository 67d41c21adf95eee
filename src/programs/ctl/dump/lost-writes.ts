/**
 * Restores the commands of a `lost-*.aof`, without repeating a write that the cluster has.
 *
 * A master cannot know which of its replies have arrived. So a proxy or a client may have sent any write of the file again, to the next
 * master. Three rules follow from that:
 *
 * - If no write of the file was acknowledged, it is refused. No client relies on these writes.
 * - A key that exists is left as it is, because it may have that write already, or a newer one.
 * - A key that does not exist is restored only if all its writes set a state. A job that was pushed again may have been taken since.
 *
 * A transaction runs whole or not at all. A server without keys gets all commands, so that an operator can look at them.
 */
import { basename } from 'node:path';
import { CacheError, closing, MINUTE_MS, sum, within, type World } from '../../../base';
import { commands, findKeys, KeyPositions, resolve } from '../../../commands';
import type { Client } from '../../../net';
import { UNACKNOWLEDGED } from '../../../nodes/server';
import { Room, type RestoreContext, type Shortage } from '../../../operations';
import { STREAM_LIMITS } from '../../../parts/replication';
import { AofLoader } from '../../../storage';
import { EXIT, Failure } from '../failure';

const BATCH_COMMANDS = 1000;
const ANSWER_MS_MAX = 5 * MINUTE_MS;
/** About what a key or an element takes besides its bytes. */
const WORD_BYTES = 12;
/** These would also hit all that was written since. */
const SWEEPING = /^(FLUSHALL|FLUSHDB|SWAPDB)$/;
const SETS_STATE =
  /^(M?SET(NX)?|HM?SET(NX)?|HDEL|[SZ](ADD|REM)|JSON\.SET|DEL|UNLINK|H?PEXPIREAT|H?PERSIST|MULTI|EXEC)$/;

/** One command, or a transaction from MULTI to EXEC. */
interface Unit {
  readonly commands: Buffer[][];
  /** Each is the number of its database, a blank, and its name in Latin-1. */
  readonly keys: string[];
  /** The database at its beginning, and at its end. */
  readonly database: number;
  lastDatabase: number;
}

export interface Replayed {
  commands: number;
  leftOut: number;
  readonly errors: string[];
}

export function hasLostWrites(path: string): boolean {
  return /^lost-.*\.aof$/.test(basename(path));
}

export function isUnacknowledged(world: World, path: string): boolean {
  for (const {
    commands: [words],
  } of unitsOf(world, path))
    return words.join(' ') === UNACKNOWLEDGED.join(' ');
  return false;
}

/**
 * Sends each command at most once.
 * @param isFilled whether the target has keys
 * @param requireRoom is called before the first write, and may throw
 */
export async function replayLostWrites(
  context: RestoreContext,
  path: string,
  isFilled: boolean,
  requireRoom: (shortage: Shortage | null) => void,
): Promise<Replayed> {
  const { connect, world } = context;
  const client = await connect();
  const sender = new Sender(world, client);
  const result: Replayed = { commands: 0, leftOut: 0, errors: [] };
  try {
    const doubtful = isFilled ? await doubtfulKeys(world, path, sender) : null;
    const isLeftOut = (unit: Unit): boolean =>
      doubtful !== null && (!setsState(unit) || unit.keys.some((key) => doubtful.has(key)));
    requireRoom(await shortageOf(context, path, isLeftOut));
    for (const unit of unitsOf(world, path)) {
      const writes = unit.commands.filter((words) => !/^(PING|ECHO|MULTI|EXEC|SELECT)$/.test(nameOf(words)));
      if (writes.length === 0) continue;
      if (isLeftOut(unit)) {
        result.leftOut += writes.length;
        continue;
      }
      await sender.send(unit, (replies) => {
        const error = replies.flat().find((each) => each instanceof Error);
        if (error !== undefined) result.errors.push(`${nameOf(unit.commands[0])}: ${error.message}`);
        result.commands += writes.length;
      });
    }
    await sender.flush();
    return result;
  } catch (error) {
    if (!(error instanceof Failure))
      (error as Error).message += `\nThe first ${result.commands} commands have run, and some more may have.`;
    throw error;
  } finally {
    await client.close();
  }
}

/** No present key is replaced. A key is taken to need all words of its writes since its last SET. */
async function shortageOf(context: RestoreContext, path: string, isLeftOut: (unit: Unit) => boolean) {
  const sizes = new Map<string, number>();
  for (const unit of unitsOf(context.world, path)) {
    if (isLeftOut(unit)) continue;
    const bytes = sum(unit.commands.flat(), ({ length }) => length + WORD_BYTES) / unit.keys.length;
    const replaces = /^M?SET$/.test(nameOf(unit.commands[0]));
    for (const key of unit.keys) sizes.set(key, bytes + (replaces ? 0 : (sizes.get(key) ?? 0)));
  }
  const room = await Room.read(context, false);
  for (const [key, bytes] of sizes) room.add(Number.parseInt(key, 10), bytesOfKey(key), bytes);
  return room.shortage;
}

function bytesOfKey(key: string): Buffer {
  return Buffer.from(key.slice(key.indexOf(' ') + 1), 'latin1');
}

/** The keys that no command of the file may touch. */
async function doubtfulKeys(world: World, path: string, sender: Sender): Promise<Set<string>> {
  const doubtful = new Set<string>();
  /** By key: the keys of each unit in which it is written together with others. */
  const companions = new Map<string, string[][]>();
  for (const unit of unitsOf(world, path)) {
    const sweeping = unit.commands.map(nameOf).find((name) => SWEEPING.test(name));
    if (sweeping !== undefined)
      throw new Failure(
        EXIT.refused,
        `${path} has a ${sweeping}, which would hit today's keys; nothing was restored. Restore it into an empty server with --standalone`,
      );
    const isSafe = setsState(unit);
    for (const key of unit.keys) {
      if (!isSafe) doubtful.add(key);
      const together = companions.getOrInsert(key, []);
      if (unit.keys.length > 1) together.push(unit.keys);
    }
  }
  for (const key of companions.keys()) {
    const database = Number.parseInt(key, 10);
    const exists = [Buffer.from('EXISTS'), bytesOfKey(key)];
    await sender.send({ commands: [exists], database, lastDatabase: database }, ([count]) => {
      if (count instanceof Error) throw new CacheError('REPLY', count.message);
      if (count !== 0) doubtful.add(key);
    });
  }
  await sender.flush();
  // This loop also visits the keys that it adds. Each unit is emptied, so that it is read only once.
  for (const key of doubtful)
    for (const other of companions.get(key)!.flatMap((keys) => keys.splice(0))) doubtful.add(other);
  return doubtful;
}

function setsState(unit: Unit): boolean {
  return unit.commands.map(nameOf).every((name) => SETS_STATE.test(name) || name === 'SELECT');
}

function nameOf([word]: Buffer[]): string {
  return String(word).toUpperCase();
}

/** Sends units in batches, each to its database. */
class Sender {
  private database = 0;
  private batch: Buffer[][] = [];
  private receivers: { readonly count: number; readonly receive: (replies: unknown[]) => void }[] = [];

  constructor(
    private readonly world: World,
    private readonly client: Client,
  ) {}

  /** `receive` gets the replies of the unit, at the latest in `flush`. */
  async send(unit: Omit<Unit, 'keys'>, receive: (replies: unknown[]) => void): Promise<void> {
    if (unit.database !== this.database) {
      await this.flush();
      // If this fails, the next writes must not go to another database.
      await within(this.world.timers, ANSWER_MS_MAX, 'the cluster', this.client.command('SELECT', unit.database));
    }
    // A SELECT in a transaction may fail, so the next unit selects its database itself.
    this.database = unit.lastDatabase === unit.database ? unit.database : NaN;
    for (const words of unit.commands) this.batch.push(words);
    this.receivers.push({ count: unit.commands.length, receive });
    if (this.batch.length >= BATCH_COMMANDS) await this.flush();
  }

  async flush(): Promise<void> {
    const { batch, client, receivers, world } = this;
    if (batch.length === 0) return;
    this.batch = [];
    this.receivers = [];
    const replies = await within(world.timers, ANSWER_MS_MAX, 'the cluster', client.pipeline(batch));
    for (const { count, receive } of receivers) receive(replies.splice(0, count));
  }
}

/** A SELECT between two units is in neither. @throws CacheError BAD_AOF before the first unit, if the file is damaged */
function* unitsOf({ files }: World, path: string): Iterable<Unit> {
  const ready: Unit[] = [];
  const positions = new KeyPositions();
  let database = 0;
  let transaction: Unit | null = null;
  using file = closing(files.open(path));
  const options = { path, from: 0, mayBeCut: false, limits: STREAM_LIMITS };
  const loader = new AofLoader(file, options, (command) => {
    const { argc, buffer, ends, starts } = command;
    const words = Array.from({ length: argc }, (_, i) => Buffer.from(buffer.subarray(starts[i], ends[i])));
    const name = nameOf(words);
    if (name === 'SELECT') database = Number(String(words[1]));
    if (name === 'SELECT' && transaction === null) return;
    const unit = transaction ?? { commands: [], keys: [], database, lastDatabase: database };
    unit.commands.push(words);
    unit.lastDatabase = database;
    const spec = resolve(commands, command);
    const count = spec !== null && argc >= spec.argcMin ? findKeys(spec, command, positions) : 0;
    for (let i = 0; i < count; i++) unit.keys.push(`${database} ${words[positions.positions[i]].toString('latin1')}`);
    const isOpen = transaction === null ? name === 'MULTI' : name !== 'EXEC';
    transaction = isOpen ? unit : null;
    if (!isOpen) ready.push(unit);
  });
  while (!loader.step(() => ready.length > 0)) yield* ready.splice(0);
  yield* ready;
}
