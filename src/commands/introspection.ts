/**
 * COMMAND and its subcommands, which describe the command table to clients. All of it is derived from the
 * declarations.
 *
 * Lists contain only the commands that this node supports (`call.offers`): on a data node all of them, on a proxy
 * those that it forwards or answers. A client that asks for a command by name gets its description in any case.
 */
import { ascii, globMatch, Output } from '../base';
import { ReplyWriter } from '../resp';
import type { CommandCall, CommonHandler } from './call';
import { commands } from './catalogue';
import type { Handlers } from './declaration';
import { INVALID_ARGUMENTS } from './errors';
import type { server } from './families/server';
import { categoryBit, FLAG_NO_MANDATORY_KEYS } from './flags';
import { containerHelp } from './help';
import { KeyPositions, type CommandArguments } from './keys';
import { moduleOf } from './modules';
import { commandDocs, commandInfo, keyFlags, replyName, writeReplyTree, type ReplyTree } from './replies';
import { findKeys, resolve, type CommandSpec } from './table';

const BAD_COMMAND = 'ERR Invalid command specified';
const NO_KEY_ARGUMENTS = 'ERR The command has no key arguments';
const BAD_ARGUMENT_COUNT = 'ERR Invalid number of arguments specified for command';

/** The position at which the command begins that is an argument of COMMAND GETKEYS. */
const COMMAND_AT = 2;

type ServerHandlers = Handlers<typeof server, CommonHandler>;

export const introspectionHandlers: Pick<
  ServerHandlers,
  Extract<keyof ServerHandlers, 'COMMAND' | `COMMAND ${string}`>
> = {
  COMMAND: describeAll,

  'COMMAND COUNT'(call) {
    call.reply.integer(offeredRoots(call).length);
  },

  'COMMAND DOCS'(call) {
    const asked = () => (call.argc === 2 ? offeredRoots(call) : namedFrom(call, 2));
    let count = 0;
    for (const spec of asked()) if (spec !== undefined) count++;
    const describe = describer(call, commandDocs);
    call.reply.map(count);
    for (const spec of asked()) {
      if (spec === undefined) continue;
      call.reply.text(replyName(spec));
      describe(spec);
    }
  },

  'COMMAND GETKEYS'(call) {
    const asked = analyzeCommand(call);
    if (asked === null) return;
    call.reply.array(keys.count);
    for (let i = 0; i < keys.count; i++) call.reply.bulk(call.arg(COMMAND_AT + keys.positions[i]));
  },

  'COMMAND GETKEYSANDFLAGS'(call) {
    const asked = analyzeCommand(call);
    if (asked === null) return;
    call.reply.array(keys.count);
    for (let i = 0; i < keys.count; i++) {
      call.reply.array(2);
      call.reply.bulk(call.arg(COMMAND_AT + keys.positions[i]));
      writeReplyTree(call.reply, keyFlags(asked.spec, keys.specs[i], asked.args));
    }
  },

  'COMMAND HELP': containerHelp,

  'COMMAND INFO'(call) {
    if (call.argc === 2) return describeAll(call);
    call.reply.array(call.argc - 2);
    const describe = describer(call, (spec) => commandInfo(spec, (each) => call.ownTips(each)));
    for (const spec of namedFrom(call, 2)) {
      if (spec === undefined) call.reply.null();
      else describe(spec);
    }
  },

  'COMMAND LIST'(call) {
    const filter = listFilter(call);
    if (filter === null) return call.syntaxError();
    const listed = offeredRoots(call).flatMap(withSubcommands(call)).filter(filter);
    call.reply.array(listed.length);
    for (const spec of listed) call.reply.text(replyName(spec));
  },
};

/** The keys of the command that was analyzed last. */
const keys = new KeyPositions();

/** Returns a function that replies descriptions. It builds each one once, however often a client names the command. */
function describer({ reply }: CommandCall, treeOf: (spec: CommandSpec) => ReplyTree): (spec: CommandSpec) => void {
  const encoded = new Map<CommandSpec, Uint8Array>();
  const encoder = new ReplyWriter(new Output());
  encoder.protocol = reply.protocol;
  return (spec) => {
    if (!encoded.has(spec)) {
      writeReplyTree(encoder, treeOf(spec));
      encoded.set(spec, encoder.out.take());
    }
    reply.raw(encoded.get(spec)!);
  };
}

