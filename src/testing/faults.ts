/**
 * Faults: rules by which commands of clients fail instead of running. The first rule that matches applies.
 */
import { isRegExp, isUint8Array } from 'node:util/types';
import { checkOptions, demand, globMatch } from '../base';
import {
  commands,
  findKeys,
  FLAG_MAY_REPLICATE,
  FLAG_READONLY,
  FLAG_RUNS_SCRIPT,
  FLAG_WRITE,
  KeyPositions,
  type CommandArguments,
  type CommandSpec,
} from '../commands';
import type { Interceptor } from '../nodes/server';

/** Which commands `fail` affects, and what their clients get. */
export interface Fault {
  /**
   * A name such as `GET`, `CONFIG` or `CONFIG SET`, or a list of names. By default only commands on data fail, so that
   * clients can connect.
   */
  readonly command?: string | readonly string[];
  /** A pattern as for KEYS or a RegExp, which one of the command's keys must match. */
  readonly key?: string | RegExp;
  /** The error reply, beginning with its code: `OOM no memory`. */
  readonly reply?: string;
  /** Closes the connection instead of replying. */
  readonly disconnect?: boolean;
  /** How many commands fail. By default there is no limit. */
  readonly times?: number;
}

interface Rule {
  readonly matches: (spec: CommandSpec, args: CommandArguments) => boolean;
  readonly reply: string;
  readonly disconnect: boolean;
  left: number;
}

const ON_DATA = FLAG_READONLY | FLAG_WRITE | FLAG_RUNS_SCRIPT | FLAG_MAY_REPLICATE;
const positions = new KeyPositions();

export class Faults {
  readonly rules = new Set<Rule>();

  /** Returns a function that removes the rule. */
  add(fault: Fault): () => void {
    checkOptions('a fault', fault, ['command', 'key', 'reply', 'disconnect', 'times']);
    const { command, key, reply = 'ERR injected fault', disconnect = false, times = Infinity } = fault;
    demand(typeof reply === 'string' && /^[^\r\n]+$/.test(reply), 'the reply of a fault is one line of text');
    demand(typeof disconnect === 'boolean', "'disconnect' of a fault is true or false");
    demand(times >= 0 && Math.floor(times) === times, "'times' of a fault is a count of commands");
    const isWanted = commandMatcher(command);
    const isWantedKey = key === undefined ? null : keyMatcher(key);
    const rule: Rule = {
      matches: (spec, args) => isWanted(spec) && (isWantedKey === null || keysOf(spec, args).some(isWantedKey)),
      reply: reply.replace(/^-/, ''),
      disconnect,
      left: times,
    };
    this.rules.add(rule);
    return () => void this.rules.delete(rule);
  }

  readonly intercept: Interceptor = (spec, args, client) => {
    for (const rule of this.rules) {
      if (rule.left <= 0 || !rule.matches(spec, args)) continue;
      rule.left--;
      if (rule.disconnect) client.kill();
      return rule.reply;
    }
    return null;
  };
}

function commandMatcher(command: Fault['command']): (spec: CommandSpec) => boolean {
  if (command === undefined) return (spec) => (spec.flags & ON_DATA) !== 0;
  const names = [command].flat();
  demand(
    names.length > 0 && names.every((name) => typeof name === 'string'),
    'the command of a fault is a name or a list of names',
  );
  const wanted = names.map((name) => {
    const spec = commands.byName(name);
    demand(spec !== undefined, `there is no command '${name}'`);
    return spec;
  });
  return (spec) => wanted.some((each) => spec === each || spec.name.startsWith(`${each.name} `));
}

function keyMatcher(pattern: string | RegExp): (key: Buffer) => boolean {
  // Unlike `test`, `search` keeps no position between the calls of a global expression.
  if (isRegExp(pattern)) return (key) => key.toString().search(pattern) >= 0;
  demand(
    typeof pattern === 'string' || isUint8Array(pattern),
    "the key of a fault is a pattern such as 'user:*', or a RegExp",
  );
  const bytes = Buffer.from(pattern);
  return (key) => globMatch(bytes, 0, bytes.length, key, 0, key.length, false);
}

function keysOf(spec: CommandSpec, args: CommandArguments): Buffer[] {
  const places = Array.from({ length: findKeys(spec, args, positions) }, (_, i) => positions.positions[i]);
  return places.map((at) => Buffer.from(args.buffer.subarray(args.starts[at], args.ends[at])));
}
