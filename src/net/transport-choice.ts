/**
 * The choice between the two transports: node:net (tcp.ts, tls.ts) and the addons (native/).
 *
 * The choice applies to the whole thread, and to sockets that are opened after it. It also decides how memory is
 * returned to the system, because `node` must load no addon.
 */
import { BufferPool, CacheError, discardBy, openAddon, realTimers, type Log, type Timers } from '../base';
import { loadMemoryAddon, type MemoryAddon } from './native/memory-addon';
import { NativeNetwork } from './native/network';
import { SOCKET_BUFFERS } from './socket-buffers';

export type Transport = 'native' | 'node';

let loaded: NativeNetwork | null = null;
let chosen: NativeNetwork | null = null;

/**
 * Chooses the transport of all later sockets of slotcache in this thread, and returns it. Without a call it is `node`.
 * `auto` is `native` if the addon can be loaded; else it is `node`, and `log` gets one line with the reason.
 * @throws CacheError BAD_SETTING if `native` cannot be loaded
 */
export function useTransport(wanted: Transport | 'auto', log?: Log): Transport {
  if (!['auto', 'native', 'node'].includes(wanted))
    throw new CacheError('BAD_SETTING', `The transport must be auto, native or node, not '${wanted}'`);
  try {
    const [dropPages, trimMalloc, populateLater] = wanted === 'node' ? [null] : loadMemoryAddon();
    chosen = wanted === 'node' ? null : (loaded ??= new NativeNetwork());
    discardBy(dropPages, trimMalloc);
    BufferPool.populateLater = populateLater;
    SOCKET_BUFFERS.addon = wanted === 'node' ? null : openAddon<MemoryAddon>('memory');
  } catch (cause) {
    const reason = `The native transport cannot be loaded: ${(cause as Error).message.split('\n')[0]}`;
    if (wanted === 'native') throw new CacheError('BAD_SETTING', reason, { cause });
    log?.('notice', `${reason}; using node:net`);
  }
  return currentTransport();
}

export function currentTransport(): Transport {
  return chosen === null ? 'node' : 'native';
}

/** Null while node:net is chosen. */
export function nativeNetwork(): NativeNetwork | null {
  return chosen;
}

/** As `timers.endOfTurn`. The native transport knows when its last socket is read, which saves a `setImmediate`. */
export function atEndOfTurn(timers: Timers, task: () => void): void {
  if (timers.endOfTurn !== realTimers.endOfTurn || loaded === null) timers.endOfTurn(task);
  else if (!loaded.poller.deferToEnd(task)) timers.endOfTurn(loaded.poller.runAsTurn.bind(loaded.poller, task));
}
