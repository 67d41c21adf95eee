/**
 * SLOTCACHE: commands that the control plane and the proxies send to data nodes. Redis does not have them.
 *
 * They belong to the server family; server.ts adds them to it.
 */
import type { Declaration } from '../declaration';

export const SLOTCACHE_COMMANDS = {
  'SLOTCACHE EPOCH': {
    usage: 'group epoch',
    flags: 'admin noscript stale fast',
    reply: 'OK',
    does: 'Reports the epoch of a group by which the client routes; the connection is closed if that is too old.',
    since: '7.2.0',
    notInRedis: true,
    cost: 'O(1)',
  },
  'SLOTCACHE EXPORT': {
    usage: 'attempt',
    flags: 'admin noscript no_multi loading stale',
    reply: 'bulk',
    does: 'Reports how far this node has sent the slots of a move.',
    since: '7.2.0',
    notInRedis: true,
    cost: 'O(1)',
  },
  'SLOTCACHE HELP': {
    usage: '',
    flags: 'loading stale',
    reply: 'status[]',
    does: 'Explains the subcommands of SLOTCACHE.',
    since: '7.2.0',
    notInRedis: true,
    cost: 'O(1)',
  },
  'SLOTCACHE HOLD': {
    usage: 'epoch milliseconds',
    flags: 'admin noscript no_multi',
    reply: 'any[]',
    does: 'Pauses all writes for some time, and returns the id and the offset of the replication stream.',
    since: '7.2.0',
    notInRedis: true,
    cost: 'O(1)',
  },
  'SLOTCACHE IMPORT': {
    usage: 'attempt',
    flags: 'admin noscript no_multi',
    reply: 'status',
    does: 'Turns the connection into the one over which the slots of a move arrive.',
    since: '7.2.0',
    notInRedis: true,
    cost: 'O(1)',
  },
  'SLOTCACHE KEYCOUNTS': {
    usage: '',
    flags: 'admin noscript no_multi',
    reply: 'integer[]',
    does: 'Returns the number of keys in each slot, in all databases together.',
    since: '7.2.0',
    notInRedis: true,
    cost: 'O(N) where N is the number of slots',
  },
  'SLOTCACHE LEFTOVERS': {
    usage: 'group version',
    flags: 'admin noscript no_multi loading stale',
    reply: 'bulk',
    does: 'Reports which slots that have left a group have no keys there any more.',
    since: '7.2.0',
    notInRedis: true,
    cost: 'O(1)',
  },
  'SLOTCACHE RELEASE': {
    usage: '',
    flags: 'admin noscript',
    reply: 'OK',
    does: 'Ends the pause of writes that SLOTCACHE HOLD began.',
    since: '7.2.0',
    notInRedis: true,
    cost: 'O(1)',
  },
  'SLOTCACHE SEAL': {
    usage: 'attempt hold [stream offset]',
    flags: 'admin noscript no_multi loading stale',
    reply: 'bulk',
    does: 'Closes the slots of a move, and reports whether the target has all their data.',
    since: '7.2.0',
    notInRedis: true,
    cost: 'O(1)',
  },
  'SLOTCACHE SLOTS': {
    usage: 'slots',
    flags: 'admin noscript no_multi',
    reply: 'integer[]',
    does: 'Estimates the bytes and the recent commands of each of these slots.',
    since: '7.2.0',
    notInRedis: true,
    cost: 'O(N) where N is the number of slots',
  },
} as const satisfies Readonly<Record<string, Declaration>>;
