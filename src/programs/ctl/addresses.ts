/**
 * Addresses on the command line of cachectl: `host:port` and `host port` mean the same, as arguments and as values of
 * options. Other programs of this field take the one or the other.
 */
import type { Command } from 'commander';
import { addressText } from '../../net';

const OPTIONS = ['--servers', '--from', '--to', '--via', '--proxy', '--standalone'];

/** Returns the arguments of a command, each address as one word. Ends with an error if their number is wrong. */
export function joinAddresses(command: Command): string[] {
  const words = [...command.args];
  const args: string[] = [];
  for (const argument of command.registeredArguments) {
    if (argument.variadic) return [...args, ...words];
    if (words.length === 0 && argument.required) command.error(`error: missing required argument '${argument.name()}'`);
    if (argument.name().endsWith('address')) joinFirst(words);
    args.push(...words.splice(0, 1));
  }
  if (words.length > 0) command.error(`error: too many arguments: '${words.join(' ')}'`);
  return args;
}

/** Joins `--to host port` to `--to host:port`. */
export function joinOptionAddresses(words: readonly string[], options = optionsIn(words)): string[] {
  const at = words.findIndex((word) => options.includes(word)) + 1;
  if (at === 0) return [...words];
  const after = words.slice(at);
  joinFirst(after);
  return [...words.slice(0, at), ...after.splice(0, 1), ...joinOptionAddresses(after, options)];
}

/** In the verbs of settings, `--proxy` has no value, and a name and a number may follow it. */
function optionsIn(words: readonly string[]): readonly string[] {
  const isOfSettings = words.some((word, i) => /^settings (get|set|unset)$/.test(`${word} ${words[i + 1]}`));
  return OPTIONS.filter((option) => !isOfSettings || option !== '--proxy');
}

/** Joins the first two words if they are a host without a port, and a port. */
function joinFirst(words: string[]): void {
  const [host, port] = words;
  if (port === undefined || /[/@]/.test(host) || !/^\d+$/.test(port) || /^(\[.*\]|[^:]*):\d*$/.test(host)) return;
  words.splice(0, 2, addressText({ host: host.replace(/^\[(.*)\]$/, '$1'), port: Number(port) }));
}
