/**
 * The RESP3 form of each command that the proxy sends to servers, where it differs from RESP2 in more than its nulls.
 *
 * The result of a script has no form, because only the server knows whether the script has returned a map or an array.
 * For the same reason, a fraction in the reply of JSON.RESP stays a string.
 */
import { Bytes, parseIntegerAt } from '../../../base';
import { commands, type CommandArguments, type CommandSpec } from '../../../commands';
import { replyTypes } from '../../../resp';
import {
  aggregate,
  array,
  boolean,
  double,
  jsonNumbers,
  map,
  mapOfPairs,
  named,
  pairs,
  plain,
  verbatim,
  wrapped,
  type Form,
} from './reply-converter';

interface Row {
  readonly names: string;
  readonly form: Form;
  /** The first row of a command whose condition holds is used. */
  readonly when?: (args: CommandArguments) => boolean;
}

const set = aggregate(replyTypes.SET, [plain]);
const scored = array(plain, double);
const FILTER_FIELDS = {
  capacity: 'Capacity',
  size: 'Size',
  filters: 'Number of filters',
  items: 'Number of items inserted',
  expansion: 'Expansion rate',
};

const ROWS: readonly Row[] = [
  { names: 'CONFIG|GET HGETALL LCS', form: map() },
  { names: 'HRANDFIELD', form: pairs(plain), when: ({ argc }) => argc === 4 },
  { names: 'SDIFF SINTER SMEMBERS SPOP SUNION', form: set },
  { names: 'ZADD ZINCRBY ZSCORE', form: double },
  { names: 'INCREX ZMSCORE', form: array(double) },
  { names: 'ZPOPMAX ZPOPMIN', form: pairs(double), when: ({ argc }) => argc === 3 },
  { names: 'ZPOPMAX ZPOPMIN ZRANK ZREVRANK', form: scored },
  { names: 'BZPOPMAX BZPOPMIN', form: array(plain, plain, double) },
  { names: 'BZMPOP ZMPOP', form: array(plain, array(scored)) },
  { names: 'ZRANDMEMBER', form: pairs(double), when: ({ argc }) => argc === 4 },
  { names: 'ZRANGE ZRANGEBYSCORE ZREVRANGE ZREVRANGEBYSCORE', form: pairs(double), when: (args) => hasScores(args, 4) },
  {
    names: 'ZDIFF ZINTER ZUNION',
    form: pairs(double),
    when: (args) => hasScores(args, 2 + Math.max(0, parseIntegerAt(args.buffer, args.starts[1], args.ends[1]))),
  },
  { names: 'GEOPOS', form: array(array(double)) },
  // The coordinates are the only array in a result. A distance stays a string.
  {
    names: 'GEORADIUS GEORADIUS_RO GEORADIUSBYMEMBER GEORADIUSBYMEMBER_RO GEOSEARCH',
    form: array(array(array(double))),
  },
  { names: 'XREAD XREADGROUP', form: mapOfPairs },
  { names: 'XINFO|CONSUMERS XINFO|GROUPS', form: array(map()) },
  { names: 'XINFO|STREAM', form: map({ groups: array(map({ consumers: array(map()) })) }) },
  { names: 'FUNCTION|LIST', form: array(map({ functions: array(map({ flags: set })) })) },
  { names: 'FUNCTION|STATS', form: map({ engines: map({}, map()) }, map()) },
  { names: 'INFO LATENCY|DOCTOR LATENCY|GRAPH LOLWUT MEMORY|DOCTOR', form: verbatim },
  { names: 'BF.ADD BF.EXISTS', form: boolean },
  { names: 'BF.INSERT BF.MADD BF.MEXISTS', form: array(boolean) },
  ...Object.entries(FILTER_FIELDS).map(([option, name]): Row => ({
    names: 'BF.INFO',
    form: named(name),
    when: ({ argc, buffer, ends, starts }) => argc === 3 && word.set(buffer, starts[2], ends[2]).is(option),
  })),
  { names: 'BF.INFO', form: map() },
  { names: 'JSON.NUMINCRBY JSON.NUMMULTBY JSON.NUMPOWBY', form: jsonNumbers },
  { names: 'JSON.TYPE', form: wrapped },
];

const rowsById: Row[][] = commands.all.map(() => []);
for (const row of ROWS) for (const name of row.names.split(' ')) rowsById[commands.byName(name)!.id].push(row);

export function formOf({ id }: CommandSpec, args: CommandArguments): Form {
  for (const { form, when } of rowsById[id]) if (when === undefined || when(args)) return form;
  return plain;
}

const word = new Bytes();

/** @param from the position of the first option */
function hasScores({ argc, buffer, ends, starts }: CommandArguments, from: number): boolean {
  for (let i = from; i < argc; i++) if (word.set(buffer, starts[i], ends[i]).is('withscores')) return true;
  return false;
}
