/**
 * The settings of cache-agent. Its name, zone and business are not settings: the admin tells them when it joins.
 */
import { isIP } from 'node:net';
import { daemonSettings, integer, memory, secret, Settings, text, withSecretFiles } from '../../base';

const { daemonize, logfile, loglevel, pidfile, ...others } = daemonSettings();

const table = withSecretFiles({
  admin: text('http://127.0.0.1:6399', {
    immutable: true,
    check: (url) => (/^https?:\/\//.test(url) && URL.canParse(url) ? null : 'argument must be an http or https URL'),
    does: 'URL of cache-admin.',
  }),
  'tls-ca-cert-file': text('', {
    immutable: true,
    does: "File of the authorities that the admin's certificate is checked against, PEM; empty for those of Node.",
  }),
  'join-token': secret({
    immutable: true,
    does: 'Token from cache-admin; needed at the first start.',
  }),
  bind: text('127.0.0.1', {
    immutable: true,
    check: (address) =>
      isIP(address) === 0 || /^(::ffff:)?[0:.]+$/i.test(address)
        ? 'argument must be one IP address of this host, and no wildcard'
        : null,
    does: 'Address of this host, where the agent and all its nodes listen.',
  }),
  port: integer(6398, { max: 65_535, immutable: true, does: 'HTTP port for /metrics, /probe and /live.' }),
  dir: text('.', { immutable: true, does: 'Directory for the state and for the folders nodes/ and releases/.' }),
  'capacity-memory': memory(0, { immutable: true, does: 'Memory of a simulated host; 0 for a real one.' }),
  'capacity-cores': integer(0, { max: 4096, immutable: true, does: 'Cores of a simulated host; 0 for a real one.' }),
  haproxy: text('', { immutable: true, does: 'Path of HAProxy. Empty: it is searched in PATH and /usr/sbin.' }),
  daemonize,
  pidfile,
  loglevel,
  'log-format': others['log-format'],
  'log-timestamp-format': others['log-timestamp-format'],
  logfile,
} as const);

export type AgentSettings = Settings<typeof table>;

export function agentSettings(): AgentSettings {
  return new Settings(table);
}
