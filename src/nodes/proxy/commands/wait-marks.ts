/**
 * A *mark* makes WAIT on one connection cover all earlier writes of the server, also those of other connections.
 *
 * Servers differ in what does that without a trace, and the view does not tell the kind of a fixed group. So each
 * connection tries the marks from the first on. A mark that a server accepts must have its effect there: a message
 * has none at a cache-server, so only servers without the command SLOTCACHE get one.
 */
import { WAIT_KEY } from '../../../parts/views';
import type { Greeting } from '../servers/link';

export interface Mark {
  readonly commands: Greeting;
  /** Returns the mark to try if the server lacks this one, or does not allow it. */
  readonly next?: (error: string) => Mark;
}

const SCRIPT = "#!lua flags=allow-oom\nredis.call('SET', KEYS[1], '') return redis.call('DEL', KEYS[1])";

/** The broker hides the keyspace events of these two. */
const BY_TRANSACTION: Mark = { commands: [['MULTI'], ['SET', WAIT_KEY, ''], ['DEL', WAIT_KEY], ['EXEC']] };
const BY_SCRIPT: Mark = { commands: [['EVAL', SCRIPT, 1, WAIT_KEY]], next: () => BY_TRANSACTION };

/** Redis sends messages to its replicas. No pattern matches a shard channel, but Redis 6.2 has none. */
const BY_MESSAGE: Mark = { commands: [['PUBLISH', WAIT_KEY, '']], next: () => BY_SCRIPT };
const BY_SHARD_MESSAGE: Mark = { commands: [['SPUBLISH', WAIT_KEY, '']], next: () => BY_MESSAGE };

export const FIRST_MARK: Mark = {
  commands: [['SLOTCACHE', 'WRITTEN']],
  next: (error) => (error.startsWith('ERR unknown command') ? BY_SHARD_MESSAGE : BY_SCRIPT),
};
