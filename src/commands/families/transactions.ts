/**
 * Transaction commands: MULTI, EXEC, DISCARD, WATCH and UNWATCH.
 *
 * Commands that may not be queued have the flag `no_multi`. None of the five commands here reaches the journal
 * itself; the commands that EXEC runs do.
 */
import { family } from '../declaration';

export const transactions = family('transactions', {
  DISCARD: {
    usage: '',
    flags: 'noscript loading stale fast allow_busy',
    reply: 'OK',
    does: 'Discards the commands queued since MULTI, and unwatches all keys.',
    since: '2.0.0',
    cost: 'O(N), N = queued commands',
  },
  EXEC: {
    usage: '',
    flags: 'noscript loading stale skip_slowlog runs_script',
    reply: 'any[] | null',
    does: 'Runs the commands queued since MULTI as a unit; if a watched key has changed, runs none and returns null.',
    since: '1.2.0',
    cost: 'O(N), N = queued commands, plus their own cost',
  },
  MULTI: {
    usage: '',
    flags: 'noscript loading stale fast allow_busy',
    reply: 'OK',
    does: 'Begins a transaction: queues the following commands until EXEC runs them together.',
    since: '1.2.0',
    cost: 'O(1)',
  },
  UNWATCH: {
    usage: '',
    flags: 'noscript loading stale fast allow_busy',
    reply: 'OK',
    does: 'Unwatches all keys.',
    since: '2.2.0',
    cost: 'O(N), N = watched keys',
    proxy: 'joins transactions',
  },
  WATCH: {
    usage: 'key...',
    flags: 'noscript loading stale fast allow_busy',
    keys: 'ro',
    reply: 'OK',
    does: 'Watches keys: the next EXEC runs only if none of them has changed.',
    since: '2.2.0',
    cost: 'O(N), N = keys',
  },
});
