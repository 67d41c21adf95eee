export { Bytes } from '../base/bytes';
export { CacheError, type CacheErrorCode } from '../base/errors';
export type { Files, ReadableFile, WritableFile } from '../base/files';
export { Output, type ByteSink } from '../base/output';
export type { Random } from '../base/random';
export {
  realClock,
  realFiles,
  realTimers,
  realWorld,
  type Clock,
  type Log,
  type LogLevel,
  type Timers,
  type World,
} from '../base/world';
export { VERSION } from '../base/version';
export type { Settings, SettingsInput } from '../base/settings/settings';
