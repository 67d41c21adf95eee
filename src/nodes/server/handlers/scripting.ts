/**
 * EVAL, FCALL and SCRIPT. The work is done in ../scripts/, and the other subcommands of FUNCTION are in functions.ts.
 */
import { containerHelp, NOT_AN_INTEGER, replyBulk, replyError, type Handlers, type scripting } from '../../../commands';
import { MASTER_DOWN } from '../error-replies';
import type { NodeCall, NodeHandler } from '../node-call';
import { FIRST_KEY } from '../scripts/runner';
import type { Script } from '../scripts/script';
import { SHA_LENGTH } from '../scripts/script-cache';
import { busyReplyOf } from '../scripts/suspension';
import { functionHandlers, hasFlushMode } from './functions';

const NO_SCRIPT = 'NOSCRIPT No matching script. Please use EVAL.';
const UNKILLABLE =
  'UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script ' +
  'termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.';
const STALE =
  "MASTERDOWN Link with MASTER is down, replica-serve-stale-data is set to 'no' and 'allow-stale' flag is not set on the script.";
const NO_MEMORY = "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'";

export const scriptingHandlers: Handlers<typeof scripting, NodeHandler> = {
  ...functionHandlers,
  EVAL: (call) => evaluate(call, false),
  EVAL_RO: (call) => evaluate(call, true),
  EVALSHA: (call) => evaluateCached(call, false),
  EVALSHA_RO: (call) => evaluateCached(call, true),
  FCALL: (call) => callFunction(call, false),
  FCALL_RO: (call) => callFunction(call, true),
  'FUNCTION KILL': (call) => kill(call, 'FUNCTION'),

  'SCRIPT DEBUG'(call) {
    if (call.is(2, 'no')) return call.reply.ok();
    if (!call.is(2, 'yes') && !call.is(2, 'sync')) return call.reply.error('ERR Use SCRIPT DEBUG YES/SYNC/NO');
    call.reply.error('ERR SCRIPT DEBUG is not supported: this server has no Lua debugger. Use redis.log()');
  },

  'SCRIPT EXISTS'({ argc, args, node, reply }) {
    reply.array(argc - 2);
    for (let i = 2; i < argc; i++) reply.integer(node.scripting.cache.find(args, i) === null ? 0 : 1);
  },

  'SCRIPT FLUSH'(call) {
    if (!hasFlushMode(call)) return call.reply.error('ERR SCRIPT FLUSH only support SYNC|ASYNC option');
    call.node.scripting.cache.flush();
    call.reply.ok();
  },

  'SCRIPT HELP': containerHelp,
  'SCRIPT KILL': (call) => kill(call, 'SCRIPT'),

  'SCRIPT LOAD'({ args, isReplay, node, reply, session }) {
    const script = node.scripting.cache.load(args, 2, true, session.scriptLimit?.owner);
    if (typeof script !== 'string') reply.text(script.name);
    // Redis 5 and 6 propagate SCRIPT LOAD even if they send only the effects of the script.
    else if (!isReplay) replyError(reply, script);
  },

  'SCRIPT SHOW'({ args, node, reply }) {
    const { cache } = node.scripting;
    const script = cache.find(args, 2);
    if (script === null) reply.error('NOSCRIPT No matching script.');
    else replyBulk(reply, cache.sourceOf(script));
  },
};

function evaluate(call: NodeCall, isReadOnly: boolean): void {
  const keyCount = keyCountOf(call, NOT_AN_INTEGER);
  if (Number.isNaN(keyCount)) return;
  // An old master relies on its replicas to keep every script.
  const script = call.node.scripting.cache.load(call.args, 1, call.isReplay, call.session.scriptLimit?.owner);
  if (typeof script === 'string') replyError(call.reply, script);
  else run(call, script, keyCount, isReadOnly);
}

function evaluateCached(call: NodeCall, isReadOnly: boolean): void {
  const script = call.node.scripting.cache.find(call.args, 1);
  if (script === null && call.arg(1).length !== SHA_LENGTH) return call.reply.error(NO_SCRIPT);
  const keyCount = keyCountOf(call, NOT_AN_INTEGER);
  if (Number.isNaN(keyCount)) return;
  if (script === null) call.reply.error(NO_SCRIPT);
  else run(call, script, keyCount, isReadOnly);
}

function callFunction(call: NodeCall, isReadOnly: boolean): void {
  const script = call.node.scripting.functionOf(call.args);
  if (script === null) return call.reply.error('ERR Function not found');
  const keyCount = keyCountOf(call, 'ERR Bad number of keys provided');
  if (!Number.isNaN(keyCount)) run(call, script, keyCount, isReadOnly);
}

/** NaN after the error reply. */
function keyCountOf(call: NodeCall, notAnInteger: string): number {
  const count = call.clampedInteger(2, notAnInteger);
  if (count < 0) call.reply.error("ERR Number of keys can't be negative");
  else if (count > call.argc - FIRST_KEY) call.reply.error("ERR Number of keys can't be greater than number of args");
  else return count;
  return NaN;
}

function run(call: NodeCall, script: Script, keyCount: number, isReadOnly: boolean): void {
  const refusal = call.isReplay ? null : reasonAgainst(call, script, isReadOnly);
  if (refusal === null) call.node.scripting.runner.run(call, script, keyCount, isReadOnly);
  else call.reply.error(refusal);
}

/** Dispatch has checked the declared flags, unless the script was loaded after this command was queued. */
function reasonAgainst({ node, session }: NodeCall, script: Script, isReadOnly: boolean): string | null {
  const { states } = node;
  if (script.flags === null) return states.isStale ? MASTER_DOWN : null;
  if (node.clusterClients !== null && session.isApplication && script.flags.includes('no-cluster'))
    return "ERR Can not run script on cluster, 'no-cluster' flag is set.";
  if (states.isStale && !script.flags.includes('allow-stale')) return STALE;
  if (script.isReadOnly) return null;
  if (states.isReadOnly) return 'READONLY Can not run script with write flag on readonly replica';
  if (isReadOnly) return 'ERR Can not execute a script with write flag using *_ro command.';
  return (
    states.reasonAgainstWrites ?? (node.scripting.runner.bridge.isOutOfMemory && !script.allowsOom ? NO_MEMORY : null)
  );
}

function kill({ node, reply }: NodeCall, kind: 'SCRIPT' | 'FUNCTION'): void {
  const { runner } = node.scripting;
  if (runner.script === null) return reply.error('NOTBUSY No scripts in execution right now.');
  if (runner.bridge.hasWritten) return reply.error(UNKILLABLE);
  if (runner.script.environment.kind !== kind) return reply.error(busyReplyOf(runner.script));
  runner.kill();
  reply.ok();
}
