/**
 * Checks the fields of a command before they become paths, lines of configuration files, or stored state.
 */
import { CacheError, DAY_MS } from '../../base';
import { isAgentsOwn } from './node-settings';
import {
  NAME_PATTERN,
  NODE_KINDS,
  type AgentCommand,
  type Backend,
  type Fault,
  type NodeSpec,
  type NodeTls,
} from './protocol';

const FAULT_KINDS = ['kill', 'crash', 'freeze', 'partition', 'disk-full'];
const FAULT_MS_MAX = DAY_MS;

const isText = (value: unknown): value is string => typeof value === 'string';
const isName = (value: unknown): boolean => isText(value) && NAME_PATTERN.test(value);
const isHost = (value: unknown): boolean => isText(value) && /^[\w.:-]{1,253}$/.test(value);
const isPort = (value: unknown): boolean => isWithin(value, 1, 65_535);
const isObject = (value: unknown): boolean => typeof value === 'object' && value !== null && !Array.isArray(value);

/** @throws CacheError BAD_MESSAGE */
export function checkCommand(command: AgentCommand): void {
  need(isObject(command), 'command');
  switch (command.does) {
    case 'ensure':
    case 'restart':
      return checkSpec(command.spec);
    case 'certify':
      need(isName(command.node), 'node');
      return need(isTls(command.tls), 'tls');
    case 'stop':
    case 'remove':
      return need(isName(command.node), 'node');
    case 'log':
      need(isName(command.node), 'node');
      return need(isWithin(command.lines, 0, Infinity), 'lines');
    case 'busy-ports':
      return need(isListOf(command.ports, isPort), 'ports');
    case 'purge':
    case 'describe':
      return need(isName(command.cluster), 'cluster');
    case 'scrape':
      return;
    case 'begin-fault':
      need(isText(command.drill), 'drill');
      need(isListOf(command.nodes, isName), 'nodes');
      need(isWithin(command.durationMs, 0, FAULT_MS_MAX), 'durationMs');
      return need(isObject(command.fault) && isFault(command.fault), 'fault');
    case 'end-fault':
      return need(isText(command.drill), 'drill');
    default:
      throw new CacheError('BAD_MESSAGE', `this agent does not know the command ${JSON.stringify(command['does'])}`);
  }
}

function checkSpec(spec: NodeSpec): void {
  need(isObject(spec), 'spec');
  need(isName(spec.id), 'node id');
  need(NODE_KINDS.includes(spec.kind), 'kind');
  need(isPort(spec.port) && isPort(spec.metricsPort), 'port');
  need(isText(spec.release), 'release');
  need(spec.tls === undefined || isTls(spec.tls), 'tls');
  need(isObject(spec.settings), 'settings');
  for (const [name, words] of Object.entries(spec.settings)) {
    const isAllowed = isName(name) && !isAgentsOwn(spec, name);
    need(isAllowed && isListOf(words, isText), `directive ${JSON.stringify(name)}`);
  }
  if (spec.kind !== 'balancer') return;
  need(spec.balancer?.engine === 'builtin' || spec.balancer?.engine === 'haproxy', 'engine');
  need(isListOf(spec.balancer?.backends, isBackend), 'backends');
}

function isTls(tls: NodeTls): boolean {
  return isObject(tls) && [tls.certificate, tls.key, tls.authorities].every(isText);
}

function isBackend(backend: Backend): boolean {
  return (
    isObject(backend) && isName(backend.name) && isHost(backend.host) && [backend.port, backend.checkPort].every(isPort)
  );
}

function isFault(fault: Fault): boolean {
  return fault.kind === 'partition' ? isListOf(fault.addresses, isHost) : FAULT_KINDS.includes(fault.kind);
}

function isWithin(value: unknown, min: number, max: number): boolean {
  return typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max;
}

function isListOf<Item>(list: readonly Item[] | undefined, isValid: (item: Item) => boolean): boolean {
  return Array.isArray(list) && list.every(isValid);
}

function need(isValid: boolean, what: string): void {
  if (!isValid) throw new CacheError('BAD_MESSAGE', `invalid ${what}`);
}
