/**
 * Applier: applies changes (changes.ts), each in one step and only if its key is still as the preview has found it.
 *
 * A missing key returns by a RESTORE that replaces nothing. For the others, a script compares and writes, which any Redis
 * can run. A key that the target refuses is counted, and the others go on.
 */
import { CacheError } from '../../base';
import { SlotRules } from '../../slots';
import { rest } from '../context';
import { ONLY_EXPIRY, Tally, type Batch, type Change } from './changes';
import { buildHidden, hiddenNameOf, type Hidden, type SlotFinder } from './large-values';
import { PresentKeys } from './present-keys';
import { isOutOfMemory, isPassing, keyText, type Answer, type Command, type Sender } from './sender';

export interface ApplyOptions {
  /** By how much the changes may exceed `maxmemory`. A full store is a little above it, and what it has held must fit again. */
  readonly overdraftBytes?: number | undefined;
  readonly slotOf?: SlotFinder | undefined;
  /** Is told the keys that were changed. */
  readonly record?: (database: number, keys: readonly Buffer[]) => Promise<void>;
}

const ANY = '*';
/** It gets the SHA-1 that was found, or '' or ANY; the expiry that was found, or 0; and then the words for the write. */
const IF_UNCHANGED = `local k, a = KEYS[1], ARGV
if a[1] == '' then if redis.call('EXISTS', k) == 1 then return 0 end
elseif a[1] ~= '${ANY}' then
if redis.sha1hex(redis.call('DUMP', k) or '') ~= a[1] then return 0 end
if a[2] ~= '0' and redis.call('PEXPIRETIME', k) ~= tonumber(a[2]) then return 0 end
end
`;
const WRITE = `${IF_UNCHANGED}redis.call(a[3], k, unpack(a, 4)) return 1`;
const PUBLISH = `${IF_UNCHANGED}local n = redis.call(a[3], KEYS[2])
if n == 0 and a[5] ~= '0' or n < tonumber(a[4]) or n > tonumber(a[5]) then return -1 end
redis.call('RENAME', KEYS[2], k)
if a[6] == '0' then redis.call('PERSIST', k) else redis.call('PEXPIREAT', k, a[6]) end
return 1`;
const ALLOW_OOM = '#!lua flags=allow-oom\n';
const RUN = `${ALLOW_OOM}redis.call(unpack(ARGV)) return 1`;
const KEPT_NAMES_MAX = 1_000_000;
const LARGE_TRIES = 5;
/** A node that compresses makes room a moment after it is full. */
const FULL = { waitMs: 100, waitsMax: 5 };
const NOT_WHOLE = new CacheError('REPLY', 'its parts were evicted or lost again and again');
const USUAL_RULES = new SlotRules([]);

/** 'differs' means that the key is not as it was found. */
type Result = 'done' | 'differs' | CacheError;

export class Applier {
  /** The keys that are as their changes wanted. */
  keys = 0;
  /** The keys that stay, because clients have written them since the preview. */
  readonly kept = new Tally();
  /** The first names of those, in Latin-1 and without their databases. */
  readonly keptNames = new Set<string>();
  readonly failed = new Tally();
  /** Why the first of those has failed; '' if none has. */
  failure = '';
  private overdraftBytes: number;
  /** How often it has waited for memory without getting any. */
  private vainWaits = 0;
  private readonly present: PresentKeys;

  constructor(
    private readonly sender: Sender,
    private readonly options: ApplyOptions = {},
  ) {
    this.present = new PresentKeys(sender);
    this.overdraftBytes = options.overdraftBytes ?? 0;
  }

  /** Rejects only if the target stays away. */
  async apply({ changes: all, database }: Batch): Promise<void> {
    const nowMs = this.sender.world.clock.wallMs();
    // The RESTORE of a key that has expired meanwhile would only delete the present one.
    const changes = all.filter(({ expiryMs }) => expiryMs === 0 || expiryMs > nowMs);
    const results = await this.write(database, changes);
    await this.lookAgain(database, changes, results);
    const done: Buffer[] = [];
    for (const [i, result] of results.entries()) {
      const { key } = changes[i];
      if (result === 'done') done.push(key);
      else if (result === 'differs') {
        this.kept.add(database, key);
        if (this.keptNames.size < KEPT_NAMES_MAX) this.keptNames.add(key.toString('latin1'));
      } else {
        this.failed.add(database, key);
        this.failure ||= `the cluster refused the key ${keyText(database, key)}: ${result.message}`;
      }
    }
    this.keys += done.length;
    await this.options.record?.(database, done);
  }

