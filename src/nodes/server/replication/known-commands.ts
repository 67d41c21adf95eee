/**
 * Whether a release of Redis knows the commands of a replication stream, with their options.
 *
 * The command table says since when there is a command. For options of commands that Redis 5 has, NEWER_FORMS says it.
 * These are the options that occur in streams, ours or those of Redis, not all that clients may send.
 */
import { asBuffer, Bytes } from '../../../base';
import { commands, resolve, type CommandArguments } from '../../../commands';
import { knowsVersion, readsModulePayload, supportOfCommand, type Release } from '../../../parts/replication';
import { payloadVersion, RDB_MODULE } from '../../../storage';

/** Longer arguments are no options. */
const OPTION_BYTES_MAX = 20;

export function argumentAt({ buffer, starts, ends }: CommandArguments, i: number): Bytes {
  return new Bytes(buffer, starts[i], ends[i]);
}

/** Argument i in upper case; '' if it is too long for an option. */
export function optionAt({ buffer, starts, ends }: CommandArguments, i: number): string {
  if (ends[i] - starts[i] > OPTION_BYTES_MAX) return '';
  return asBuffer(buffer).toString('latin1', starts[i], ends[i]).toUpperCase();
}

/** Options that Redis 5 knows, and how many arguments follow each of them. */
type Options = Readonly<Record<string, number>>;

const SET_OPTIONS: Options = { EX: 1, NX: 0, PX: 1, XX: 0 };

/** Where the options end that begin at argument `from`. */
export function endOfOptions(args: CommandArguments, from: number, options: Options): number {
  let i = from;
  while (i < args.argc && optionAt(args, i) in options) i += 1 + options[optionAt(args, i)];
  return i;
}

function has(args: CommandArguments, from: number, ...words: readonly string[]): boolean {
  for (let i = from; i < args.argc; i++) if (words.includes(optionAt(args, i))) return true;
  return false;
}

interface NewerForm {
  /** The first release that knows all forms. */
  readonly since: string;
  isIn(args: CommandArguments): boolean;
}

const conditions: NewerForm = { since: '7.0.0', isIn: (args) => args.argc > 3 };
const count: NewerForm = { since: '6.2.0', isIn: (args) => args.argc > 2 };
const sync: NewerForm = { since: '6.2.0', isIn: (args) => has(args, 1, 'SYNC') };
const any: NewerForm = { since: '6.2.0', isIn: (args) => has(args, 4, 'ANY') };
const entriesRead: NewerForm = { since: '7.0.0', isIn: (args) => has(args, 5, 'ENTRIESREAD') };

const NEWER_FORMS: Readonly<Record<string, NewerForm>> = {
  EXPIRE: conditions,
  EXPIREAT: conditions,
  PEXPIRE: conditions,
  PEXPIREAT: conditions,
  FLUSHALL: sync,
  FLUSHDB: sync,
  GEORADIUS: any,
  GEORADIUSBYMEMBER: any,
  LPOP: count,
  RPOP: count,
  SET: { since: '6.2.0', isIn: (args) => endOfOptions(args, 3, SET_OPTIONS) < args.argc },
  XADD: { since: '6.2.0', isIn: (args) => has(args, 2, 'LIMIT', 'MINID', 'NOMKSTREAM') },
  'XGROUP CREATE': entriesRead,
  'XGROUP SETID': entriesRead,
  XSETID: { since: '7.0.0', isIn: (args) => args.argc > 3 },
  XTRIM: { since: '6.2.0', isIn: (args) => has(args, 2, 'LIMIT', 'MINID') },
  ZADD: {
    since: '6.2.0',
    isIn: (args) => ['GT', 'LT'].includes(optionAt(args, endOfOptions(args, 2, { CH: 0, INCR: 0, NX: 0, XX: 0 }))),
  },
};

const countAggregate: NewerForm = {
  since: '8.8.0',
  isIn: (args) => has(args, 4, 'AGGREGATE') && has(args, 5, 'COUNT'),
};
const XADD_OPTIONS: Options = { ACKED: 0, DELREF: 0, KEEPREF: 0, LIMIT: 1, MAXLEN: 1, MINID: 1, NOMKSTREAM: 0 };

/** Our commands never propagate these forms, but the stream of a stock master may have them. */
const RELAYED_FORMS: Readonly<Record<string, NewerForm>> = {
  XADD: {
    since: '8.6.0',
    isIn(args) {
      let at = endOfOptions(args, 2, XADD_OPTIONS);
      // A sign before the threshold was taken for the threshold.
      if (at > 2 && ['=', '~'].includes(optionAt(args, at - 1))) at = endOfOptions(args, at + 1, XADD_OPTIONS);
      return at < args.argc && optionAt(args, at).startsWith('IDMP');
    },
  },
  ZINTERSTORE: countAggregate,
  ZUNIONSTORE: countAggregate,
};

/** Whether a release knows a command of this name with all options that streams contain. */
export function knowsAllForms(release: Release, name: string): boolean {
  if (name.startsWith('RESTORE')) return false;
  return [NEWER_FORMS[name], commands.byName(name)?.declaration].every((each) =>
    knowsVersion(release, each?.since ?? ''),
  );
}

/** Whether a release knows this command of a stream. */
export function isKnownTo(release: Release, args: CommandArguments): boolean {
  const spec = resolve(commands, args);
  // Such commands change no data here either.
  if (spec === null || spec.family === 'pubsub') return true;
  if (spec.family === 'module') return supportOfCommand(release, spec) === 'commands';
  if (!knowsVersion(release, spec.declaration.since)) return false;
  if (spec.name.startsWith('RESTORE')) return canRestore(release, argumentAt(args, 3));
  return knowsForm(release, NEWER_FORMS[spec.name], args) && knowsForm(release, RELAYED_FORMS[spec.name], args);
}

function knowsForm(release: Release, form: NewerForm | undefined, args: CommandArguments): boolean {
  return form === undefined || knowsVersion(release, form.since) || !form.isIn(args);
}

export function canRestore(release: Release, payload: Bytes): boolean {
  if (payload.buffer[payload.start] === RDB_MODULE && !readsModulePayload(release, payload)) return false;
  return payloadVersion(payload) <= release.rdbVersion;
}
