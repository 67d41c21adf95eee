/**
 * The workloads of the basket. A row is here because applications send it, whether cache-server wins it or not.
 *
 * Each row has the same weight in the mean. No row lets its data grow without a limit or uses them up, so that a
 * faster server does not work on other data. SET and GET of 32 bytes are in the bench `server`.
 */
import { type DATASETS, series, value } from './datasets';

export interface Workload {
  readonly name: string;
  readonly data: keyof typeof DATASETS;
  /**
   * One operation. `#` is a random number. Commands that are separated by `; ` are sent together, with the same
   * number. It is null for a job of BullMQ.
   */
  readonly line: string | null;
  /** How many operations a client sends at a time. */
  readonly pipeline: number;
  /** The source of a script. `line` has the arguments of EVALSHA after the hash. */
  readonly script?: string;
  /** The workload runs on servers of its own, which are full and evict by these policies. */
  readonly policies?: { readonly ours: string; readonly peers: string };
  /** Whether it reads missing keys on purpose. In any other workload a miss is a mistake of the bench. */
  readonly misses?: true;
}

const FIXED_WINDOW = `
  local count = redis.call('INCR', KEYS[1])
  if count == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end
  return count`;

const SLIDING_WINDOW = `
  local time = redis.call('TIME')
  local now = time[1] * 1000 + math.floor(time[2] / 1000)
  redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - ARGV[1])
  if redis.call('ZCARD', KEYS[1]) >= tonumber(ARGV[2]) then return 0 end
  redis.call('ZADD', KEYS[1], now, now .. ':' .. ARGV[3])
  redis.call('PEXPIRE', KEYS[1], 600000)
  return 1`;

const TOKEN_BUCKET = `
  local time = redis.call('TIME')
  local now = time[1] + time[2] / 1e6
  local state = redis.call('HMGET', KEYS[1], 'tokens', 'at')
  local size = tonumber(ARGV[1])
  local tokens = math.min(size, (tonumber(state[1]) or size) + (now - (tonumber(state[2]) or now)) * ARGV[2])
  local taken = tokens >= 1 and 1 or 0
  redis.call('HSET', KEYS[1], 'tokens', tokens - taken, 'at', now)
  redis.call('EXPIRE', KEYS[1], 600)
  return taken`;

const EXTEND_LOCK = `
  if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
  return redis.call('PEXPIRE', KEYS[1], ARGV[2])`;

function row(
  name: string,
  data: Workload['data'],
  pipeline: number,
  line: string | null,
  more?: Partial<Workload>,
): Workload {
  return { name, data, pipeline, line, ...more };
}

function evicting(ours: string, peers = ours): Workload {
  return row(`SET that evicts, ${ours}`, 'full', 16, `SET new:# ${value(100)}`, { policies: { ours, peers } });
}

