export {
  appendAsLine,
  argumentString,
  endLine,
  replyBulk,
  replyBulks,
  replyError,
  replyLine,
  trimLineEnds,
} from './byte-strings';
export { CommandCall, type CallAccess, type CallNode, type CallSession, type CommonHandler } from './call';
export { cluster, commonClusterHandlers } from './families/cluster';
export { commands, families } from './catalogue';
export { clientLine, type ClientDescription } from './client-line';
export { commonClientHandlers } from './common-client';
export { commonConnectionHandlers, commonServerHandlers } from './common-connection';
export { connection } from './families/connection';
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
} from './declaration';
export { areRight, type Greeter } from './deprecated';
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
} from './errors';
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
} from './flags';
export { generic } from './families/generic';
export { arityOf, parseUsage, widthMax, widthMin, type Argument } from './grammar';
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
} from './hello';
export { containerHelp } from './help';
export { introspectionHandlers } from './introspection';
export { KEYS_INVALID, keyFlagsOf, KeyPositions, type CommandArguments, type KeyLayout, type KeySpec } from './keys';
export { commandsMarkdown } from './markdown';
export { NAME_UNKNOWN, NameIndex } from './names';
export { commandDocs, commandInfo, keyFlags, replyName, tipsOf, type ReplyPair, type ReplyTree } from './replies';
export { writeReplyTree } from './replies';
export { pubsub } from './families/pubsub';
export { scripting } from './families/scripting';
export { server } from './families/server';
export { ARGC_UNLIMITED, CommandSpec, CommandTable, compile, findKeys, resolve } from './table';
export { transactions } from './families/transactions';
export { timeoutMsOf, timeoutMsOfSeconds } from './timeouts';
export { needsAllSlots } from './all-slots';
