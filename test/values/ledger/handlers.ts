import type { Handler } from '../../../src/parts/call';
import type { Handlers } from '../../../src/commands';
import type { TypeEvent } from '../../../src/values';
import { ledgerType } from '.';
import type { ledger } from './commands';

export const ledgerHandlers: Handlers<typeof ledger, Handler> = {
  'LEDGER.ADD'(call) {
    const amount = call.natural(2, 'ERR the amount must be a natural number');
    if (Number.isNaN(amount)) return;
    const value = call.writable(call.cursorOf(ledgerType), 1);
    if (value === null) return;
    value.add(amount);
    // The cast is needed only because the compiler does not see the list that the test has extended.
    call.changed(1, 'ledger.add' as TypeEvent);
    call.reply.integer(value.length);
  },
};
