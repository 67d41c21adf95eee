import { family } from '../../../src/commands/declaration';

export const ledger = family('module', {
  'LEDGER.ADD': {
    usage: 'key amount',
    flags: 'write denyoom',
    keys: 'rw insert',
    reply: 'integer',
    does: 'Appends an amount to a ledger, and returns the number of its amounts.',
    since: '8.0.0',
    notInRedis: true,
    cost: 'O(N)',
  },
});
