/**
 * The subcommands of CLIENT that make other clients wait, or end their wait.
 */
import { unknownSubcommandOrArity, type CommandCall } from '../../commands';
import { UNBLOCKED } from './errors';

const TIMEOUT_NOT_AN_INTEGER = 'ERR timeout is not an integer or out of range';
const TIMEOUT_NEGATIVE = 'ERR timeout is negative';
const BAD_UNBLOCK_REASON = 'ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR';
const BAD_PAUSE_MODE = 'ERR CLIENT PAUSE mode must be WRITE or ALL';

interface WaitHost {
  readonly sessions: ReadonlyMap<number, { unblock(error: string | null): boolean }>;
  pause(mode: 'writes' | 'all', durationMs: number): void;
  unpause(): void;
}

export const waitHandlers = {
  'CLIENT PAUSE'(call) {
    if (call.argc > 4) return call.reply.error(unknownSubcommandOrArity(call.args, 'CLIENT'));
    const isAll = call.argc === 3 || call.is(3, 'all');
    if (!isAll && !call.is(3, 'write')) return call.reply.error(BAD_PAUSE_MODE);
    const durationMs = call.int64(2, TIMEOUT_NOT_AN_INTEGER);
    if (durationMs === null) return;
    if (durationMs < 0n) return call.reply.error(TIMEOUT_NEGATIVE);
    call.node.pause(isAll ? 'all' : 'writes', Number(durationMs));
    call.reply.ok();
  },

  'CLIENT UNBLOCK'(call) {
    if (call.argc > 4) return call.reply.error(unknownSubcommandOrArity(call.args, 'CLIENT'));
    const isError = call.argc === 4 && call.is(3, 'error');
    if (call.argc === 4 && !isError && !call.is(3, 'timeout')) return call.reply.error(BAD_UNBLOCK_REASON);
    const id = call.int64(2);
    if (id === null) return;
    const session = call.node.sessions.get(Number(id));
    call.reply.integer(session?.unblock(isError ? UNBLOCKED : null) === true ? 1 : 0);
  },

  'CLIENT UNPAUSE'(call) {
    call.node.unpause();
    call.reply.ok();
  },
} satisfies Record<string, (call: { readonly node: WaitHost } & CommandCall) => void>;
