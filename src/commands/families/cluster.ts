/**
 * Commands by which clients of a Redis Cluster prepare a connection. Without `cluster-clients`, data nodes answer
 * them as a Redis without cluster support does: some tools (valkey-cli --bigkeys) send them first,
 * and go on only after exactly this error.
 */
import type { CommonHandler } from '../call';
import { family } from '../declaration';
import { unknownCommand } from '../errors';
import { PROXY_COMMANDS, PROXY_CONTAINERS } from './proxy';

export const cluster = family(
  'cluster',
  {
    ASKING: {
      usage: '',
      flags: 'fast',
      reply: 'OK',
      does: 'Tells a node of a Redis Cluster that the next command follows an ASK redirection. It has no effect here.',
      since: '3.0.0',
      cost: 'O(1)',
    },
    READONLY: {
      usage: '',
      flags: 'loading stale fast',
      reply: 'OK',
      does: 'Lets a proxy read from the nearest replica; with `cluster-clients`, lets a replica answer reads.',
      since: '3.0.0',
      cost: 'O(1)',
    },
    READWRITE: {
      usage: '',
      flags: 'loading stale fast',
      reply: 'OK',
      does: 'Ends READONLY, so that masters answer reads.',
      since: '3.0.0',
      cost: 'O(1)',
    },
    ...PROXY_COMMANDS,
  },
  PROXY_CONTAINERS,
);

const refuse: CommonHandler = ({ reply }) => reply.error('ERR This instance has cluster support disabled');
const unknown: CommonHandler = ({ args, reply }) => reply.error(unknownCommand(args));

export const commonClusterHandlers = {
  ...Object.fromEntries(
    Object.keys(PROXY_COMMANDS).map((name) => [name, name.startsWith('CLUSTER') ? refuse : unknown]),
  ),
  ASKING: refuse,
  READONLY: refuse,
  READWRITE: refuse,
};
