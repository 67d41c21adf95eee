/**
 * MODULE, which belongs to the server family. It lists the types that are built in (../modules.ts), and loads nothing.
 */
import type { CommonHandler } from '../call';
import type { Declaration } from '../declaration';

function refused(usage: string, since: string): Declaration {
  return {
    usage,
    flags: 'admin noscript no_async_loading',
    reply: 'nothing',
    does: 'Returns an error: JSON and Bloom filters are built in, and there are no other modules.',
    since,
    cost: 'O(1)',
  };
}

export const MODULE_COMMANDS = {
  'MODULE HELP': {
    usage: '',
    flags: 'loading stale',
    reply: 'status[]',
    does: 'Explains the subcommands of MODULE.',
    since: '5.0.0',
    cost: 'O(1)',
  },
  'MODULE LIST': {
    usage: '',
    flags: 'admin noscript',
    reply: 'map[]',
    does: 'Lists JSON and Bloom filters under the names that their modules have in Redis.',
    since: '4.0.0',
    cost: 'O(1)',
    tips: 'nondeterministic_output_order',
    proxy: 'any group',
  },
  'MODULE LOAD': refused('path [argument...]', '4.0.0'),
  'MODULE LOADEX': refused('path [CONFIG name value]... [ARGS argument...]', '7.0.0'),
  'MODULE UNLOAD': refused('name', '4.0.0'),
} satisfies Readonly<Record<string, Declaration>>;

// A Redis with its default settings begins with the same words.
const refuse: CommonHandler = ({ reply }) =>
  reply.error(
    'ERR MODULE command not allowed. slotcache cannot load or unload modules; JSON and Bloom filters are built in.',
  );

export const moduleRefusals = { 'MODULE LOAD': refuse, 'MODULE LOADEX': refuse, 'MODULE UNLOAD': refuse };
