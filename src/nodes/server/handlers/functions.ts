/**
 * The subcommands of FUNCTION. Those that change libraries propagate themselves. From a file or a master they change
 * only the stored code, and are not checked again; see ../scripts/library-codes.ts.
 */
import { ascii, globMatch, type Bytes } from '../../../base';
import {
  containerHelp,
  replyBulk,
  replyError,
  unknownSubcommandOrArity,
  type Handlers,
  type scripting,
} from '../../../commands';
import type { ReplyWriter } from '../../../resp';
import { payloadOfLibraries, readLibraries } from '../../../storage';
import { BAD_PAYLOAD } from '../error-replies';
import type { NodeCall, NodeHandler } from '../node-call';
import { libraryName, withLibrary, withoutLibrary } from '../scripts/library-codes';
import type { Library } from '../scripts/library-loader';
import { SOURCE_BYTES_MAX } from '../scripts/script';
import { busyReplyOf } from '../scripts/suspension';

const ENGINE = 'LUA';
const POLICIES = ['append', 'replace', 'flush'] as const;
const PAYLOAD_ERRORS = {
  footer: BAD_PAYLOAD,
  type: 'ERR given type is not a function',
  code: 'ERR Failed loading library payload',
};

export const functionHandlers = {
  'FUNCTION DELETE'(call) {
    const { persistence, scripting } = call.node;
    if (call.isReplay) persistence.functions = withoutLibrary(persistence.functions, boundedText(call, 2));
    else if (!scripting.functions.delete(boundedText(call, 2))) return call.reply.error('ERR Library not found');
    call.changed();
    call.reply.ok();
  },

  'FUNCTION DUMP'({ node, reply }) {
    const payload = payloadOfLibraries(node.persistence.functions, node.settings.values['rdbcompression']);
    reply.bulkAt(payload, 0, payload.length);
  },

  'FUNCTION FLUSH'(call) {
    if (call.argc > 3) return call.reply.error(unknownSubcommandOrArity(call.args, 'FUNCTION'));
    if (!hasFlushMode(call)) return call.reply.error('ERR FUNCTION FLUSH only supports SYNC|ASYNC option');
    call.node.scripting.functions.flush();
    call.changed();
    call.reply.ok();
  },

  'FUNCTION HELP': containerHelp,

  'FUNCTION LIST'(call) {
    let withCode = false;
    let pattern: Bytes | null = null;
    for (let i = 2; i < call.argc; i++) {
      if (!withCode && call.is(i, 'withcode')) withCode = true;
      else if (pattern !== null || !call.is(i, 'libraryname'))
        return replyError(call.reply, `ERR Unknown argument ${boundedText(call, i)}`);
      else if (++i < call.argc) pattern = call.arg(i);
      else return call.reply.error('ERR library name argument was not given');
    }
    const libraries = call.node.scripting.functions.libraries.filter(
      ({ name }) =>
        pattern === null || globMatch(pattern.buffer, pattern.start, pattern.end, ascii(name), 0, name.length, true),
    );
    call.reply.array(libraries.length);
    for (const library of libraries) replyLibrary(call.reply, library, withCode);
  },

  'FUNCTION LOAD'(call) {
    const { persistence, scripting } = call.node;
    for (let i = 2; i < call.argc - 1; i++) {
      if (!call.is(i, 'replace')) return replyError(call.reply, `ERR Unknown option given: ${boundedText(call, i)}`);
    }
    const code = call.arg(call.argc - 1).copy();
    if (call.isReplay) {
      if (libraryName(code) === null) return call.reply.error('ERR Library name was not given');
      persistence.functions = withLibrary(persistence.functions, code);
    } else {
      const library = scripting.functions.load(code, call.argc > 3);
      if (typeof library === 'string') return replyError(call.reply, library);
      call.reply.text(library.name);
    }
    call.changed();
  },

  'FUNCTION RESTORE'(call) {
    const { persistence, scripting } = call.node;
    if (call.argc > 4) return call.reply.error(unknownSubcommandOrArity(call.args, 'FUNCTION'));
    const policy = call.argc === 3 ? 'append' : POLICIES.find((word) => call.is(3, word));
    if (policy === undefined) {
      return call.reply.error('ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.');
    }
    const codes = readLibraries(call.arg(2));
    if (typeof codes === 'string') return call.reply.error(call.isReplay ? BAD_PAYLOAD : PAYLOAD_ERRORS[codes]);
    if (call.isReplay) {
      persistence.functions = codes.reduce(withLibrary, policy === 'flush' ? [] : persistence.functions);
    } else {
      const error = scripting.functions.restore(codes, policy);
      if (error !== null) return replyError(call.reply, error);
    }
    call.changed();
    call.reply.ok();
  },

  'FUNCTION STATS'(call) {
    const { reply } = call;
    const { functions, runner } = call.node.scripting;
    if (runner.script?.environment.kind === 'SCRIPT') return reply.error(busyReplyOf(runner.script));
    reply.map(2);
    reply.text('running_script');
    replyRunningFunction(call);
    reply.text('engines');
    reply.map(1);
    reply.text(ENGINE);
    reply.map(2);
    reply.text('libraries_count');
    reply.integer(functions.libraries.length);
    reply.text('functions_count');
    reply.integer(functions.functionCount);
  },
} satisfies Partial<Handlers<typeof scripting, NodeHandler>>;

/** Both modes do the same: the garbage collector frees the memory. */
export function hasFlushMode(call: NodeCall): boolean {
  return call.argc === 2 || (call.argc === 3 && (call.is(2, 'sync') || call.is(2, 'async')));
}

/** An argument can be longer than a string of V8, but a name cannot. */
function boundedText(call: NodeCall, i: number): string {
  const word = call.arg(i);
  return word.set(word.buffer, word.start, Math.min(word.end, word.start + SOURCE_BYTES_MAX)).toLatin1();
}

function replyLibrary(reply: ReplyWriter, { name, code, functions }: Library, withCode: boolean): void {
  reply.map(withCode ? 4 : 3);
  for (const word of ['library_name', name, 'engine', ENGINE, 'functions']) replyBulk(reply, word);
  reply.array(functions.size);
  for (const script of functions.values()) {
    const flags = script.flags ?? [];
    reply.map(3);
    for (const word of ['name', script.name, 'description']) replyBulk(reply, word);
    if (script.description === null) reply.null();
    else replyBulk(reply, script.description);
    reply.text('flags');
    reply.set(flags.length);
    for (const flag of flags) reply.simple(flag);
  }
  if (!withCode) return;
  reply.text('library_code');
  reply.bulkAt(code, 0, code.length);
}

function replyRunningFunction({ node, reply }: NodeCall): void {
  const { script, suspendedCall: args } = node.scripting.runner;
  if (script === null || args === null) return reply.null();
  reply.map(3);
  for (const word of ['name', script.name, 'command']) replyBulk(reply, word);
  reply.array(args.argc);
  for (let i = 0; i < args.argc; i++) reply.bulkAt(args.buffer, args.starts[i], args.ends[i]);
  reply.text('duration_ms');
  reply.integer(Math.floor(node.suspension.durationMs));
}
