export { AwakeClock } from './awake-clock';
export { byteAt, decodeUtf8, encodeUtf8, flatCopy, HEAP_STRING_MAX, stringOfBytes, writeString } from './byte-strings';
export { countBits, countBitsBetween, findBitBetween, readBits, writeBits } from './bits';
export { BufferPool, buffers, lastingBuffers, requireScratch, ZEROED_BYTES_MIN } from './buffers';
export { ascii, asBuffer, Bytes, copyBytes, EMPTY_BUFFER, readInt32, sameBytes, widen, wordsOf } from './bytes';
export { BACKSLASH, CR, DOLLAR, HASH, isDigit, LF, MINUS, PLUS, POINT, QUOTE, SPACE, STAR, ZERO } from './characters';
export { Cgroup, memoryLimitBytes, numberAfter, systemFile } from './system/cgroup';
export { daemonSettings } from './settings/daemon-settings';
export { discardBy, discardCollected, discardGradually, type DropPages, discardPart, moveBytes } from './discard';
export { parseDouble, POWERS_OF_TEN, readDouble, storeAsDoubles } from './doubles';
export { diskSpaceOf } from './system/disk-space';
export {
  AddressesExhausted,
  assert,
  CacheError,
  LimitReached,
  MemoryLimitReached,
  NO_STORE_OF_KEYV_6,
  isDiskFull,
  systemReason,
  type CacheErrorCode,
} from './errors';
export { fileFailed, readWhole, type Files, type ReadableFile, type WritableFile } from './files';
export {
  cutToInt64,
  INT64_MAX,
  INT64_MIN,
  INT64_TEXT_MAX,
  integerLength,
  isInt64,
  parseInt64,
  parseInteger,
  parseIntegerAt,
  writeInteger,
} from './integers';
export { addLongDoubles, formatLongDouble, isFiniteLongDouble, parseLongDouble } from './long-double';
export { addDecimals, DECIMAL_SUM_BYTES_MAX, isShortDecimal, NO_SUM } from './long-double-sum';
export { isFailpointOn } from './failpoints';
export { Output, SharedBytes, type ByteSink } from './output';
export { openFilesMax, ProcessGauge, residentBytes } from './system/process-gauge';
export { quote, splitArguments, UNBALANCED, unquoteArguments } from './quoting';
export { Random } from './random';
export { copyShort, sameShort } from './short-ranges';
export {
  realClock,
  realFiles,
  realTimers,
  realWorld,
  silentLog,
  warnAuthor,
  type Clock,
  type Log,
  type LogLevel,
  type Timers,
  type World,
} from './world';
export { decodeText, UNKNOWN_CHARACTER } from './text-encoding';
export { tryLock } from './system/lock-file';
export { REDIS_VERSION, VERSION } from './version';
export { escapeGlob, globMatch, isGlob } from './glob';
export { assignmentLine, parseCommandLine, type CommandLine } from './settings/command-line';
export {
  changeFailed,
  Settings,
  type SettingsInput,
  type SettingsTable,
  type SettingsValues,
} from './settings/settings';
export { REMOVED_SETTING, outputLimits, percentiles, savePoints, someOf } from './settings/composites';
export { loadSettings, type Directives } from './settings/file';
export {
  formatMemory,
  INT32_MAX,
  integer,
  LONG_MAX,
  memory,
  octal,
  oneOf,
  parseMemory,
  Refusal,
  single,
  text,
  UINT32_MAX,
  UNSIGNED_LONG_MAX,
  words,
  yesNo,
  type Scope,
  type Setting,
  type Traits,
} from './settings/kinds';
export { commaList, inRedisUnits, listItems, shownWord, withoutCredentials } from './settings/typed';
export { readSecretFile, secret, withSecretFiles } from './settings/secrets';
export { cutMessage, linesOf } from './settings/limits';
export { readSettingsBytes, settingsFromDisk } from './settings/reader';
export { rewriteSettingsFile, writeSettingsBytes } from './settings/rewrite';
export { ASYNC_DISPOSE, closing, disposable } from './disposable';
export { backOffMs, jitterMs } from './back-off';
export { appendTo, groupBy, sum } from './lists';
export { collect, removeFileLater, replaceFile, replaceFileLater, type Pieces, type Saved } from './replace-file';
export { DAY_MS, ENDLESS_MINUTES, GIB, HOUR_MS, KIB, MIB, MINUTE_MS, periodMs, periodRule, SECOND_MS } from './units';
export { fakedWallMs, TestClock } from './system/test-clock';
export { testBeds, type TestBedLink } from './system/test-beds';
export { alignedTimers } from './system/aligned-timers';
export { LocalHealth } from './system/local-health';
export { completion, everyUnlessCalm, ignore, nextTurn, pause, sleep, within } from './wait';
export { COLLECT_FACTOR, HEAP, noHeapRoomFor } from './heap';
export { NameMap, NameSet } from './name-map';
export { allOfCluster, isTuning, ofCluster, ofNode, ofSetup, ofSupervisor, whyNotShared } from './settings/scopes';
export type { ScopedTable } from './settings/scopes';
export {
  BLOOM_CAPACITY_MAX,
  BLOOM_EXPANSION_MAX,
  DEFAULT_LIMITS,
  ERROR_RATE_MAX,
  ERROR_RATE_RANGE,
  EVICTION_POLICIES,
  IDMP_DURATION_SECONDS,
  IDMP_MAXSIZE,
  isErrorRate,
  type EvictionPolicy,
  type PackingLimits,
} from './settings/data-limits';
export { similarName } from './settings/advice';
export { formatExponential, formatFixed, formatGeneral } from './float-format';
export {
  AUTO_BYTES_MAX,
  BUFFERS_SHARE_MAX,
  daemonBytesOfContainer,
  daemonBytesOfMachine,
  DATA_FACTOR,
  dataBytesIn,
  divideAmongDaemons,
  limitFor,
  marginBytesOf,
  nodeBytesFor,
  PROXY_WORKER_BYTES,
  THREAD_BYTES,
  tightBytesOf,
  WALK_BYTES_MAX,
} from './system/memory-budget';
export { MemoryAccount, type AccountOwner } from './system/memory-account';
export { checkOptions, demand, isPlainObject } from './settings/options';
export { FLAG, jsonOrNull, objectOf, readJson, TRUE_OR_MISSING, type Parsed } from './json';
export { openAddon } from './system/addon';
export { packagePath } from './system/package-path';
export { divideDisk, earlySetsOf, type DiskShares } from './system/disk-rule';
export { SPARED_MS, surplusOf, type SetAsideData } from './system/surplus';
