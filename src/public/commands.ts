export {
  appendAsLine,
  argumentString,
  endLine,
  replyBulk,
  replyBulks,
  replyError,
  replyLine,
  trimLineEnds,
} from '../commands/byte-strings';
export { bitmap } from '../values/bitmap/commands';
export { CommandCall, type CallAccess, type CallNode, type CallSession, type CommonHandler } from '../commands/call';
export { cluster, commonClusterHandlers } from '../commands/families/cluster';
export { commands, families } from '../commands/catalogue';
export { clientLine, type ClientDescription } from '../commands/client-line';
export { commonClientHandlers } from '../commands/common-client';
export { commonConnectionHandlers, commonServerHandlers } from '../commands/common-connection';
export { connection } from '../commands/families/connection';
export {
  family,
  type ArgumentType,
  type Container,
  type Declaration,
  type Effect,
  type Family,
  type FamilyName,
  type Fanout,
  type Handlers,
  type Merge,
} from '../commands/declaration';
export {
  BAD_CLIENT_NAME,
  DB_OUT_OF_RANGE,
  INVALID_ARGUMENTS,
  NO_AUTH,
  NOT_AN_INTEGER,
  OUT_OF_INT32,
  SYNTAX_ERROR,
  unknownCommand,
  unknownSubcommand,
  unknownSubcommandOrArity,
  WRONG_PASS,
  wrongArity,
} from '../commands/errors';
export {
  CATEGORY_ADMIN,
  CATEGORY_BITMAP,
  CATEGORY_BLOCKING,
  CATEGORY_CONNECTION,
  CATEGORY_DANGEROUS,
  CATEGORY_FAST,
  CATEGORY_GEO,
  CATEGORY_HASH,
  CATEGORY_HYPERLOGLOG,
  CATEGORY_KEYSPACE,
  CATEGORY_LIST,
  CATEGORY_PUBSUB,
  CATEGORY_READ,
  CATEGORY_SCRIPTING,
  CATEGORY_SET,
  CATEGORY_SLOW,
  CATEGORY_SORTEDSET,
  CATEGORY_STREAM,
  CATEGORY_STRING,
  CATEGORY_TRANSACTION,
  CATEGORY_WRITE,
  categoryBit,
  categoryNames,
  FLAG_ADMIN,
  FLAG_ALLOW_BUSY,
  FLAG_ASKING,
  FLAG_BLOCKING,
  FLAG_DENYOOM,
  FLAG_FAST,
  FLAG_LOADING,
  FLAG_MAY_REPLICATE,
  FLAG_MOVABLEKEYS,
  FLAG_NO_ASYNC_LOADING,
  FLAG_NO_AUTH,
  FLAG_NO_MANDATORY_KEYS,
  FLAG_NO_MULTI,
  FLAG_NOSCRIPT,
  FLAG_PROTECTED,
  FLAG_PUBSUB,
  FLAG_READONLY,
  FLAG_RUNS_SCRIPT,
  FLAG_SKIP_MONITOR,
  FLAG_SKIP_SLOWLOG,
  FLAG_STALE,
  FLAG_WRITE,
  flagNames,
} from '../commands/flags';
export { generic } from '../commands/families/generic';
export { geo } from '../values/geo/commands';
export { arityOf, parseUsage, widthMax, widthMin, type Argument } from '../commands/grammar';
export {
  areValidCredentials,
  HELLO_NEEDS_AUTH,
  isPrintable,
  parseAuth,
  parseHello,
  writeHello,
  type Credentials,
  type ServerIdentity,
  type Hello,
} from '../commands/hello';
export { containerHelp } from '../commands/help';
export { hash } from '../values/hash/commands';
export { hyperloglog } from '../values/hyperloglog/commands';
export { introspectionHandlers } from '../commands/introspection';
export { list } from '../values/list/commands';
export {
  KEYS_INVALID,
  keyFlagsOf,
  KeyPositions,
  type CommandArguments,
  type KeyLayout,
  type KeySpec,
} from '../commands/keys';
export { commandsMarkdown } from '../commands/markdown';
export { NAME_UNKNOWN, NameIndex } from '../commands/names';
export {
  commandDocs,
  commandInfo,
  keyFlags,
  replyName,
  tipsOf,
  type ReplyPair,
  type ReplyTree,
} from '../commands/replies';
export { writeReplyTree } from '../commands/replies';
export { pubsub } from '../commands/families/pubsub';
export { scripting } from '../commands/families/scripting';
export { server } from '../commands/families/server';
export { set } from '../values/set/commands';
export { sortedSet } from '../values/sorted-set/commands';
export { stream } from '../values/stream/commands';
export { string } from '../values/string/commands';
export { ARGC_UNLIMITED, CommandSpec, CommandTable, compile, findKeys, resolve } from '../commands/table';
export { transactions } from '../commands/families/transactions';
export { timeoutMsOf, timeoutMsOfSeconds } from '../commands/timeouts';
export { needsAllSlots } from '../commands/all-slots';
