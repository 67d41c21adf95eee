/**
 * Outcomes: what a master says about the commands of a lost connection (server/replication/marks.ts).
 *
 * A command has had no effect, or has a known reply, or stays unknown. The answer is true only of the data of the master
 * that gave it: another member may have received more from the former master.
 */
import { asBuffer } from '../../../base';
import type { CommandSpec } from '../../../commands';
import { replyEnd, replyTypes, type ReceivedCommand } from '../../../resp';
import type { ProxyNode } from '../proxy-node';
import { contentOf, elementsOf, integerOf, isNull } from './replies';

/** A longer script is taken to publish. */
const SEARCHED_BYTES_MAX = 64 * 1024 * 1024;

/** A command by the name of its connection and its number there. */
export interface CommandPlace {
  readonly connection: string;
  readonly number: number;
}

export type Outcome = 'no effect' | 'unknown' | Uint8Array;

/** Reads the reply to SLOTCACHE OUTCOMES. Returns the outcomes of `count` commands from the number `from` on. */
export function outcomesOf(answer: Uint8Array | null, from: number, count: number): Outcome[] {
  const outcomes = Array<Outcome>(count).fill('unknown');
  if (answer?.[0] !== replyTypes.ARRAY || isNull(answer)) return outcomes;
  outcomes.fill('no effect');
  for (const [firstWord, endWord, bytes] of elementsOf(answer).slice(1).map(elementsOf)) {
    const first = integerOf(firstWord);
    const end = integerOf(endWord);
    if (first === null || end === null) return outcomes.fill('unknown');
    const replies = repliesIn(contentOf(bytes));
    for (let number = Math.max(first, from); number < Math.min(end, from + count); number++)
      outcomes[number - from] = replies.length === end - first ? replies[number - first] : 'unknown';
  }
  return outcomes;
}

/** Whether the master that gave this answer may have a function that publishes. */
export function mayFunctionsPublish(answer: Uint8Array | null): boolean {
  return integerOf(elementsOf(answer ?? undefined)[0]) !== 0;
}

function repliesIn(bytes: Uint8Array): Uint8Array[] {
  const replies: Uint8Array[] = [];
  for (let at = 0, end; at < bytes.length; at = end) {
    end = replyEnd(bytes, at, bytes.length);
    if (end <= at) return [];
    if (bytes[at] !== replyTypes.PUSH) replies.push(bytes.subarray(at, end));
  }
  return replies;
}

export function isScript(spec: CommandSpec): boolean {
  return spec.family === 'scripting' && spec.movableKeys;
}

/** Subscribers may have got a message from a lost master although no replica has the command that published it. */
export function mayPublish({ retries, scripts }: ProxyNode, spec: CommandSpec, command: ReceivedCommand): boolean {
  if (spec.name.startsWith('FCALL')) return retries.mayFunctionsPublish;
  if (!spec.name.startsWith('EVAL')) return spec.family === 'pubsub';
  const { buffer, ends, starts } = command;
  const body = spec.name.startsWith('EVALSHA') ? scripts.bodyFor(spec, command) : buffer.subarray(starts[1], ends[1]);
  return body === undefined || body.length > SEARCHED_BYTES_MAX || /publish/i.test(asBuffer(body).toString('latin1'));
}
