/**
 * Faults: rules by which commands of clients fail instead of running. The first rule that matches applies.
 */
import { CacheError, globMatch } from '../base';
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
import type { Interceptor } from '../server';

export interface Fault {
  /** A name such as `GET`, `CONFIG` or `CONFIG SET`. By default only commands on data fail, so that clients can connect. */
  readonly command?: string;
  /** A pattern as for KEYS, which one of the command's keys must match. */
  readonly key?: string;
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
  add({
    command,
    key,
    reply = 'ERR injected fault',
    disconnect = false,
    times = Infinity,
    ...unknown
  }: Fault): () => void {
    const wanted = command === undefined ? null : commands.byName(command);
    if (Object.keys(unknown).length > 0)
      throw new CacheError('BAD_SETTING', `a fault has no option '${Object.keys(unknown)[0]}'`);
    if (wanted === undefined) throw new CacheError('BAD_SETTING', `there is no command '${command}'`);
    if (!/^[^\r\n]+$/.test(reply)) throw new CacheError('BAD_SETTING', 'the reply of a fault is one line of text');
    const isWanted = (spec: CommandSpec): boolean =>
      wanted === null ? (spec.flags & ON_DATA) !== 0 : spec === wanted || spec.name.startsWith(`${wanted.name} `);
    const rule: Rule = {
      matches: (spec, args) => isWanted(spec) && (key === undefined || hasKey(spec, args, Buffer.from(key))),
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

function hasKey(spec: CommandSpec, args: CommandArguments, pattern: Buffer): boolean {
  const keys = Array.from({ length: findKeys(spec, args, positions) }, (_, i) => positions.positions[i]);
  return keys.some((at) => globMatch(pattern, 0, pattern.length, args.buffer, args.starts[at], args.ends[at], false));
}
