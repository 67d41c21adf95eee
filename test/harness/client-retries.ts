/**
 * The error replies after which a client library sends a command again, in any of its modes, or calls it not applied.
 * They were read from the sources of these versions. A pattern without `^` is searched in the whole text, as the library does.
 */
export const REPEATED_BY: Readonly<Record<string, RegExp>> = {
  'ioredis 6.0': /^(MOVED|ASK|TRYAGAIN|CLUSTERDOWN) |NOSCRIPT/,
  'node-redis 6.3': /^(MOVED|ASK|READONLY|NOSCRIPT)/,
  'redis-py 8.0':
    /^(MOVED|ASK|TRYAGAIN|CLUSTERDOWN|MASTERDOWN|LOADING|READONLY|NOAUTH|WRONGPASS|NOSCRIPT) |^ERR max number of clients reached$/,
  'go-redis 9.22':
    /^(MOVED|ASK|TRYAGAIN|CLUSTERDOWN|MASTERDOWN|LOADING|READONLY|NOREPLICAS) |^(ERR )?NOSCRIPT|^ERR max number of clients|-READONLY You can't write/,
  'Jedis 8.0': /^(MOVED|ASK) /,
  'Lettuce 7.7': /^(MOVED|ASK)/,
  'Redisson 4.7':
    /^(MOVED|ASK|REDIRECT|TRYAGAIN|CLUSTERDOWN|MASTERDOWN|LOADING|READONLY|NOREPLICAS|BUSY |(ERR )?WAIT|WRONGPASS|NOSCRIPT)/,
  'StackExchange.Redis 3.1':
    /^(MOVED|ASK|TRYAGAIN|CLUSTERDOWN|MASTERDOWN|LOADING|READONLY|NOREPLICAS|BUSY|MISCONF|NOSCRIPT) /i,
  'GLIDE 2.5': /^(MOVED|ASK|TRYAGAIN|CLUSTERDOWN|MASTERDOWN|LOADING|READONLY|NOSCRIPT) /,
};

export function repeatersOf(error: string): string[] {
  return Object.keys(REPEATED_BY).filter((library) => REPEATED_BY[library].test(error));
}
