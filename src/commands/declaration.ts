/**
 * Declarations: everything about a command is declared once here; the rest of this module is derived from it.
 *
 * `usage` is the most important field. The arity, the argument tree of COMMAND DOCS and the positions of the keys
 * follow from it (see grammar.ts and keys.ts). A family is a named set of declarations. The names of its commands
 * are part of its type, so a declared command that is missing from `Handlers<typeof family, Handler>` does not
 * compile.
 *
 * A subcommand is an entry whose name has a blank ('CLIENT ID'). The word before the blank is a container and is
 * declared among the family's containers. If that word also does something without a subcommand (COMMAND), it is
 * declared as an ordinary command instead. Facts (arity, flags, since) are those of Redis 7.2; the descriptions are
 * our own.
 */
import type { CommandArguments, KeyPositions } from './keys';

export type FamilyName =
  | 'string'
  | 'hash'
  | 'list'
  | 'set'
  | 'sorted-set'
  | 'stream'
  | 'geo'
  | 'hyperloglog'
  | 'bitmap'
  | 'module' // The commands of all types that Redis has as modules.
  | 'generic'
  | 'cluster'
  | 'connection'
  | 'pubsub'
  | 'scripting'
  | 'server'
  | 'transactions';

/** What a write propagates to the journal: its own bytes, another command that its handler writes, or nothing. */
export type Effect = 'verbatim' | 'rewritten' | 'never';

/** How a gateway splits a command over groups: one part per key (with the arguments of that key), or one per group. */
export type Fanout = 'by key' | 'all groups';

/**
 * How a gateway merges the replies of a split command: in the order of the keys, as a sum, OK if all are OK, or as
 * one concatenated array.
 */
export type Merge = 'in order' | 'sum' | 'all ok' | 'concatenate';

/** How the proxy treats a command, where its keys, flags and categories do not say enough. */
export type ProxyRule =
  | 'any group' // It has no key, and all servers answer it alike.
  | 'owner' // It goes to the master that has its keys, although its category would have it refused.
  | 'master only' // It reads a cursor or the use of a key, so it is neither sent to a replica nor repeated.
  | 'key patterns' // It builds keys from BY and GET patterns, which must stay in the slot of its key.
  | 'blocks by option' // It blocks only with the option BLOCK.
  | 'joins transactions' // It has no key, but may follow MULTI, because it has the same effect at any server.
  | { readonly refused: string }; // The client gets an error with this reason.

export type ArgumentType = 'string' | 'integer' | 'double' | 'key' | 'pattern' | 'unix-time';

export interface Declaration {
  /** The arguments after the name; see grammar.ts. */
  readonly usage: string;
  /** Redis' command flags, separated by blanks. */
  readonly flags: string;
  /**
   * What the command does to its keys, in the words of Redis' key specs: ro | rw | ow | rm, then access, update,
   * insert, delete, variable. One set for all keys, or one per key argument, separated by semicolons.
   */
  readonly keys?: string;
  /** If `keys` says `variable`: what a call with these arguments does to its keys, in the same words. */
  readonly keysOf?: (args: CommandArguments) => string;
  /**
   * The reply: alternatives separated by `|`. A word in capitals is that simple string, and `status` is any simple
   * string. Others: bulk, verbatim, integer, double, boolean, null, map, set (of bulks), any; `x[]` is an array; `nothing`
   * means no reply.
   */
  readonly reply: string;
  /** What the command does, in one sentence. */
  readonly does: string;
  /** The first Redis version that has the command. */
  readonly since: string;
  /**
   * Redis does not have this command. A replica may be a Redis, so a write of this kind is never propagated as it came: its
   * handler must propagate commands that Redis has (`call.propagate`), or nothing (`call.propagateNothing`). The
   * family 'module' is the exception, because a replica that lacks such a type is disconnected.
   */
  readonly notInRedis?: true;
  /** Time complexity; exactly "O(1)" if no input makes the command slower. */
  readonly cost: string;
  /**
   * The command is short unless it has many arguments or its handler calls `call.timeAlone()`. Short commands are timed
   * together, and do not appear in the slow log.
   */
  readonly isTimedByHandler?: true;
  /** What later versions added, by version. */
  readonly history?: Readonly<Record<string, string>>;
  /** For commands that still work but are no longer recommended. */
  readonly deprecated?: { readonly since: string; readonly instead: string };
  /** Default: verbatim for writes (rewritten if the command is not in Redis), never for the rest. */
  readonly effect?: Effect;
  readonly fanout?: Fanout;
  readonly merge?: Merge;
  readonly proxy?: ProxyRule;
  /** Tips of COMMAND INFO that do not follow from fanout and merge. */
  readonly tips?: string;
  /** Overrides the family's ACL category. Categories that follow from the flags are added in any case. */
  readonly categories?: string;
  /** Overrides the arity that follows from the usage. */
  readonly arity?: number;
  /** Types of words in the usage that the grammar does not know, or to which it gives another type. */
  readonly types?: Readonly<Record<string, ArgumentType>>;
  /**
   * For commands whose keys no key spec can find: writes the keys' positions to `into` and returns their number, or
   * -1 for invalid arguments. The specs derived from the usage still say what is done to the keys. Specs of keys
   * after a token report an unknown position.
   */
  readonly keysBy?: (args: CommandArguments, into: KeyPositions) => number;
  /**
   * With `keysBy`: specs of keys after a token report a position all the same, because Redis does, although it can
   * be wrong.
   */
  readonly tellsKeyPlaces?: true;
}

/** A command word that needs a subcommand. */
export interface Container {
  readonly does: string;
  readonly since: string;
  readonly flags?: string;
  /** COMMAND does not show its subcommands. In Redis one function parses them by hand (DEBUG). */
  readonly hidesSubcommands?: true;
}

export interface Family<Name extends string = string> {
  readonly name: FamilyName;
  readonly commands: Readonly<Record<Name, Declaration>>;
  readonly containers: Readonly<Record<string, Container>>;
}

/** A function for each command of a family: `Handlers<typeof string, Handler>`. */
export type Handlers<F extends Family, Handler> =
  F extends Family<infer Name> ? { readonly [command in Name]: Handler } : never;

/** Declares a family; `containers` has an entry for each word that needs a subcommand. */
export function family<Name extends string>(
  name: FamilyName,
  commands: Readonly<Record<Name, Declaration>>,
  containers: Readonly<Record<string, Container>> = {},
): Family<Name> {
  return { name, commands, containers };
}
