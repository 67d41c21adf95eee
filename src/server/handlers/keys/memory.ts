/**
 * MEMORY USAGE, which `redis-cli --memkeys` needs. It belongs to the server family; server.ts adds it to its handlers.
 */
import type { Handler } from '../../../call';
import { containerHelp, type Handlers, type server } from '../../../commands';
import { memoryUsage } from '../../../storage';

const SAMPLES_DEFAULT = 5;

export const memoryHandlers: Pick<Handlers<typeof server, Handler>, 'MEMORY HELP' | 'MEMORY USAGE'> = {
  'MEMORY HELP': containerHelp,

  'MEMORY USAGE'(call) {
    let samples = SAMPLES_DEFAULT;
    for (let i = 3; i < call.argc; i += 2) {
      if (!call.is(i, 'samples') || i + 1 === call.argc) return call.syntaxError();
      samples = call.clampedInteger(i + 1);
      if (Number.isNaN(samples)) return;
      if (samples < 0) return call.syntaxError();
    }
    const record = call.peek(2);
    if (record === 0) return call.reply.null();
    call.reply.integer(memoryUsage(call, call.database, record, samples === 0 ? Infinity : samples));
  },
};
