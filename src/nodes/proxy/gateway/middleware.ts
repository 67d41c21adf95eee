/**
 * What the middleware of a gateway sees. chain.ts calls it, and gateway-client.ts decides when.
 */
import { CacheError } from '../../../base';
import type { CommandArgument, Reply } from '../../../resp';

/**
 * How `keyPrefix` works with the gateway. In a change, this field has the tenant. On the middleware itself, it has the
 * function that finds the tenant of a command. The symbol is shared, because the file of a daemon may load another copy of this code.
 */
export const TENANT = Symbol.for('slotcache.tenant');
/** The field of a client that finds another client of the same gateway by its id. */
export const CLIENT_BY_ID = Symbol.for('slotcache.clientById');
/** The field of a client that gives the section of INFO for its tenant. */
export const TENANT_INFO = Symbol.for('slotcache.tenantInfo');
export type LinkedClient = Command['client'] & {
  [CLIENT_BY_ID](id: number): Command['client'] | undefined;
  [TENANT_INFO]?(): string;
};

/** A command of a client that has logged in. */
export interface Command {
  /** The name is in capitals, and includes the subcommand: `GET`, `XGROUP CREATE`. */
  readonly name: string;
  /** The words after the name. A password is `(redacted)`, as in MONITOR; `next` and `send` put it back. */
  readonly args: readonly Buffer[];
  /** Those of the words that are keys. */
  readonly keys: readonly Buffer[];
  /** Whether it may change data. A script may, unless it is called as read-only. */
  readonly isWrite: boolean;
  /** Whether it comes after MULTI, so that its reply waits for EXEC. */
  readonly inTransaction: boolean;
  readonly user: string;
  /** What `keyPrefix` has put in front of the keys, if it comes earlier in the array. */
  readonly prefix?: string;
  readonly database: number;
  readonly protocol: 2 | 3;
  /** The same object for all commands of a connection. */
  readonly client: {
    readonly id: number;
    readonly address: string;
    /**
     * From now on, `change` gets what the client receives besides replies: messages, confirmations of subscriptions and
     * invalidations. It returns the values to send, or null to send nothing. A function is added only once.
     */
    onPush(change: (values: readonly Reply[]) => readonly Reply[] | null): void;
  };
}

/** A command as `next` takes it. What is left out stays as it is. */
export interface CommandChange {
  readonly name?: string;
  readonly args?: readonly CommandArgument[];
  /** A new name for each key. */
  readonly keys?: readonly CommandArgument[];
  /** ACL rules, such as `~app:*`, that each call of this script must satisfy in addition to those of the user. */
  readonly scriptRules?: readonly string[];
}

/**
 * Handles one command, and returns its reply. Undefined stands for the reply that `next` has given.
 *
 * `next` passes the command on, once: as it is, changed, or as a list of other words. `send` runs a further command. Both go
 * through the later middleware, give values as Buffers, and reject with a ReplyError if the reply is an error.
 */
export type Middleware = (
  command: Command,
  next: (command?: CommandChange | readonly CommandArgument[]) => Promise<Reply>,
  send: ((...words: CommandArgument[]) => Promise<Reply>) & {
    /** The same without the ACL rules of the client, and also after `middleware-timeout`. */
    readonly asGateway: (...words: CommandArgument[]) => Promise<Reply>;
    /** @internal */
    readonly exchange?: { readonly hasTimedOut: boolean; delay?(waitMs: number): Promise<void> };
  },
) => Reply | void | Promise<Reply | void>;

/** @throws CacheError BAD_SETTING */
export function middlewareOf(given: unknown, what: string): readonly Middleware[] {
  if (Array.isArray(given) && given.every((each) => typeof each === 'function')) return [...(given as Middleware[])];
  throw new CacheError('BAD_SETTING', `${what} must be an array of functions (command, next) => reply`);
}
