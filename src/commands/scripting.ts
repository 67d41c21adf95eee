/**
 * The commands that change libraries of functions. A data node cannot run functions yet. It keeps the libraries that
 * come from Redis, and passes them on to its files and replicas.
 */
import { family } from './declaration';

const ALL_SHARDS = 'request_policy:all_shards response_policy:all_succeeded';

export const scripting = family(
  'scripting',
  {
    'FUNCTION DELETE': {
      usage: 'library-name',
      flags: 'write noscript',
      reply: 'OK',
      does: 'Deletes a library; accepted only from a master or an append-only file.',
      since: '7.0.0',
      cost: 'O(1)',
      tips: ALL_SHARDS,
    },
    'FUNCTION FLUSH': {
      usage: '[ASYNC | SYNC]',
      flags: 'write noscript',
      reply: 'OK',
      does: 'Deletes all libraries; accepted only from a master or an append-only file.',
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
    'FUNCTION LOAD': {
      usage: '[REPLACE] function-code',
      flags: 'write denyoom noscript',
      reply: 'bulk',
      does: 'Stores a library; accepted only from a master or an append-only file.',
      since: '7.0.0',
      cost: 'O(N) in the length of the code',
      tips: ALL_SHARDS,
    },
    'FUNCTION RESTORE': {
      usage: 'serialized-value [FLUSH | APPEND | REPLACE]',
      flags: 'write denyoom noscript',
      reply: 'OK',
      does: 'Stores the libraries of a payload; accepted only from a master or an append-only file.',
      since: '7.0.0',
      cost: 'O(N) in the length of the payload',
      tips: ALL_SHARDS,
    },
  },
  { FUNCTION: { does: 'Commands about libraries of functions.', since: '7.0.0' } },
);
