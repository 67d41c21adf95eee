/**
 * Error replies about the state of a client's connection, in the words of Redis.
 */
export const NOT_IN_TRANSACTION = 'ERR Command not allowed inside a transaction';
export const NESTED_MULTI = 'ERR MULTI calls can not be nested';
export const WATCH_INSIDE_MULTI = 'ERR WATCH inside MULTI is not allowed';
export const EXEC_WITHOUT_MULTI = 'ERR EXEC without MULTI';
export const DISCARD_WITHOUT_MULTI = 'ERR DISCARD without MULTI';
export const EXEC_ABORTED = 'EXECABORT Transaction discarded because of previous errors.';

/** Returns the reply to an EXEC that was refused because of `error`. */
export function execAborted(error: string): string {
  return `EXECABORT Transaction discarded because of: ${error.replace(/^ERR /, '')}`;
}

export const UNBLOCKED = 'UNBLOCKED client unblocked via CLIENT UNBLOCK';

export function notForSubscribers(command: string): string {
  return `ERR Can't execute '${command}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`;
}

export const DEBUG_NOT_ALLOWED =
  'ERR DEBUG command not allowed. If the enable-debug-command option is set to "local", you can run it from a local ' +
  'connection, otherwise you need to set this option in the configuration file, and then restart the server.';
