/**
 * ResultEncoder: turns the result of a script into its reply.
 *
 * A few tables that contain each other can make an endless reply. So a table is written like a part of the script: it
 * can pause and be killed, and its size is limited. It goes to a separate output, which is dropped if that happens.
 */
import { Output } from '../../../base';
import { appendAsLine, replyBulk, replyError, replyLine } from '../../../commands';
import { charge, Cursor, mustPause, Table, toInteger, untilZero, type Activation, type LuaValue } from '../../../lua';
import { replyTypes, ReplyWriter } from '../../../resp';
import { isCounted, raise } from './error-tables';

const { BIG_NUMBER, BULK, SIMPLE, VERBATIM } = replyTypes;

/** The depth at which the stack of Lua is full in Redis. */
const DEPTH_MAX = 7995;
const REPLY_BYTES_MAX = 512 * 1024 * 1024;

/** The elements of an aggregate whose head is written. */
interface Level {
  readonly outer: Level | null;
  readonly depth: number;
  readonly values: readonly LuaValue[];
  at: number;
}

export class ResultEncoder {
  /** Receives the reply for a table. */
  readonly writer = new ReplyWriter(new Output());
  /** After `redis.setresp(3)`, booleans are replied as booleans. */
  hasBooleans = false;

  /** @param countError called for each error in a reply that the statistics do not have yet */
  constructor(private readonly countError: (text: string) => void) {}

  scalar(reply: ReplyWriter, value: LuaValue): void {
    if (typeof value === 'string') replyBulk(reply, value);
    else if (typeof value === 'number') replyInteger(reply, toInteger(value));
    else if (typeof value === 'boolean' && this.hasBooleans) reply.boolean(value);
    else if (value === true) reply.integer(1);
    else reply.null();
  }

  *table(result: LuaValue): Activation {
    const { writer } = this;
    for (let level: Level | null = { outer: null, depth: 0, values: [result], at: 0 }; level !== null;) {
      const value: LuaValue = level.at < level.values.length ? level.values[level.at++] : undefined;
      const written = writer.out.length;
      if (value === undefined) {
        level = level.outer;
      } else if (level.depth === DEPTH_MAX) {
        this.error('ERR reached lua stack limit', false);
      } else if (value instanceof Table) {
        const values = this.head(value);
        if (values !== undefined) level = { outer: level, depth: level.depth + 1, values, at: 0 };
      } else {
        this.scalar(writer, value);
      }
      if (written > REPLY_BYTES_MAX) raise('the reply of the script is longer than 512 MiB');
      charge(writer.out.length - written);
      if (mustPause(4)) yield;
    }
    return undefined;
  }

  /** Writes the head of an aggregate and returns its elements, which end at the first nil; or writes a whole value. */
  private head(table: Table): readonly LuaValue[] | void {
    const { writer } = this;
    if (table.entries.length > 0) {
      if (this.writesAsScalar(table)) return;
      const map = table.get('map');
      const members = map instanceof Table ? map : table.get('set');
      if (members instanceof Table) {
        const values = contentOf(members, members === map);
        if (members === map) writer.map(values.length / 2);
        else writer.set(values.length);
        return values;
      }
    }
    const hole = table.array.indexOf(undefined);
    charge(table.array.length);
    writer.array(hole < 0 ? table.array.length : hole);
    return table.array;
  }

  private writesAsScalar(table: Table): boolean {
    const { writer } = this;
    let value;
    if (typeof (value = table.get('err')) === 'string') this.error(lineOf(value), isCounted(table));
    else if (typeof (value = table.get('ok')) === 'string') replyLine(writer, SIMPLE, lineOf(value));
    else if (typeof (value = table.get('double')) === 'number') writer.double(value);
    else if (typeof (value = table.get('big_number')) === 'string') replyBigNumber(writer, value);
    else return (value = table.get('verbatim_string')) instanceof Table && repliesVerbatim(writer, value);
    return true;
  }

  private error(text: string, isAlreadyCounted: boolean): void {
    replyError(this.writer, text);
    if (!isAlreadyCounted) this.countError(this.writer.lastError);
  }
}

function lineOf(text: string): string {
  charge(text.length);
  return untilZero(text);
}

function contentOf(table: Table, withValues: boolean): LuaValue[] {
  const values: LuaValue[] = [];
  for (const cursor = new Cursor(table); cursor.advance();) {
    values.push(cursor.key);
    if (withValues) values.push(cursor.value);
  }
  charge(values.length * 8);
  return values;
}

function replyInteger(reply: ReplyWriter, value: number): void {
  if (Number.isSafeInteger(value)) reply.integer(value);
  else reply.int64(BigInt(value));
}

/** RESP2: a bulk string, whose content is written like a line. */
function replyBigNumber(reply: ReplyWriter, digits: string): void {
  if (reply.protocol === 3) reply.out.byte(BIG_NUMBER);
  else replyLine(reply, BULK, String(digits.length));
  appendAsLine(reply.out, digits);
}

function repliesVerbatim(reply: ReplyWriter, fields: Table): boolean {
  const format = fields.get('format');
  const text = fields.get('string');
  if (typeof format !== 'string' || typeof text !== 'string') return false;
  if (reply.protocol === 3) replyBulk(reply, `${lineOf(format).slice(0, 3).padEnd(3)}:${text}`, VERBATIM);
  else replyBulk(reply, text);
  return true;
}
