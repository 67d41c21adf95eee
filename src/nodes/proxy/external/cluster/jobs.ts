/**
 * Jobs: a command or a transaction for one slot of a Redis Cluster, and the division of commands such as MGET into jobs.
 */
import { Output } from '../../../../base';
import {
  commands,
  findKeys,
  FLAG_BLOCKING,
  KeyPositions,
  resolve,
  type CommandSpec,
  type Merge,
} from '../../../../commands';
import { clusterSlotOf } from '../../../../parts/external';
import { blockTimeoutAt } from '../../../../parts/places';
import { BatchedCommand, CommandParser, NO_LIMITS, ReplyWriter, type ReceivedCommand } from '../../../../resp';
import { commandOf } from '../../clients/well-formed';
import { mergeReplies } from '../../commands/merge';
import { sharedArgumentCount } from '../../routing/command-facts';
import type { MasterLink } from './master-link';

const HAS_SHARD_CHANNEL = /^S(?:PUBLISH|SUBSCRIBE)$/;
const NO_WORDS = new Int32Array();
const positions = new KeyPositions();

export interface Command {
  readonly spec: CommandSpec;
  /** Its buffer has exactly this command. */
  readonly args: ReceivedCommand;
}

/** Where a job has run, and whether ASK had sent it there. */
export interface Source {
  readonly link: MasterLink;
  readonly isAsked: boolean;
}

export type Done = (reply: Uint8Array, source?: Source) => void;

export interface Job {
  readonly kind: 'command' | 'transaction' | 'watch' | 'subscription';
  readonly slot: number;
  /** There is exactly one, except in a transaction, which is given without MULTI and EXEC. */
  readonly commands: readonly Command[];
  readonly done: Done;
  /** Whether CLIENT CACHING YES came before it. */
  readonly isTracked?: boolean;
  /** Whether other parts may have run, so that the whole command cannot be repeated. */
  readonly isPartOfWrite?: boolean;
  /** Where the keys of a transaction are watched. It can run only there. */
  readonly watch?: Source;
  /** Whether it has been in flight on a connection that was lost. */
  wasLost?: boolean;
  /** Whether it is a script that seems to have been refused. Only within MULTI can that be told from its own error. */
  isDoubted?: boolean;
}

export function commandFrom(message: Uint8Array): Command {
  const parser = new CommandParser(NO_LIMITS);
  parser.feed(message, 0, message.length);
  parser.next();
  return { spec: resolve(commands, parser)!, args: BatchedCommand.copyOf(parser) };
}

export function wordOf({ args: { buffer, ends, starts } }: Command, at: number): Uint8Array {
  return buffer.subarray(starts[at], ends[at]);
}

export function mayBlock({ args, spec }: Command): boolean {
  return (spec.flags & FLAG_BLOCKING) !== 0 && (spec.family !== 'stream' || blockTimeoutAt(args) > 0);
}

/** Returns the slot in a Redis Cluster of each key or shard channel. */
export function slotsOf({ args, spec }: Command): Int16Array {
  const slotAt = (at: number): number => clusterSlotOf(args.buffer, args.starts[at], args.ends[at]);
  if (HAS_SHARD_CHANNEL.test(spec.name)) return Int16Array.of(slotAt(1));
  const slots = new Int16Array(Math.max(0, findKeys(spec, args, positions)));
  for (let i = 0; i < slots.length; i++) slots[i] = slotAt(positions.positions[i]);
  return slots;
}

/** Returns the keys as an array in RESP. */
export function keysOf({ args, spec }: Command): Uint8Array {
  const count = Math.max(0, findKeys(spec, args, positions));
  return commandOf(args, positions.positions.subarray(0, count)).buffer;
}

/** Returns the function that takes the reply of each of `count` parts. */
export function collector(
  count: number,
  done: (replies: Uint8Array[]) => void,
): (part: number, reply: Uint8Array) => void {
  const replies = Array.from<Uint8Array>({ length: count });
  let missing = count;
  return (part, reply) => {
    replies[part] = reply;
    missing--;
    if (missing === 0) done(replies);
  };
}

export function merged(
  merge: Merge,
  replies: readonly Uint8Array[],
  owners = new Int16Array(),
  isWrite = false,
): Buffer {
  const writer = new ReplyWriter(new Output());
  mergeReplies(merge, replies, owners, writer, isWrite);
  return writer.out.take();
}

/**
 * Divides a command such as MGET.
 * @param labels one for each key. Keys with the same label stay together
 */
export function partsOf(job: Job, labels: Int16Array, slotOf: (label: number) => number): Job[] {
  const [command] = job.commands;
  const { spec } = command;
  const parts = new Map<number, { readonly part: number; words: Int32Array; count: number }>();
  for (const label of labels) {
    if (!parts.has(label)) parts.set(label, { part: parts.size, words: NO_WORDS, count: 0 });
    parts.get(label)!.count += spec.keyStep;
  }
  const shared = sharedArgumentCount(spec);
  const lastOwn = command.args.argc - 1 - shared;
  for (const each of parts.values()) {
    each.words = new Int32Array(1 + each.count + shared);
    for (let i = 1; i <= shared; i++) each.words[each.count + i] = lastOwn + i;
  }
  for (let at = lastOwn; at > 0; at--) {
    const each = parts.get(labels[Math.floor((at - 1) / spec.keyStep)])!;
    each.words[each.count--] = at;
  }
  const owners = labels.map((label) => parts.get(label)!.part);
  const take = collector(parts.size, (all) => job.done(merged(spec.merge!, all, owners, spec.isWrite)));
  return Array.from(parts, ([label, { part, words }]) => {
    const done: Done = (reply) => take(part, reply);
    return {
      ...job,
      slot: slotOf(label),
      commands: [{ spec, args: commandOf(command.args, words) }],
      isPartOfWrite: spec.isWrite,
      done,
    };
  });
}

/** Returns null if the job cannot be divided. */
export function halvesOf(job: Job): Job[] | null {
  if (job.kind !== 'command' || job.commands[0].spec.fanout !== 'by key') return null;
  const labels = slotsOf(job.commands[0]).map((_, key, all) => Number(key >= all.length / 2));
  return labels.length > 1 ? partsOf(job, labels, () => job.slot) : null;
}
