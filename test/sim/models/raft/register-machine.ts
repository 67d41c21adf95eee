/**
 * RegisterMachine: the state machine of the simulated Raft cluster. It holds a few registers with write and
 * compare-and-swap.
 *
 * Clients number their requests. If a client does not know the outcome of a request, it sends the request again with
 * the same number. The machine remembers the last number and answer of each client, so each request takes effect once
 * (dissertation §6.3). `digest` is computed from all commands in order. Two machines with the same digest have had
 * the same history (R5).
 */
import { assert } from '../../../../src/base';
import type { Entry, StateMachine } from '../../../../src/raft';

/** A change that a client requests. */
export interface RegisterRequest {
  readonly does: 'write' | 'cas';
  readonly key: number;
  readonly value: number;
  /** For a cas: the value that the register must have. 0 means empty. */
  readonly expected: number;
  readonly client: number;
  /** Each client numbers its changes, beginning with 1. */
  readonly number: number;
}

/**
 * 'done': a write, or a cas that found the expected value. 'superseded': the client has already sent a later request.
 */
export type RegisterAnswer = 'done' | 'other-value' | 'superseded';

const WORDS_PER_REQUEST = 6;
const ANSWERS: readonly RegisterAnswer[] = ['done', 'other-value'];

export class RegisterMachine implements StateMachine {
  digest = 0;
  /** The index of the last entry that was applied. */
  index = 0;
  private readonly values = new Map<number, number>();
  private readonly sessions = new Map<number, { number: number; answer: RegisterAnswer }>();

  /**
   * @param onApplied called after each command
   * @param onRestored called after a snapshot has replaced the state
   */
  constructor(
    private readonly onApplied: (entry: Entry, digest: number) => void,
    private readonly onRestored: (index: number, digest: number) => void,
  ) {}

  /** The value of a register. Null if it is empty. */
  get(key: number): number | null {
    return this.values.get(key) ?? null;
  }

  apply(entry: Entry): RegisterAnswer {
    for (const byte of entry.data) this.digest = Math.imul(this.digest ^ byte, 0x01000193);
    this.index = entry.index;
    const answer = this.carryOut(decodeRequest(entry.data));
    this.onApplied(entry, this.digest);
    return answer;
  }

  snapshot(): Uint8Array {
    const words = [this.digest, this.index, this.values.size, ...[...this.values].flat()];
    for (const [client, { number, answer }] of this.sessions) words.push(client, number, ANSWERS.indexOf(answer));
    return bytesOf(words);
  }

  restore(data: Uint8Array): void {
    const words = wordsOf(data);
    const valuesEnd = 3 + 2 * words[2];
    this.digest = words[0];
    this.index = words[1];
    this.values.clear();
    this.sessions.clear();
    for (let i = 3; i < valuesEnd; i += 2) this.values.set(words[i], words[i + 1]);
    for (let i = valuesEnd; i < words.length; i += 3) {
      this.sessions.set(words[i], { number: words[i + 1], answer: ANSWERS[words[i + 2]] });
    }
    this.onRestored(this.index, this.digest);
  }

  private carryOut({ does, key, value, expected, client, number }: RegisterRequest): RegisterAnswer {
    const session = this.sessions.get(client);
    if (session !== undefined && number < session.number) return 'superseded';
    if (session !== undefined && number === session.number) return session.answer;
    const isExpected = does === 'write' || (this.values.get(key) ?? 0) === expected;
    if (isExpected) this.values.set(key, value);
    const answer = isExpected ? 'done' : 'other-value';
    this.sessions.set(client, { number, answer });
    return answer;
  }
}

export function encodeRequest({ does, key, value, expected, client, number }: RegisterRequest): Uint8Array {
  return bytesOf([does === 'write' ? 0 : 1, key, value, expected, client, number]);
}

function decodeRequest(data: Uint8Array): RegisterRequest {
  const words = wordsOf(data);
  assert(words.length === WORDS_PER_REQUEST, 'a command has the length of a request');
  const [does, key, value, expected, client, number] = words;
  return { does: does === 0 ? 'write' : 'cas', key, value, expected, client, number };
}

function bytesOf(words: readonly number[]): Uint8Array {
  return new Uint8Array(Int32Array.from(words).buffer);
}

function wordsOf(data: Uint8Array): Int32Array {
  return new Int32Array(data.slice().buffer);
}
