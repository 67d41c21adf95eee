/**
 * FUNCTION LOAD, DELETE, FLUSH and RESTORE from a master or an append-only file. The server that first ran them has
 * checked their conditions. Clients are refused, because this node cannot check whether a library compiles, and one
 * that does not would keep a Redis from loading our snapshots.
 */
import { containerHelp, type Handlers, type scripting } from '../../commands';
import { librariesOfPayload } from '../../storage';
import type { Call, Handler } from '../call';
import { BAD_PAYLOAD } from '../error-replies';
import { libraryName, withLibrary, withoutLibrary, type Libraries } from '../function-libraries';

const NOT_SUPPORTED = 'ERR functions are not supported yet; libraries from a master or a file are kept, but do not run';
const NO_NAME = 'ERR Library name was not given';

export const scriptingHandlers: Handlers<typeof scripting, Handler> = {
  'FUNCTION DELETE': changeInReplay((call, libraries) => withoutLibrary(libraries, call.text(2))),

  'FUNCTION FLUSH': changeInReplay(() => []),

  'FUNCTION HELP': containerHelp,

  'FUNCTION LOAD': changeInReplay((call, libraries) => {
    const code = call.arg(call.argc - 1).copy();
    return libraryName(code) === null ? NO_NAME : withLibrary(libraries, code);
  }),

  'FUNCTION RESTORE': changeInReplay((call, libraries) => {
    const kept = call.argc > 3 && call.is(3, 'flush') ? [] : libraries;
    return librariesOfPayload(call.arg(2))?.reduce(withLibrary, kept) ?? BAD_PAYLOAD;
  }),
};

/** `change` returns the new libraries, or an error. A replay needs no other reply. */
function changeInReplay(change: (call: Call, libraries: Libraries) => Libraries | string): Handler {
  return (call) => {
    const { persistence } = call.node;
    const result = call.isReplay ? change(call, persistence.functions) : NOT_SUPPORTED;
    if (typeof result === 'string') return call.reply.error(result);
    persistence.functions = result;
    call.changed();
  };
}
