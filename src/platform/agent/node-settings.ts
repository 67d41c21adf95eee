/**
 * The settings of a node: its configuration file, and what differs between two specs.
 */
import { quote } from '../../base';
import { storedValueOf } from '../../parts/settings';
import { tlsDirectivesOf } from './node-tls';
import type { NodeSpec } from './protocol';

/** Where managed nodes differ from the defaults of their programs. */
export const SERVER_DEFAULTS: Readonly<Record<string, string>> = {
  appendonly: 'yes',
  save: '',
  'repl-diskless-sync-delay': '0',
  'repl-backlog-size': '16mb',
};
export const PROXY_DEFAULTS: Readonly<Record<string, string>> = { 'drain-timeout': '5000' };

/** What the agent itself writes into each file. It finds, reaches and reads its nodes by these values. */
function ownDirectivesOf({ metricsPort, port }: NodeSpec, address: string, directory: string) {
  return {
    bind: [address],
    port: [String(port)],
    dir: [directory],
    'metrics-bind': [address],
    'metrics-port': [String(metricsPort)],
    daemonize: ['no'],
    logfile: [''],
  };
}

/** Whether a spec must not have this directive. An included file could have any of the others. */
export function isAgentsOwn(spec: NodeSpec, name: string): boolean {
  return name === 'include' || Object.hasOwn(ownDirectivesOf(spec, '', ''), name);
}

export function configurationText(spec: NodeSpec, address: string, directory: string): string {
  const { bind, port, ...own } = ownDirectivesOf(spec, address, directory);
  const directives = {
    ...spec.settings,
    // A mirror listens only at its metrics port.
    ...(spec.kind !== 'mirror' && { bind, port }),
    ...own,
    ...tlsDirectivesOf(spec, directory),
  };
  const lines = Object.entries(directives).map(
    ([name, words]) =>
      `${name} ${words.map((word) => quote(Buffer.from(storedValueOf(name, word)))).join(' ') || '""'}\n`,
  );
  return `# Written by the program that supervises this node, which overwrites changes.\n${lines.join('')}`;
}

/** Returns the value as CONFIG SET takes it, or '' if the spec has none. */
export function settingOf(spec: NodeSpec, name: string): string {
  return Object.hasOwn(spec.settings, name) ? storedValueOf(name, spec.settings[name].join(' ')) : '';
}

/** Returns the new and changed directives with their values. */
export function changedSettings(before: NodeSpec, after: NodeSpec): [name: string, value: string][] {
  return Object.keys(after.settings)
    .filter((name) => !Object.hasOwn(before.settings, name) || settingOf(before, name) !== settingOf(after, name))
    .map((name) => [name, settingOf(after, name)]);
}

/** Whether the agent reaches the process of either spec in the same way. */
export function haveSameEndpoints(one: NodeSpec, other: NodeSpec): boolean {
  const endpointsOf = ({ kind, port, metricsPort, balancer, tls }: NodeSpec): string =>
    [kind, port, metricsPort, balancer?.engine, tls === undefined].join();
  return endpointsOf(one) === endpointsOf(other);
}
