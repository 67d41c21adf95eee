/**
 * `tls-auto-reload-interval`: reads the files of the TLS settings again, so that renewed certificates need no command.
 *
 * Tools replace a certificate and its key one after the other. So files that cannot be used are no failure: the former
 * context stays, and the next interval tries again. Contents are compared and not times, because containers get their
 * files through links.
 */
import { X509Certificate } from 'node:crypto';
import type { SecureContextOptions } from 'node:tls';
import { asBuffer, CacheError, integer, ofSetup, readSettingsBytes, type World } from '../base';
import type { TlsGate } from './tls';
import { clientTls, NODE_CLIENT_OPTIONS, serverTls, type ServerTls, type TlsContext } from './tls-context';
import { tlsSettings, type TlsSettings } from './tls-settings';

export const TLS_RELOAD_SETTINGS = {
  'tls-auto-reload-interval': ofSetup(
    integer(0, {
      does: 'Seconds between checks whether the files of certificates and keys have changed; 0 for never.',
    }),
  ),
};

type Interval = { readonly 'tls-auto-reload-interval'?: number };
type ReloadSettings = TlsSettings & Interval;

/** The interval may change at any time, so it is compared with the clock this often. */
const CHECK_EVERY_MS = 200;
const SETTING_NAMES = Object.keys(tlsSettings()) as (keyof TlsSettings)[];

/** Renews the context of a gate, which is `current` at first, until the returned function is called. */
export function reloadServerTls(
  world: World,
  settings: ReloadSettings,
  gate: Pick<TlsGate, 'renew'>,
  current: ServerTls,
): () => void {
  return reloadCertificate(world, settings, {
    current,
    read: cachedByFiles(settings, serverTls),
    renew: (context) => gate.renew(context),
  });
}

/** The same for any listener. `read` throws if the files are unusable. */
export function reloadCertificate<Context extends { readonly options: { readonly cert: string } }>(
  world: World,
  settings: Interval,
  listener: { readonly current: Context; read(): Context; renew(context: Context): void },
): () => void {
  let { current } = listener;
  const reload = oncePerInterval(world, settings, () => {
    const context = listener.read();
    if (JSON.stringify(context) === JSON.stringify(current)) return;
    checkValidity(context.options.cert, world.clock.wallMs());
    listener.renew(context);
    current = context;
    world.log('notice', 'TLS materials reloaded successfully');
  });
  return world.timers.every(CHECK_EVERY_MS, reload);
}

/** A context for outgoing connections that may be kept. It reads its files again when it is used after the interval. */
export function reloadingClientTls(world: World, settings: ReloadSettings): TlsContext {
  let current = clientTls(settings);
  const read = cachedByFiles(settings, clientTls);
  const reload = oncePerInterval(world, settings, () => (current = read()));
  return {
    get secureContext() {
      reload();
      return current.secureContext;
    },
  };
}

/** For the settings of each node: the last usable context, and the values from which it was made. */
const LAST_USABLE = new WeakMap<TlsSettings, { basis: string; context: TlsContext; read: () => TlsContext }>();

/**
 * Reads the files for an outgoing connection. While they are being replaced, it returns what they had before.
 * @throws CacheError BAD_SETTING if they have never been usable
 */
export function latestClientTls(settings: TlsSettings): TlsContext {
  const basis = JSON.stringify(settings, SETTING_NAMES);
  const last = LAST_USABLE.get(settings);
  const read = last?.read ?? cachedByFiles(settings, clientTls);
  try {
    const context = read();
    LAST_USABLE.set(settings, { basis, context, read });
    return context;
  } catch (error) {
    if (last?.basis !== basis) throw error;
    return last.context;
  }
}

/** The options of {@link latestClientTls} as plain data, which can be sent to another thread. */
export function latestClientTlsOptions(settings: TlsSettings): SecureContextOptions {
  return NODE_CLIENT_OPTIONS.get(latestClientTls(settings).secureContext)!;
}

/** Making a context stops the event loop for milliseconds. So it is made again only if a setting or a file differs. */
function cachedByFiles<Context>(settings: TlsSettings, make: (settings: TlsSettings) => Context): () => Context {
  let last: { readonly contents: string | null; readonly context: Context } | null = null;
  return () => {
    const contents = contentsOf(settings);
    if (contents === null || last?.contents !== contents) last = { contents, context: make(settings) };
    return last.context;
  };
}

/** The settings with the texts of their files. It is null if they name a directory, or a file cannot be read. */
function contentsOf(settings: TlsSettings): string | null {
  if (settings['tls-ca-cert-dir'] !== '') return null;
  const paths = SETTING_NAMES.filter((name) => name.endsWith('-file')).map((name) => String(settings[name]));
  try {
    return [
      JSON.stringify(settings, SETTING_NAMES),
      ...paths.map((path) => path && asBuffer(readSettingsBytes(path)).toString('latin1')),
    ].join();
  } catch {
    return null;
  }
}

/** Returns a function that calls `reload` if the interval has passed. A failure that repeats is logged once. */
function oncePerInterval({ clock, log }: World, settings: Interval, reload: () => void): () => void {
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

export function validityOf(certificate: string): { readonly fromMs: number; readonly untilMs: number } {
  const { validFrom, validTo } = new X509Certificate(certificate);
  return { fromMs: Date.parse(validFrom), untilMs: Date.parse(validTo) };
}
