/**
 * `tls-auto-reload-interval`: reads the files of the TLS settings again, so that renewed certificates need no command.
 *
 * Tools replace a certificate and its key one after the other. So files that cannot be used are no failure: the former
 * context stays, and the next interval tries again. Contents are compared and not times, because containers get their
 * files through links.
 */
import { X509Certificate } from 'node:crypto';
import { CacheError, type World } from '../base';
import type { TlsGate } from './tls';
import { clientTls, serverTls, type ServerTls, type TlsContext } from './tls-context';
import type { TlsSettings } from './tls-settings';

type ReloadSettings = TlsSettings & { readonly 'tls-auto-reload-interval'?: number };

/** The interval may change at any time, so it is compared with the clock this often. */
const CHECK_EVERY_MS = 250;

/** Renews the context of a gate, which is `current` at first, until the returned function is called. */
export function reloadServerTls(
  world: World,
  settings: ReloadSettings,
  gate: Pick<TlsGate, 'renew'>,
  current: ServerTls,
): () => void {
  const reload = oncePerInterval(world, settings, () => {
    const context = serverTls(settings);
    if (JSON.stringify(context) === JSON.stringify(current)) return;
    checkValidity(context.options.cert, world.clock.wallMs());
    gate.renew(context);
    current = context;
    world.log('notice', 'TLS materials reloaded successfully');
  });
  return world.timers.every(CHECK_EVERY_MS, reload);
}

/** A context for outgoing connections that may be kept. It reads its files again when it is used after the interval. */
export function reloadingClientTls(world: World, settings: ReloadSettings): TlsContext {
  let current = clientTls(settings);
  const reload = oncePerInterval(world, settings, () => (current = clientTls(settings)));
  return {
    get secureContext() {
      reload();
      return current.secureContext;
    },
  };
}

/** Returns a function that calls `reload` if the interval has passed. A failure that repeats is logged once. */
function oncePerInterval({ clock, log }: World, settings: ReloadSettings, reload: () => void): () => void {
  let lastMs = clock.monotonicMs();
  let lastFailure: string | null = null;
  return () => {
    const intervalMs = 1000 * (settings['tls-auto-reload-interval'] ?? 0);
    if (intervalMs === 0 || clock.monotonicMs() < lastMs + intervalMs) return;
    lastMs = clock.monotonicMs();
    try {
      reload();
      lastFailure = null;
    } catch (error) {
      const { message } = error as Error;
      if (message !== lastFailure)
        log('warning', `Background TLS reload failed, so the former certificates stay in use: ${message}`);
      lastFailure = message;
    }
  };
}

/** All clients would refuse a certificate that has expired or is not valid yet. */
function checkValidity(certificate: string, nowMs: number): void {
  const { validFrom, validTo } = new X509Certificate(certificate);
  if (nowMs < Date.parse(validFrom) || nowMs > Date.parse(validTo))
    throw new CacheError('BAD_SETTING', `tls-cert-file is valid only from ${validFrom} to ${validTo}`);
}