export const WORKLOADS: readonly Workload[] = [
  row('GET of a missing key', 'tokens', 16, 'GET absent:#', { misses: true }),
  row('SET EX of 300 B', 'sessions', 16, `SET session:# ${value(300)} EX 3600`),
  row('GETEX of 300 B', 'sessions', 1, 'GETEX session:# EX 3600'),
  row('GET of 500 B, a million keys', 'objects', 16, 'GET object:#'),
  row('SET of 500 B, a million keys', 'objects', 16, `SET object:# ${value(500)}`),
  row('GET of 1 KB', 'documents', 16, 'GET document:#'),
  row('SET of 1 KB', 'documents', 16, `SET document:# ${value(1000)}`),
  row('GET of 16 KB', 'fragments', 4, 'GET fragment:#'),
  row('SET of 16 KB', 'fragments', 4, `SET fragment:# ${value(16_384)}`),
  row('GET of 100 KB', 'pages', 1, 'GET page:#'),
  row('SET of 100 KB', 'pages', 1, `SET page:# ${value(100_000)}`),
  row('MGET of 10 × 30 B', 'tokens', 16, `MGET ${series(10, () => 'token:#')}`),
  row('MGET of 50 × 100 B', 'rows', 1, `MGET ${series(50, () => 'row:#')}`),
  row('MSET of 10 × 30 B', 'tokens', 16, `MSET ${series(10, () => `token:# ${value(30)}`)}`),
  row('INCRBYFLOAT', 'counters', 16, 'INCRBYFLOAT amount:# 0.1'),
  row('SET NX PX, DEL', 'none', 8, `SET lock:# ${value(30)} NX PX 30000; DEL lock:#`),
  row('MULTI, INCR, EXPIRE, EXEC', 'counters', 1, 'MULTI; INCR counter:#; EXPIRE counter:# 3600; EXEC'),
  row('EXPIRE', 'sessions', 16, 'EXPIRE session:# 3600'),
  row('SCAN MATCH COUNT 100', 'cursors', 1, 'SCAN # MATCH token:* COUNT 100'),
  row('SCAN COUNT 20', 'cursors', 16, 'SCAN # COUNT 20'),
  row('INFO', 'none', 1, 'INFO'),

  row('HGETALL of 10', 'users', 16, 'HGETALL user:#'),
  row('HSET, 3 of 10', 'users', 16, `HSET user:# ${series(3, (i) => `field${3 * i} ${value(30)}`)}`),
  row('HINCRBY in 10', 'users', 1, 'HINCRBY user:# visits 1'),
  row('HMGET, 5 of 100,000', 'index', 16, `HMGET index ${series(5, () => 'id:#')}`),
  row('LPUSH, LTRIM to 100', 'feeds', 8, `LPUSH feed:# ${value(30)}; LTRIM feed:# 0 99`),
  row('LRANGE, 20 of 100', 'feeds', 16, 'LRANGE feed:# 0 19'),
  row('LPUSH, BRPOP in 10,000', 'queue', 1, `LPUSH queue ${value(200)}; BRPOP queue 1`),
  row('SMEMBERS of 20', 'tags', 16, 'SMEMBERS tags:#'),
  row('SISMEMBER in 100,000', 'online', 16, 'SISMEMBER online user:#'),
  row('SINTER, 2 × 300', 'friends', 1, 'SINTER friends:# friends:#'),
  row('ZINCRBY in 10,000, many equal scores', 'votes', 16, 'ZINCRBY votes 1 post:#'),
  row('ZADD in 100,000', 'board', 16, 'ZADD board #.25 player:#'),
  row('ZRANGE WITHSCORES, 10 of 100', 'ranks', 16, 'ZRANGE ranks:# 0 9 REV WITHSCORES'),
  row('ZUNIONSTORE, 2 × 100', 'ranks', 1, 'ZUNIONSTORE union 2 ranks:# ranks:#'),

  row('SETBIT in 100 KB', 'bitmaps', 16, 'SETBIT bitmap:# 777777 1'),
  row('BITCOUNT of 100 KB', 'bitmaps', 1, 'BITCOUNT bitmap:#'),
  row('BITOP AND, 2 × 100 KB', 'bitmaps', 1, 'BITOP AND both bitmap:# bitmap:#'),
  row('PFADD', 'none', 16, 'PFADD seen user:#'),
  row('PFCOUNT of 2', 'visitors', 1, 'PFCOUNT visitors:# visitors:#'),
  row('PFMERGE of 2', 'visitors', 1, 'PFMERGE merged visitors:# visitors:#', { misses: true }),
  row('XADD MAXLEN ~ 10,000', 'none', 16, `XADD log MAXLEN ~ 10000 * user # text ${value(100)}`),
  row('XRANGE, 10 of 10,000', 'events', 16, 'XRANGE events # + COUNT 10'),
  row('GEOSEARCH, 10 of 10,000', 'places', 1, 'GEOSEARCH places FROMMEMBER place:# BYRADIUS 3 km ASC COUNT 10'),
  row('PUBLISH without a subscriber', 'none', 16, `PUBLISH room:# ${value(100)}`),

  row('Lua: fixed-window limiter', 'counters', 16, '1 counter:# 3600', { script: FIXED_WINDOW }),
  row('Lua: sliding-window limiter', 'windows', 16, '1 window:# 1000 100 #', { script: SLIDING_WINDOW, misses: true }),
  row('Lua: token bucket', 'windows', 1, '1 bucket:# 100 10', { script: TOKEN_BUCKET, misses: true }),
  row('Lua: extend a lock', 'sessions', 16, `1 session:# ${value(300)} 3600000`, { script: EXTEND_LOCK }),
  row('BullMQ: a job', 'none', 1, null, { misses: true }),

  evicting('allkeys-lru'),
  evicting('allkeys-lfu'),
  evicting('allkeys-s3fifo', 'allkeys-lru'),
];
