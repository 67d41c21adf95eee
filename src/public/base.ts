import { isFailpointOn as isOn, type Failpoint } from '../base/failpoints';

export {
  byteAt,
  decodeUtf8,
  encodeUtf8,
  flatCopy,
  HEAP_STRING_MAX,
  stringOfBytes,
  writeString,
} from '../base/byte-strings';
export { countBits, countBitsBetween, findBitBetween, readBits, writeBits } from '../base/bits';
export { BufferPool, buffers, lastingBuffers } from '../base/buffers';
export { ascii, asBuffer, Bytes, copyBytes, EMPTY_BUFFER, readInt32, sameBytes, widen, wordsOf } from '../base/bytes';
export { daemonSettings } from '../base/settings/daemon-settings';
export { discardBy, type DropPages } from '../base/discard';
export { parseDouble, POWERS_OF_TEN, readDouble } from '../base/doubles';
export { assert, CacheError, systemReason, type CacheErrorCode } from '../base/errors';
export { fileFailed, readWhole, type Files, type ReadableFile, type WritableFile } from '../base/files';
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
} from '../base/integers';
export {
  addLongDoubles,
  formatLongDouble,
  isFiniteLongDouble,
  parseLongDouble,
  type LongDouble,
} from '../base/long-double';
export { addDecimals, DECIMAL_SUM_BYTES_MAX, isShortDecimal, NO_SUM } from '../base/long-double-sum';
export { Output, type ByteSink } from '../base/output';
export { openFilesMax, ProcessGauge } from '../base/system/process-gauge';
export { quote, splitArguments, UNBALANCED, unquoteArguments } from '../base/quoting';
export { Random } from '../base/random';
export { copyShort, sameShort } from '../base/short-ranges';
export { RealFiles } from '../base/real-files';
export {
  realClock,
  realFiles,
  realTimers,
  realWorld,
  silentLog,
  type Clock,
  type Log,
  type LogLevel,
  type Timers,
  type World,
} from '../base/world';
export { decodeText } from '../base/text-encoding';
export { VERSION } from '../base/version';
export { globMatch, isGlob } from '../base/glob';
export { assignmentLine, parseCommandLine, type CommandLine } from '../base/settings/command-line';
export {
  BAD_DIRECTIVE,
  changeFailed,
  Settings,
  type SettingsInput,
  type SettingSource,
  type SettingsTable,
  type SettingsValues,
} from '../base/settings/settings';
export {
  outputLimits,
  percentiles,
  savePoints,
  someOf,
  type OutputLimit,
  type OutputLimits,
  type SavePoint,
} from '../base/settings/composites';
export {
  loadSettings,
  loadSettingsText,
  type Directives,
  type LoadOptions,
  type SettingsReader,
} from '../base/settings/file';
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
  type Bounds,
  type Setting,
  type SettingLine,
  type Traits,
} from '../base/settings/kinds';
export { readSettingsBytes, settingsFromDisk } from '../base/settings/reader';
export { rewriteSettingsFile, rewriteSettingsText, writeSettingsBytes } from '../base/settings/rewrite';
export { disposable } from '../base/disposable';

/** Whether this deliberate bug is switched on. Always false outside tests. */
export function isFailpointOn(name: string): boolean {
  return isOn(name as Failpoint);
}
