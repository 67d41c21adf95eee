/**
 * The commands that every worker of a proxy must run, and how their replies become one.
 */
import { ascii } from '../../../base';
import { hasDirectClients } from '../../../parts/views';
import { encodeCommand } from '../../../resp';
import type { Member } from '../../../slots';
import { unlessError } from '../commands/fan-out';
import type { LocalCall, LocalCommand, LocalCommands } from '../commands/local-call';
import type { Merger } from '../commands/split';
import { contentOf, integerOf, isError } from '../servers/replies';

const own: Merger = ([first], reply) => reply.raw(first);

/** CLIENT KILL with only an address replies OK or an error. */
const sum: Merger = (parts, reply) => {
  if (integerOf(parts[0]) === null) reply.raw(parts.find((part) => !isError(part)) ?? parts[0]);
  else reply.integer(parts.reduce((total, part) => total + (integerOf(part) ?? 0), 0));
};

const MERGERS: Readonly<Record<string, Merger>> = {
  'ACL DELUSER': own,
  'ACL LOAD': own,
  'ACL SETUSER': own,
  'CLIENT KILL': sum,
  'CLIENT LIST': unlessError((parts, reply) => reply.verbatim(parts.map(contentOf).join(''))),
  'CLIENT PAUSE': own,
  'CLIENT UNBLOCK': sum,
  'CLIENT UNPAUSE': own,
  'CONFIG RESETSTAT': own,
  'CONFIG SET': own,
  'PROXY DRAIN': own,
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
  const servers = spec.name === 'CLIENT KILL' ? serversToKillAt(call) : [];
  if (node.workers.channel === null && servers.length === 0) return handler(call);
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
    if (servers.length === 0) end([]);
    else node.sideLinks.askEach(servers, encodeCommand(['SLOTCACHE', 'KILL', ...words.slice(2).map(ascii)]), end);
  };
  node.workers.ask('command', words, done, LASTING.test(spec.name));
}

/**
 * CLIENT KILL also closes those who have come to the data nodes without a proxy, if it names a user, a name or an address.
 * An id means nothing at another node.
 */
function serversToKillAt(call: LocalCall): Member[] {
  const { view } = call.node.router;
  const has = (filter: string): boolean =>
    Array.from({ length: call.argc >> 1 }, (_, i) => call.is(2 * i, filter)).includes(true);
  const isNamed = call.argc === 3 || (['user', 'name', 'addr', 'ip'].some(has) && !has('id') && !has('not-id'));
  if (!isNamed || !hasDirectClients(view)) return [];
  return view.groups.flatMap(({ members }) => members.filter(({ health }) => health === undefined));
}
