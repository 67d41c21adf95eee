/**
 * Commands that show what a server does. They belong to the family `server`.
 */
import type { Declaration } from './declaration';

export const TRACING_COMMANDS = {
  MONITOR: {
    usage: '',
    flags: 'admin noscript loading stale',
    reply: 'OK',
    does: 'Sends a line for each command that the server runs from now on.',
    since: '1.0.0',
    cost: 'O(1)',
  },
  'SLOWLOG GET': {
    usage: '[count]',
    flags: 'admin loading stale',
    reply: 'any[]',
    does: 'Returns the newest slow commands: 10 by default, all for -1.',
    since: '2.2.12',
    cost: 'O(N) in the entries',
    tips: 'request_policy:all_nodes nondeterministic_output',
  },
  'SLOWLOG HELP': {
    usage: '',
    flags: 'loading stale',
    reply: 'status[]',
    does: 'Explains the subcommands of SLOWLOG.',
    since: '6.2.0',
    cost: 'O(1)',
  },
  'SLOWLOG LEN': {
    usage: '',
    flags: 'admin loading stale',
    reply: 'integer',
    does: 'Counts the entries of the slow log.',
    since: '2.2.12',
    cost: 'O(1)',
    tips: 'request_policy:all_nodes response_policy:agg_sum nondeterministic_output',
  },
  'SLOWLOG RESET': {
    usage: '',
    flags: 'admin loading stale',
    reply: 'OK',
    does: 'Empties the slow log.',
    since: '2.2.12',
    cost: 'O(N) in the entries',
    tips: 'request_policy:all_nodes response_policy:all_succeeded',
  },
} satisfies Record<string, Declaration>;
