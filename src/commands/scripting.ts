/**
 * Scripts and functions in Lua. What a script writes is propagated by the commands that it calls.
 */
import { family } from './declaration';

const ALL_SHARDS = 'request_policy:all_shards response_policy:all_succeeded';
const ONE_SHARD = 'request_policy:all_shards response_policy:one_succeeded';
const ALL_NODES = 'request_policy:all_nodes response_policy:all_succeeded';

const RUNS = 'noscript stale skip_monitor no_mandatory_keys runs_script';
const MAY_WRITE = {
  flags: `${RUNS} may_replicate`,
  keys: 'rw access update',
  reply: 'any',
  cost: 'O(N) in the steps of the script',
};
const READS = { ...MAY_WRITE, flags: `${RUNS} readonly`, keys: 'ro access' };

export const scripting = family(
  'scripting',
  {
    EVAL: {
      ...MAY_WRITE,
      usage: 'script numkeys [key...] [arg...]',
      does: 'Runs a Lua script atomically.',
      since: '2.6.0',
    },
    EVAL_RO: {
      ...READS,
      usage: 'script numkeys [key...] [arg...]',
      does: 'Runs a Lua script atomically, and refuses its writes.',
      since: '7.0.0',
    },
    EVALSHA: {
      ...MAY_WRITE,
      usage: 'sha1 numkeys [key...] [arg...]',
      does: 'Runs a cached script by its SHA-1.',
      since: '2.6.0',
    },
    EVALSHA_RO: {
      ...READS,
      usage: 'sha1 numkeys [key...] [arg...]',
      does: 'Runs a cached script by its SHA-1, and refuses its writes.',
      since: '7.0.0',
    },
    FCALL: {
      ...MAY_WRITE,
      usage: 'function numkeys [key...] [arg...]',
      does: 'Calls a function of a library.',
      since: '7.0.0',
    },
    FCALL_RO: {
      ...READS,
      usage: 'function numkeys [key...] [arg...]',
      does: 'Calls a function of a library, and refuses its writes.',
      since: '7.0.0',
    },
    'FUNCTION DELETE': {
      usage: 'library-name',
      flags: 'write noscript',
      reply: 'OK',
      does: 'Deletes a library with its functions.',
      since: '7.0.0',
      cost: 'O(1)',
      tips: ALL_SHARDS,
    },
    'FUNCTION DUMP': {
      usage: '',
      flags: 'noscript',
      reply: 'bulk',
      does: 'Returns all libraries as a payload for FUNCTION RESTORE.',
      since: '7.0.0',
      cost: 'O(N) in the length of the code',
    },
    'FUNCTION FLUSH': {
      usage: '[ASYNC | SYNC]',
      flags: 'write noscript',
      reply: 'OK',
      does: 'Deletes all libraries.',
      since: '7.0.0',
      cost: 'O(N) in the libraries',
      tips: ALL_SHARDS,
    },
    'FUNCTION HELP': {
      usage: '',
      flags: 'loading stale',
      reply: 'status[]',
      does: 'Explains the subcommands of FUNCTION.',
      since: '7.0.0',
      cost: 'O(1)',
    },
    'FUNCTION KILL': {
      usage: '',
      flags: 'noscript allow_busy',
      reply: 'OK',
      does: 'Ends the running function, unless it has written.',
      since: '7.0.0',
      cost: 'O(1)',
      tips: ONE_SHARD,
    },
    'FUNCTION LIST': {
      usage: '[LIBRARYNAME library-name-pattern] [WITHCODE]',
      flags: 'noscript',
      reply: 'map[]',
      does: 'Describes libraries and their functions.',
      since: '7.0.0',
      cost: 'O(N) in the functions',
      tips: 'nondeterministic_output_order',
    },
    'FUNCTION LOAD': {
      usage: '[REPLACE] function-code',
      flags: 'write denyoom noscript',
      reply: 'bulk',
      does: 'Compiles and stores a library, and returns its name.',
      since: '7.0.0',
      cost: 'O(N) in the length of the code',
      tips: ALL_SHARDS,
    },
    'FUNCTION RESTORE': {
      usage: 'serialized-value [FLUSH | APPEND | REPLACE]',
      flags: 'write denyoom noscript',
      reply: 'OK',
      does: 'Loads the libraries of a payload of FUNCTION DUMP.',
      since: '7.0.0',
      cost: 'O(N) in the length of the payload',
      tips: ALL_SHARDS,
    },
    'FUNCTION STATS': {
      usage: '',
      flags: 'noscript allow_busy',
      reply: 'map',
      does: 'Shows the running function, and counts libraries and functions.',
      since: '7.0.0',
      cost: 'O(1)',
      tips: 'nondeterministic_output request_policy:all_shards response_policy:special',
    },
    'SCRIPT DEBUG': {
      usage: '<YES | SYNC | NO>',
      flags: 'noscript',
      reply: 'OK',
      does: 'Accepts only NO, because there is no debugger.',
      since: '3.2.0',
      cost: 'O(1)',
    },
    'SCRIPT EXISTS': {
      usage: 'sha1...',
      flags: 'noscript',
      reply: 'integer[]',
      does: 'Tells for each SHA-1 whether its script is cached.',
      since: '2.6.0',
      cost: 'O(N) in the arguments',
      tips: 'request_policy:all_shards response_policy:agg_logical_and',
    },
    'SCRIPT FLUSH': {
      usage: '[ASYNC | SYNC]',
      flags: 'noscript',
      reply: 'OK',
      does: 'Empties the cache of scripts.',
      since: '2.6.0',
      cost: 'O(N) in the scripts',
      history: { '6.2.0': 'ASYNC and SYNC.' },
      tips: ALL_NODES,
    },
    'SCRIPT HELP': {
      usage: '',
      flags: 'loading stale',
      reply: 'status[]',
      does: 'Explains the subcommands of SCRIPT.',
      since: '5.0.0',
      cost: 'O(1)',
    },
    'SCRIPT KILL': {
      usage: '',
      flags: 'noscript allow_busy',
      reply: 'OK',
      does: 'Ends the running script, unless it has written.',
      since: '2.6.0',
      cost: 'O(1)',
      tips: ONE_SHARD,
    },
    'SCRIPT LOAD': {
      usage: 'script',
      flags: 'noscript stale',
      reply: 'bulk',
      does: 'Compiles and caches a script, and returns its SHA-1.',
      since: '2.6.0',
      cost: 'O(N) in the length of the script',
      tips: ALL_NODES,
    },
  },
  {
    FUNCTION: { does: 'Commands about libraries of functions.', since: '7.0.0' },
    SCRIPT: { does: 'Commands about the cache of scripts and the running script.', since: '2.6.0' },
  },
);
