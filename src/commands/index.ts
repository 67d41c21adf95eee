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
export { CommandCall, type CallAccess, type CallNode, type CallSession } from './call';
export { commonClusterHandlers } from './families/cluster';
export { commands } from './catalogue';
export { firstClientIdOf, hostIn } from './client-filter';
export { clientLine } from './client-line';
export { closeClient, commonClientHandlers } from './common-client';
export { commonConnectionHandlers, commonServerHandlers } from './common-connection';
export { connection } from './families/connection';
export { type Handlers, type Merge } from './declaration';
export {
  DB_OUT_OF_RANGE,
  INVALID_ARGUMENTS,
  errorReplyFor,
  LimitReached,
  NO_AUTH,
  NOT_AN_INTEGER,
  READ_ONLY,
  SYNTAX_ERROR,
  unknownCommand,
  unknownCommandInScript,
  unknownSubcommand,
  unknownSubcommandOrArity,
  WRONG_PASS,
  wrongArity,
} from './errors';
export {
  CATEGORY_ADMIN,
  CATEGORY_READ,
  CATEGORY_WRITE,
  CATEGORY_BLOCKING,
  CATEGORY_CONNECTION,
  CATEGORY_PUBSUB,
  CATEGORY_SCRIPTING,
  CATEGORY_TRANSACTION,
  categoryBit,
  categoryNames,
  FLAG_ADMIN,
  FLAG_ALLOW_BUSY,
  FLAG_BLOCKING,
  FLAG_DENYOOM,
  FLAG_FAST,
  FLAG_LOADING,
  FLAG_MAY_REPLICATE,
  FLAG_NO_ASYNC_LOADING,
  FLAG_NO_AUTH,
  FLAG_NO_MULTI,
  FLAG_NOSCRIPT,
  FLAG_PROTECTED,
  FLAG_READONLY,
  FLAG_RUNS_SCRIPT,
  FLAG_SKIP_MONITOR,
  FLAG_SKIP_SLOWLOG,
  FLAG_STALE,
  FLAG_WRITE,
} from './flags';
export { generic } from './families/generic';
export {
  areValidCredentials,
  HELLO_NEEDS_AUTH,
  isPrintable,
  parseAuth,
  parseHello,
  writeHello,
  type Credentials,
} from './hello';
export { containerHelp } from './help';
export { introspectionHandlers } from './introspection';
export { KEYS_INVALID, keyFlagsOf, KeyPositions, type CommandArguments } from './keys';
export { absentFamilyOf, MODULE_FIELDS, MODULES, writeModules } from './modules';
export { replyName } from './replies';
export { replyValue, type ReplyValue } from './reply-value';
export { pubsub } from './families/pubsub';
export { scripting } from './families/scripting';
export { server } from './families/server';
export { CommandSpec, CommandTable, findKeys, resolve } from './table';
export { transactions } from './families/transactions';
export { timeoutMsOf, timeoutMsOfSeconds } from './timeouts';
export { needsAllSlots } from './all-slots';
export { nameAndKeyIn, shownCommand } from './words';
