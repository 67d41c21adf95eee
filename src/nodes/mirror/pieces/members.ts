/**
 * Sets and hashes in pieces.
 *
 * Their commands change each member without regard to the others, so they can be replayed on a part of the value. The
 * result is wrong only for a member that has existed all the time and is not copied yet, and the scan will return that.
 */
import { CacheError } from '../../../base';
import type { Change } from '../changes';
import type { CommandWords } from '../servers/server-client';
import type { Side } from '../servers/side';
import { areSame, commandsWith, listOf, pageOf, repliesOf, type Kind, type Steps } from './kind';
import type { Pair } from './pair';
import type { Transfer } from './transfer';

const NO_EXPIRY = -1;
const NO_FIELD = -2;

export const setKind: Kind = {
  length: 'SCARD',
  follows: ['SADD', 'SREM'],
  hasNamedElements: true,
  catchesUp: false,
  copy: (transfer) => copy(transfer, 'SSCAN', async (members) => commandsWith(['SADD', transfer.target], members)),
  areEqual: (pair) =>
    holdsForAll(pair, 'SSCAN', async (members) => {
      const commands = members.map((member) => ['SISMEMBER', pair.key, member]);
      return repliesOf(await pair.ask(pair.secondary, commands)).every((each) => each === 1);
    }),
};

export const hashKind: Kind = {
  length: 'HLEN',
  follows: ['HSET', 'HMSET', 'HSETNX', 'HSETEX', 'HINCRBY', 'HDEL', 'HGETDEL', 'HPEXPIREAT', 'HPERSIST'],
  hasNamedElements: true,
  catchesUp: false,
  copy(transfer) {
    const originals = new FieldExpiries(transfer, transfer.primary);
    const copies = new FieldExpiries(transfer, transfer.secondary);
    return copy(transfer, 'HSCAN', async (words) => {
      const { target } = transfer;
      const fields = words.filter((_, i) => i % 2 === 0);
      const commands = commandsWith(['HSET', target], words);
      // These are newer than the piece, which does no harm: the commands in between set expiries to absolute times.
      const expiries = await originals.of(fields);
      if (expiries.some((expiry) => expiry >= 0) && !(await copies.areKnown()))
        throw new CacheError('REPLY', 'the other side lacks hash fields that expire; upgrade it, or use HPERSIST');
      for (const [i, expiry] of expiries.entries()) {
        if (expiry === NO_FIELD) commands.push(['HDEL', target, fields[i]]);
        else if (expiry !== NO_EXPIRY) commands.push(['HPEXPIREAT', target, expiry, 'FIELDS', 1, fields[i]]);
      }
      return commands;
    });
  },
  areEqual(pair) {
    const originals = new FieldExpiries(pair, pair.primary);
    const copies = new FieldExpiries(pair, pair.secondary);
    return holdsForAll(pair, 'HSCAN', async (words) => {
      const fields = words.filter((_, i) => i % 2 === 0);
      const texts = words.filter((_, i) => i % 2 === 1);
      const [found] = await pair.ask(pair.secondary, [['HMGET', pair.key, ...fields]]);
      return areSame(texts, listOf(found)) && areSame(await copies.of(fields), await originals.of(fields));
    });
  },
};

async function* copy(transfer: Transfer, scan: string, adding: (words: Buffer[]) => Promise<CommandWords[]>): Steps {
  for (let cursor: string | null = '0'; cursor !== null;) {
    const { changes, replies } = await transfer.read([[scan, transfer.key, cursor, 'COUNT', transfer.size.count]]);
    const page = pageOf(replies[0]);
    transfer.add(changes.map((change) => transfer.replayOf(unconditional(change))));
    if (page.words.length > 0) transfer.add(await adding(page.words));
    cursor = page.cursor;
    yield;
  }
}

/** The condition of a command in the stream has held at the master, but may not hold for a part of the value. */
function unconditional(change: Change): Change {
  if (change.name !== 'HSETEX') return change;
  const optionsEnd = change.rest.findIndex((word) => /^fields$/i.test(String(word)));
  return { ...change, rest: change.rest.filter((word, i) => i > optionsEnd || !/^f[nx]x$/i.test(String(word))) };
}

async function* holdsForAll(pair: Pair, scan: string, holds: (words: Buffer[]) => Promise<boolean>): Steps<boolean> {
  for (let cursor: string | null = '0'; cursor !== null;) {
    const [reply] = await pair.ask(pair.primary, [[scan, pair.key, cursor, 'COUNT', pair.size.count]]);
    const page = pageOf(reply);
    pair.size.adapt(page.words);
    if (page.words.length > 0 && !(await holds(page.words))) return false;
    cursor = page.cursor;
    yield;
  }
  return true;
}

/** Reads the expiries of fields at a side that may be too old to have any. */
class FieldExpiries {
  private isKnown: boolean | null = null;

  constructor(
    private readonly pair: Pair,
    private readonly side: Side,
  ) {}

  async areKnown(): Promise<boolean> {
    if (this.isKnown !== null) return this.isKnown;
    const [outcome] = await this.pair.ask(this.side, [['HPEXPIRETIME', this.pair.key, 'FIELDS', 1, '']]);
    this.isKnown = !(outcome instanceof Error && /unknown|unsupported|not support/i.test(outcome.message));
    return this.isKnown;
  }

  async of(fields: readonly Buffer[]): Promise<number[]> {
    if (!(await this.areKnown())) return fields.map(() => NO_EXPIRY);
    const [times] = await this.pair.ask(this.side, [
      ['HPEXPIRETIME', this.pair.key, 'FIELDS', fields.length, ...fields],
    ]);
    return listOf(times).map(Number);
  }
}