  /** A key that differs may be done, because its command was repeated. It may have expired. Or a new master may dump its value in another order. */
  private async lookAgain(database: number, changes: readonly Change[], results: Result[]): Promise<void> {
    const { present } = this;
    const doubtful = [...results.keys()].filter((i) => results[i] === 'differs');
    if (doubtful.length === 0) return;
    const nowMs = this.sender.world.clock.wallMs();
    const hasExpired = ({ found }: Change): boolean =>
      found !== null && found !== 'any' && found[1] > 0 && found[1] <= nowMs;
    const again = new Map<number, Change>();
    const keys = doubtful.map((at) => changes[at].key);
    await present.visit(database, keys, (i, now) => {
      const [at, change] = [doubtful[i], changes[doubtful[i]]];
      if (present.isDone(now, change)) results[at] = 'done';
      else if (now.bytes === 0 && hasExpired(change)) again.set(at, { ...change, found: null });
      else if (now.payload !== null && change.found !== null && change.found !== 'any' && change.found[2] !== '') {
        const found = present.fingerprintOf(now.payload, now.expiry);
        if (found[1] === change.found[1] && found[2] === change.found[2]) again.set(at, { ...change, found });
      }
    });
    const repeated = await this.write(database, [...again.values()]);
    for (const [i, at] of [...again.keys()].entries()) results[at] = repeated[i];
  }

  private async write(database: number, changes: readonly Change[]): Promise<Result[]> {
    const answers: Answer[] = [];
    const send = async (places: readonly number[], allowsOom: boolean): Promise<number[]> => {
      const commands = places.map((at) => commandOf(changes[at], allowsOom));
      for (const [i, answer] of (await this.sender.ask(database, commands)).entries()) answers[places[i]] = answer;
      return places.filter((at) => isOutOfMemory(answers[at]));
    };
    const small = [...changes.keys()].filter((at) => !changes[at].isLarge);
    let refused = await send(small, false);
    while (refused.length > 0 && this.vainWaits < FULL.waitsMax) {
      await rest(this.sender, FULL.waitMs);
      const { length } = refused;
      refused = await send(refused, false);
      this.vainWaits = refused.length < length ? 0 : this.vainWaits + 1;
    }
    const allowed = refused.filter((at) => (this.overdraftBytes -= sizeOf(changes[at])) + sizeOf(changes[at]) > 0);
    if (allowed.length > 0) await send(allowed, true);
    for (const [at, change] of changes.entries())
      if (change.isLarge) answers[at] = await this.writeLarge(database, change);
    return answers.map(resultOf);
  }

  private async writeLarge(database: number, change: Change): Promise<Answer> {
    const { options, sender } = this;
    const slotOf = options.slotOf ?? ((_, key) => USUAL_RULES.slotOf(key, 0, key.length));
    let [answer, allowsOom]: [Answer, boolean] = [NOT_WHOLE, false];
    for (let tries = 0; tries < LARGE_TRIES; tries++) {
      const name = hiddenNameOf(database, change.key, sender.world.random.identifier().slice(0, 16), slotOf);
      const wrap = (command: Command): Command => (allowsOom ? ['EVAL', RUN, 1, name, ...command] : command);
      const hidden = await buildHidden(sender, database, change, name, wrap);
      const { repetitions } = sender;
      const isBuilt = !(hidden instanceof CacheError);
      [answer] = isBuilt ? await sender.ask(database, [publicationOf(change, hidden, allowsOom)]) : [hidden];
      if (answer === 1) break;
      const isRepeated = sender.repetitions > repetitions;
      const [unlinked] = await sender.ask(database, [['UNLINK', name]]);
      // The first try has renamed it, and clients may have used the value up since.
      if (isRepeated && unlinked === 0 && typeof answer === 'number') return 1;
      if (answer === -1) answer = NOT_WHOLE;
      else if (isOutOfMemory(answer) && !allowsOom && this.overdraftBytes > 0) allowsOom = true;
      else if (!(answer instanceof CacheError) || (answer.code === 'REPLY' && !isPassing(answer))) break;
    }
    return answer;
  }
}

function sizeOf({ key, payload }: Change): number {
  return key.length + payload.length;
}

function expectationOf({ found }: Change): Command {
  return found === null ? ['', 0] : found === 'any' ? [ANY, 0] : [found[0], found[1]];
}

function commandOf(change: Change, allowsOom: boolean): Command {
  const { expiryMs, found, key, payload } = change;
  if (found === null && !allowsOom) return ['RESTORE', key, expiryMs, payload, 'ABSTTL'];
  const expire = expiryMs === 0 ? ['PERSIST'] : ['PEXPIREAT', expiryMs];
  if (payload.equals(ONLY_EXPIRY)) return ['EVAL', WRITE, 1, key, ...expectationOf(change), ...expire];
  const write = payload.length === 0 ? ['UNLINK'] : ['RESTORE', expiryMs, payload, 'ABSTTL', 'REPLACE'];
  return ['EVAL', allowsOom ? ALLOW_OOM + WRITE : WRITE, 1, key, ...expectationOf(change), ...write];
}

function publicationOf(change: Change, { measure, name }: Hidden, allowsOom: boolean): Command {
  const script = allowsOom ? ALLOW_OOM + PUBLISH : PUBLISH;
  return ['EVAL', script, 2, change.key, name, ...expectationOf(change), ...measure, change.expiryMs];
}

function resultOf(answer: Answer): Result {
  if (answer instanceof CacheError) return answer.message.startsWith('BUSYKEY') ? 'differs' : answer;
  return answer === 0 ? 'differs' : 'done';
}
