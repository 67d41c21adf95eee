/** testing/ioredis: takes the place of ioredis in a test. Its clients talk to real servers in the same process. */
export { Cluster, print, Redis, Redis as default, serverOf } from '../../testing/ioredis/exports';
export {
  AbstractConnector,
  Command,
  CommandTimeoutDuringMaintenanceError,
  MaxRetriesPerRequestError,
  Pipeline,
  ReplyError,
  ScanStream,
  SentinelConnector,
  SentinelIterator,
  SocketTimeoutDuringMaintenanceError,
  WatchError,
} from '../../testing/ioredis/original';
export type { ClusterOptions, RedisOptions } from '../../testing/ioredis/types';
export type { Callback, ChainableCommander, ClusterNode, RedisKey, RedisValue } from 'ioredis';
