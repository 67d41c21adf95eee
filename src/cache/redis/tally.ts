/**
 * Tally: counts the commands of one connection that have no reply yet, so that each can get an error when the server is lost.
 *
 * Many clients send such commands again after they have reconnected, and a write then runs twice. They do not repeat one that
 * has got an error. Only whole replies are passed on, because an error in the middle of one would become part of a value.
 */
import Denque from 'denque';
import { CR, DOLLAR, LF, stringOfBytes } from '../../base';
import { NEED_MORE, REPLY, ReplyParser, replyTypes, type ReceivedCommand } from '../../resp';

/** The range is valid only during the call. */
export type Deliver = (buffer: Uint8Array, start: number, end: number) => void;

const UNKNOWN = '-UNKNOWNOUTCOME the connection to the server was lost; this command may have run\r\n';
/**
 * After any other error, BullMQ would record a job that has succeeded as failed. Its script for the end of a job needs the job's
 * lock and removes that, so a second run changes nothing. With this error, the client sends the script again.
 */
const SEND_AGAIN = '-NOSCRIPT the connection to the server was lost; send this script again\r\n';
const END_OF_JOB = {
  wordsMin: 18,
  keys: [
    [4, ':active'],
    [7, ':stalled'],
    [11, ':meta'],
  ],
  lastKey: 13,
} as const;
const SUBSCRIPTION = /^[ps]?(un)?subscribe$/;
const MESSAGE = /^[ps]?message$/;
const NAME_BYTES = { subscriptionMin: 9, max: 12 };
const LETTER_E = 101;
const LOWER_CASE = 32;

/** A command that is not answered in the usual way. A subscription gets one confirmation for each of its channels. */
interface Special {
  readonly number: number;
  /** It is null for the end of a job. */
  readonly name: string | null;
  confirmations: number;
}

export class Tally {
  private sent = 0;
  private answered = 0;
  private readonly specials = new Denque<Special>();
  /** In RESP2, messages look like replies. Sharded channels are counted apart from the others. */
  private readonly subscribed = { plain: false, sharded: false };
  private readonly parser = new ReplyParser();

  /** The number of commands without a reply. */
  get awaited(): number {
    return this.sent - this.answered;
  }

  add(command: ReceivedCommand): void {
    const { argc, buffer, ends, starts } = command;
    const number = this.sent++;
    if (argc >= END_OF_JOB.wordsMin && endsJob(command)) this.specials.push({ number, name: null, confirmations: 0 });
    if (ends[0] - starts[0] < NAME_BYTES.subscriptionMin || (buffer[ends[0] - 1] | LOWER_CASE) !== LETTER_E) return;
    const name = nameOf(command);
    if (SUBSCRIPTION.test(name)) this.specials.push({ number, name, confirmations: Math.max(1, argc - 1) });
  }

  /** Passes the whole replies on, and keeps the rest. Returns false if the bytes are not RESP. */
  take(chunk: Uint8Array, start: number, end: number, deliver: Deliver): boolean {
    const { parser } = this;
    let [first, last, result] = [0, 0, NEED_MORE];
    parser.feed(chunk, start, end);
    while ((result = parser.next()) === REPLY) {
      this.count();
      // Only the first reply can have begun in an earlier chunk, but the parser may copy some more with it.
      if (parser.buffer !== chunk) deliver(parser.buffer, parser.start, parser.end);
      else if (last === 0) [first, last] = [parser.start, parser.end];
      else last = parser.end;
    }
    if (last > 0) deliver(chunk, first, last);
    return result === NEED_MORE;
  }

  /** Returns an error for each command without a reply, except for some of the last ones. */
  errors(spared = 0, text = UNKNOWN): Buffer {
    const errors = Array.from({ length: this.awaited - spared }, () => text);
    for (const { name, number } of this.specials.toArray())
      if (name === null && text === UNKNOWN) errors[number - this.answered] = SEND_AGAIN;
    this.answered = this.sent;
    this.specials.clear();
    return Buffer.from(errors.join(''), 'latin1');
  }

  private count(): void {
    const { parser, specials, subscribed } = this;
    const special = specials.peekFront()?.number === this.answered ? specials.peekFront() : undefined;
    const isPush = parser.kind === replyTypes.PUSH;
    const maySubscribe = subscribed.plain || subscribed.sharded || typeof special?.name === 'string';
    if (isPush || (maySubscribe && parser.kind === replyTypes.ARRAY)) {
      const word = firstWordOf(parser);
      const isLastConfirmation = special?.name === word && --special.confirmations === 0;
      const isConfirmation = SUBSCRIPTION.test(word);
      if (isConfirmation && !isPush) subscribed[/^s(un)?sub/.test(word) ? 'sharded' : 'plain'] = !endsWithZero(parser);
      if (!isLastConfirmation && (isPush || isConfirmation || MESSAGE.test(word))) return;
    }
    if (special !== undefined) specials.shift();
    // The lines of MONITOR answer no command.
    if (this.answered < this.sent) this.answered++;
  }
}

/** The name in lower case. A long one is cut. */
export function nameOf({ buffer, ends, starts }: ReceivedCommand): string {
  return stringOfBytes(buffer, starts[0], Math.min(ends[0], starts[0] + NAME_BYTES.max + 1)).toLowerCase();
}

function endsJob(command: ReceivedCommand): boolean {
  const { buffer, ends, starts } = command;
  const endsWith = (at: number, text: string): boolean =>
    stringOfBytes(buffer, Math.max(starts[at], ends[at] - text.length), ends[at]) === text;
  return (
    END_OF_JOB.keys.every(([at, ending]) => endsWith(at, ending)) &&
    (endsWith(END_OF_JOB.lastKey, ':completed') || endsWith(END_OF_JOB.lastKey, ':failed')) &&
    nameOf(command).startsWith('eval')
  );
}

/** Returns '' unless the first element is a short string. */
function firstWordOf({ buffer, end, start }: ReplyParser): string {
  const head = buffer.indexOf(LF, start) + 1;
  if (head === end || buffer[head] !== DOLLAR) return '';
  const word = buffer.indexOf(LF, head) + 1;
  let wordEnd = word;
  while (wordEnd < end && wordEnd <= word + NAME_BYTES.max && buffer[wordEnd] !== CR) wordEnd++;
  return stringOfBytes(buffer, word, wordEnd);
}

/** A confirmation ends with the number of subscriptions. */
function endsWithZero(parser: ReplyParser): boolean {
  return stringOfBytes(parser.buffer, parser.end - 4, parser.end) === ':0\r\n';
}
