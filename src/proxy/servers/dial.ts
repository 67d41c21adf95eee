/**
 * Opens connections to servers, under TLS if the settings say so.
 */
import { clientTls, networkOf, type TlsContext } from '../../net';
import { credentialsOf } from '../../views';
import type { ProxyNode } from '../proxy-node';
import type { Dial } from './link';

/**
 * A context takes milliseconds to make. After this time the files are read again, so that renewed certificates are
 * used.
 */
const CONTEXT_MS_MAX = 1000;

export function dialAsSet({ external, settings: { values }, world }: ProxyNode): Dial {
  const [{ clock, timers }, { connect }] = [world, networkOf(world)];
  let known: { readonly context: TlsContext; readonly untilMs: number } | null = null;
  return (address, handler, opened) => {
    if (!credentialsOf(values, external.isAt(address)).usesTls) return connect(address, handler, opened);
    try {
      const nowMs = clock.monotonicMs();
      if (known === null || nowMs > known.untilMs)
        known = { context: clientTls(values), untilMs: nowMs + CONTEXT_MS_MAX };
      connect(address, handler, opened, known.context);
    } catch (error) {
      timers.endOfTurn(() => handler.closed(error as Error));
    }
  };
}
