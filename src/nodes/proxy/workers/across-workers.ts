/**
 * The commands that every worker of a proxy must run, and how their replies become one.
 */
import { ascii } from '../../../base';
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
  if (node.workers.channel === null) return handler(call);
  if (!session.passesBarrier()) return;
  if (args.commandEnd - args.commandStart > COMMAND_BYTES_MAX)
    return call.reply.error('ERR a command that all workers must run may have 1 MiB; send it in several parts');
  const words = call.byteStringsFrom(0);
  const first = call.capture(handler);
  if (merge === own && isError(first)) return call.reply.raw(first);
  session.beginTask();
  const done = (others: string[]): void => session.endTask((reply) => merge([first, ...others.map(ascii)], reply));
  node.workers.ask('command', words, done, LASTING.test(spec.name));
}
