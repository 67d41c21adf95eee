/**
 * Replication commands: those between replicas and masters, and those that show or change roles.
 *
 * They belong to the server family; server.ts adds them to it. PSYNC, SYNC and REPLCONF are used by replicas, not
 * by people. Redis parses their arguments by hand, and its COMMAND DOCS says no more about them than ours.
 */
import type { Declaration } from '../declaration';

export const REPLICATION_COMMANDS = {
  FAILOVER: {
    usage: '[TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]',
    flags: 'admin noscript stale',
    reply: 'OK',
    does: 'Promotes a replica to master as soon as it has caught up, and makes this server its replica.',
    since: '6.2.0',
    cost: 'O(1)',
    types: { port: 'integer' },
    proxy: { refused: "use 'slotcache groups switch'" },
  },
  PSYNC: {
    usage: 'replicationid offset',
    flags: 'admin noscript no_async_loading no_multi',
    reply: 'status',
    does: 'Starts replication over this connection, if possible from the offset that the replica has reached.',
    since: '2.8.0',
    cost: 'O(1)',
    arity: -3,
    types: { offset: 'integer' },
  },
  REPLCONF: {
    usage: '',
    flags: 'admin noscript loading stale allow_busy',
    reply: 'OK | nothing',
    does: 'Tells the master about its replica: address, capabilities, offset.',
    since: '3.0.0',
    cost: 'O(1)',
    arity: -1,
  },
  REPLICAOF: {
    usage: '<host port | NO ONE>',
    flags: 'admin noscript stale no_async_loading',
    reply: 'OK',
    does: 'Makes the server a replica of another, or with `NO ONE` a master.',
    since: '5.0.0',
    cost: 'O(1)',
    types: { port: 'integer' },
    proxy: { refused: "use 'slotcache groups add'" },
  },
  ROLE: {
    usage: '',
    flags: 'noscript loading stale fast',
    reply: 'any[]',
    does: 'Returns whether the server is a master or a replica, and the replication offsets.',
    since: '2.8.12',
    cost: 'O(N), N = replicas',
    categories: 'admin dangerous',
  },
  SLAVEOF: {
    usage: '<host port | NO ONE>',
    flags: 'admin noscript stale no_async_loading',
    reply: 'OK',
    does: 'Makes the server a replica of another, or with `NO ONE` a master.',
    since: '1.0.0',
    cost: 'O(1)',
    types: { port: 'integer' },
    deprecated: { since: '5.0.0', instead: '`REPLICAOF`' },
    proxy: { refused: "use 'slotcache groups add'" },
  },
  SYNC: {
    usage: '',
    flags: 'admin noscript no_async_loading no_multi',
    reply: 'any',
    does: 'Starts replication over this connection with a full copy of the data.',
    since: '1.0.0',
    cost: 'O(1)',
  },
} as const satisfies Readonly<Record<string, Declaration>>;