function describeAll(call: CommandCall): void {
  const specs = offeredRoots(call);
  call.reply.array(specs.length);
  for (const spec of specs)
    writeReplyTree(
      call.reply,
      commandInfo(spec, (each) => call.ownTips(each)),
    );
}

/** Supported commands, and containers with at least one supported subcommand. */
function offeredRoots(call: CommandCall): CommandSpec[] {
  const isOffered = (spec: CommandSpec): boolean => call.offers(spec);
  return commands.roots.filter((spec) => isOffered(spec) || spec.subcommands?.roots.some(isOffered) === true);
}

/** Expands a command to itself and its subcommands, without those that Redis hides or this node does not support. */
function withSubcommands(call: CommandCall): (spec: CommandSpec) => CommandSpec[] {
  return (spec) =>
    spec.subcommands === null || spec.container?.hidesSubcommands === true
      ? [spec]
      : [spec, ...spec.subcommands.all.filter((each) => call.offers(each))];
}

/** The commands that the arguments from `first` on name ('get', 'client|id'); undefined for unknown names. */
function* namedFrom(call: CommandCall, first: number): Generator<CommandSpec | undefined> {
  const replyStart = call.reply.out.length;
  for (const name of call.shortTextsFrom(first)) {
    yield /^[!-~]+$/.test(name) ? commands.byName(name) : undefined;
    call.checkResultSize(call.reply.out.length - replyStart);
  }
}

/** The filter of COMMAND LIST; null if the syntax is wrong. */
function listFilter(call: CommandCall): ((spec: CommandSpec) => boolean) | null {
  if (call.argc === 2) return () => true;
  if (call.argc !== 5 || !call.is(2, 'filterby')) return null;
  if (call.is(3, 'module')) return (spec) => moduleOf(spec)?.toLowerCase() === call.shortText(4).toLowerCase();
  if (call.is(3, 'aclcat')) {
    const bit = categoryBit(call.shortText(4));
    return (spec) => (spec.categories & bit) !== 0;
  }
  if (!call.is(3, 'pattern')) return null;
  const { buffer, start, end } = call.arg(4);
  return (spec) => {
    const name = ascii(replyName(spec));
    return globMatch(buffer, start, end, name, 0, name.length, true);
  };
}

/**
 * Analyzes the command that is an argument of COMMAND GETKEYS and stores its keys in `keys`; null after the error
 * reply.
 */
function analyzeCommand(call: CommandCall): { spec: CommandSpec; args: CommandArguments } | null {
  const { buffer, starts, ends, argc } = call.args;
  const args: CommandArguments = {
    buffer,
    starts: new Int32Array(starts).subarray(COMMAND_AT, argc),
    ends: new Int32Array(ends).subarray(COMMAND_AT, argc),
    argc: argc - COMMAND_AT,
  };
  const spec = resolve(commands, args);
  const error = spec === null ? BAD_COMMAND : findKeysOrError(spec, args);
  if (spec !== null && error === null) return { spec, args };
  return call.failWith(null, error ?? BAD_COMMAND);
}

/** Finds the keys of `args` and stores them in `keys`; returns the error if there is one, else null. */
function findKeysOrError(spec: CommandSpec, args: CommandArguments): string | null {
  if (spec.subcommands !== null && args.argc > 1) return BAD_COMMAND;
  if ((spec.firstKey === 0 && !spec.movableKeys) || spec.family === 'pubsub') return NO_KEY_ARGUMENTS;
  if (args.argc < spec.argcMin || args.argc > spec.argcMax) return BAD_ARGUMENT_COUNT;
  const count = findKeys(spec, args, keys);
  return count > 0 || (spec.flags & FLAG_NO_MANDATORY_KEYS) !== 0 ? null : INVALID_ARGUMENTS;
}
