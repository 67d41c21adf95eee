/**
 * The commands that every worker of a proxy must run, and how their replies become one.
 * CLIENT LIST and CLIENT KILL go on to the other proxies, and to the data nodes that have clients of their own.
 */
import { ascii } from '../../../base';
import { hasDirectClients } from '../../../parts/views';
import { encodeCommand } from '../../../resp';
import type { ProxyNode } from '../proxy-node';
import type { LocalCall, LocalCommand, LocalCommands } from '../commands/local-call';
import type { Merger } from '../commands/split';
import { askSiblings } from '../discovery/sibling-clients';
import { contentOf, integerOf, isError } from '../servers/replies';

const own: Merger = ([first], reply) => reply.raw(first);

/** CLIENT KILL with only an address replies OK or an error. */
const sum: Merger = (parts, reply) => {
  if (integerOf(parts[0]) === null) reply.raw(parts.find((part) => !isError(part)) ?? parts[0]);
  else reply.integer(parts.reduce((total, part) => total + (integerOf(part) ?? 0), 0));
};

/** The list lacks a node that is away. */
const lines: Merger = (parts, reply) => {
  if (isError(parts[0])) reply.raw(parts[0]);
  else
    reply.verbatim(
      parts
        .filter((part) => !isError(part))
        .map(contentOf)
        .join(''),
    );
};

const MERGERS: Readonly<Record<string, Merger>> = {
  'ACL DELUSER': own,
  'ACL LOAD': own,
  'ACL SETUSER': own,
  'CLIENT KILL': sum,
  'CLIENT LIST': lines,
  'CLIENT PAUSE': own,
  'CLIENT UNBLOCK': sum,
  'CLIENT UNPAUSE': own,
  'CONFIG RESETSTAT': own,
  'CONFIG SET': own,
  'PROXY DRAIN': own,
  'PROXY OWN-CLIENTS': lines,
  'SLOWLOG LEN': sum,
  'SLOWLOG RESET': own,
};

/** The words travel as JSON, over the heaps of all processes. */
const COMMAND_BYTES_MAX = 1024 * 1024;
/** Workers that start later must run these too. */
const LASTING = /^(?:ACL |CONFIG SET)/;

export function acrossWorkers(handlers: LocalCommands): LocalCommands {
  return Object.fromEntries(
    Object.entries(MERGERS).map(([name, merge]) => [name, (call: LocalCall) => run(call, handlers[name], merge)]),
  );
}

function run(call: LocalCall, handler: LocalCommand, merge: Merger): void {
  const { args, node, session, spec } = call;
  const isForCluster = (spec.name === 'CLIENT KILL' || spec.name === 'CLIENT LIST') && node.siblings.mayExist;
  if (node.workers.channel === null && !isForCluster) return handler(call);
  if (!session.passesBarrier()) return;
  if (args.commandEnd - args.commandStart > COMMAND_BYTES_MAX)
    return call.reply.error('ERR a command that all workers must run may have 1 MiB; send it in several parts');
  const words = call.byteStringsFrom(0);
  const first = call.capture(handler);
  if (merge === own && isError(first)) return call.reply.raw(first);
  session.beginTask();
  const done = (others: string[]): void => {
    const parts = [first, ...others.map(ascii)];
    const end = (more: Uint8Array[]): void => session.endTask((reply) => merge([...parts, ...more], reply));
    if (isForCluster) void askCluster(node, [spec.name.slice('CLIENT '.length), ...words.slice(2)]).then(end);
    else end([]);
  };
  node.workers.ask('command', words, done, LASTING.test(spec.name));
}

/** @param words those after CLIENT */
async function askCluster(node: ProxyNode, words: readonly string[]): Promise<Uint8Array[]> {
  const { view } = node.router;
  const members = hasDirectClients(view) ? view.groups.flatMap((group) => group.members) : [];
  const message = encodeCommand(['SLOTCACHE', words[0] === 'LIST' ? 'CLIENTS' : 'KILL', ...words.slice(1).map(ascii)]);
  const ofServers = members
    .filter(({ health }) => health === undefined)
    .map((member) => new Promise<Buffer>((resolve) => node.sideLinks.controlOf(member).request(message, resolve)));
  const ofProxies = askSiblings(node, words);
  return [...(await ofProxies), ...(await Promise.all(ofServers))];
}
