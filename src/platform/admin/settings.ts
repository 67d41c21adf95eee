import { isAbsolute } from 'node:path';
import {
  daemonSettings,
  integer,
  Refusal,
  secret,
  Settings,
  single,
  text,
  withSecretFiles,
  yesNo,
  type Setting,
} from '../../base';
import { TLS_RELOAD_SETTINGS } from '../../net';
import { DESTINATION_SETTINGS } from '../../operations';
import { isWebhookUrl, urlsOf } from './webhook';

const { daemonize, logfile, loglevel, pidfile, ...others } = daemonSettings();

function receiver(does: string, split = (url: string) => [url]): ReturnType<typeof secret> {
  const check = (url: string): string | null =>
    url === '' || split(url).every(isWebhookUrl)
      ? null
      : 'argument must be an http or https URL without user and password';
  return secret({ immutable: true, check, takes: 'URL', does });
}

function authorization(setting: string): ReturnType<typeof secret> {
  const check = (value: string): string | null =>
    /^[ -~]*$/.test(value) ? null : 'argument must be one line of ASCII';
  return secret({ immutable: true, check, does: `Value of the header Authorization for \`${setting}\`.` });
}

function price(does: string): Setting<number> {
  const parse = (given: string): number | Refusal =>
    /^\d{1,9}(\.\d{1,6})?$/.test(given)
      ? Number(given)
      : new Refusal('argument must be a number such as 0.015, with at most 6 decimals');
  return single(0, { immutable: true, takes: 'decimal number', does }, parse, String);
}

const table = withSecretFiles({
  port: integer(6399, {
    max: 65_535,
    immutable: true,
    does: 'HTTP port for the console, the command line, agents and Prometheus.',
  }),
  bind: text('127.0.0.1', { immutable: true, does: 'Address to listen on.' }),
  'tls-cert-file': text('', { immutable: true, does: 'File of the certificate, PEM. With it the port speaks HTTPS.' }),
  'tls-key-file': text('', { immutable: true, does: 'File of the private key for `tls-cert-file`, PEM.' }),
  ...TLS_RELOAD_SETTINGS,
  'first-port': integer(16_000, {
    min: 1024,
    max: 52_000,
    immutable: true,
    does: 'Nodes get ports from this one to 13,499 above it.',
  }),
  dir: text('.', { immutable: true, does: 'Directory for the state, the audit log, the history and backups.' }),
  ...DESTINATION_SETTINGS,
  'scrape-interval-ms': integer(10_000, {
    min: 1000,
    max: 30_000,
    immutable: true,
    does: 'Milliseconds between two scrapes, for alerts, health and history.',
  }),
  alertmanager: receiver('URL of an Alertmanager that gets the alerts; several with commas between them.', urlsOf),
  'alertmanager-authorization': authorization('alertmanager'),
  'alert-webhook': receiver('URL to which alerts are posted, in the webhook format of Alertmanager.'),
  'address-hook': secret({
    immutable: true,
    check: (hook) =>
      hook === '' || isAbsolute(hook) || isWebhookUrl(hook)
        ? null
        : 'argument must be an absolute path, or an http or https URL without user and password',
    takes: 'URL or path',
    does: 'URL or program that gets the addresses of a cluster as JSON, whenever they change.',
  }),
  'balancer-idle-seconds': integer(300, {
    min: 1,
    max: 31_536_000,
    immutable: true,
    does: 'Seconds without a client after which a replaced load balancer is removed.',
  }),
  'replace-after-seconds': integer(300, {
    max: 604_800,
    immutable: true,
    does: 'Seconds for which a host is lost before clusters with `auto-replace` get new nodes.',
  }),
  'alert-webhook-authorization': authorization('alert-webhook'),
  'console-url': text('', {
    immutable: true,
    takes: 'URL',
    check: (url) => (url === '' || isWebhookUrl(url) ? null : 'argument must be an http or https URL'),
    does: 'URL of the console, for the links in alerts. By default it follows from `bind` and `port`.',
  }),
  'report-schedule': yesNo(true, { immutable: true, does: 'Makes daily and weekly resource reports.' }),
  'report-webhook': receiver('URL to which resource reports are posted, as JSON.'),
  'report-price': price('Price of one GiB of reserved memory for one hour; 0 for none.'),
  daemonize,
  pidfile,
  loglevel,
  'log-format': others['log-format'],
  'log-timestamp-format': others['log-timestamp-format'],
  logfile,
} as const);

export type AdminSettings = Settings<typeof table>;

export function adminSettings(): AdminSettings {
  return new Settings(table);
}
