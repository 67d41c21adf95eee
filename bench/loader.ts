/**
 * Loader: fills a server with distinct keys or elements as fast as one Node process can, and measures the
 * replies.
 *
 * redis-benchmark uses random numbers, so it cannot create an exact number of keys. The loader uses each number
 * once, in an order that looks random. Every connection has one buffer with a whole pipeline of commands. For
 * each batch only the digits are overwritten. This is safe because a batch is sent only when all replies to the
 * previous one have arrived.
 */
import { connect } from 'node:net';
import { BenchError } from './processes';

/** Numbers have seven digits, so there are 10 million. */
export const NUMBERS_MAX = 10_000_000;
export const CONNECTIONS = 50;
export const PIPELINE = 16;

/** The placeholder for the number in a template's words. */
const DIGITS = '#######';

/**
 * Odd and not a multiple of 5, so its multiples modulo 10^7 or 5·10^6 reach every number once. It is about 10^7
 * divided by the golden ratio.
 */
const STRIDE = 6_180_339;

const LF = 10;
const MINUS = 45;
const ZERO = 48;

/**
 * A command with placeholders for a number: `new Template('SET', 'key:#######', 'value')`. Its reply must be a
 * single line.
 */
export class Template {
  readonly bytes: Buffer;
  /** The offsets of the placeholders. */
  readonly offsets: readonly number[];

  constructor(...words: string[]) {
    const text = `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
    this.bytes = Buffer.from(text, 'latin1');
    this.offsets = [...text.matchAll(new RegExp(DIGITS, 'g'))].map(({ index }) => index);
  }
}

/** The result of loading, as the client measures it. */
export interface LoadResult {
  readonly commandsPerSecond: number;
  /** The longest time without any reply, in ms. It includes pauses of the loader itself. */
  readonly longestSilenceMs: number;
}

/**
 * Sends a template for the numbers `from` … `to` − 1 of a sequence that contains all numbers below `range`. The
 * only prime factors of `range` must be 2 and
 * 5. @throws BenchError if a reply is an error
 */
export async function load(
  port: number,
  template: Template,
  from: number,
  to: number,
  range: number,
  connections = CONNECTIONS,
): Promise<LoadResult> {
  const walk = new Walk(template, from, to, range);
  const startedMs = performance.now();
  await Promise.all(Array.from({ length: connections }, () => loadThrough(port, walk)));
  const seconds = (performance.now() - startedMs) / 1000;
  return { commandsPerSecond: (to - from) / seconds, longestSilenceMs: walk.longestSilenceMs };
}

/** The numbers that are still to be loaded, shared by all connections. */
class Walk {
  longestSilenceMs = 0;
  private lastReplyMs = performance.now();

  constructor(
    private readonly template: Template,
    private next: number,
    private readonly end: number,
    private readonly range: number,
  ) {}

  newBatch(): Buffer {
    return Buffer.concat(Array<Buffer>(PIPELINE).fill(this.template.bytes));
  }

  /** Writes the next numbers into a batch. Returns how many of its commands to send. */
  fill(batch: Buffer): number {
    const { bytes, offsets } = this.template;
    const count = Math.min(PIPELINE, this.end - this.next);
    for (let i = 0; i < count; i++) {
      const number = (this.next++ * STRIDE) % this.range;
      for (const offset of offsets) writeDigits(batch, i * bytes.length + offset, number);
    }
    return count;
  }

  bytesOf(count: number): number {
    return count * this.template.bytes.length;
  }

  replied(): void {
    const nowMs = performance.now();
    this.longestSilenceMs = Math.max(this.longestSilenceMs, nowMs - this.lastReplyMs);
    this.lastReplyMs = nowMs;
  }
}

/** Sends batches over one connection until all numbers are sent. */
function loadThrough(port: number, walk: Walk): Promise<void> {
  return new Promise((resolve, reject) => {
    const batch = walk.newBatch();
    let repliesDue = 0;
    let isLineStart = true;

    const sendNext = (): void => {
      repliesDue = walk.fill(batch);
      if (repliesDue === 0) {
        socket.destroy();
        resolve();
        return;
      }
      socket.write(batch.subarray(0, walk.bytesOf(repliesDue)));
    };
    const receive = (length: number, buffer: Uint8Array): boolean => {
      walk.replied();
      for (let i = 0; i < length; i++) {
        if (isLineStart && buffer[i] === MINUS) {
          socket.destroy();
          reject(new BenchError(`loading got the error ${Buffer.from(buffer).toString('latin1', i, length).trim()}`));
          return false;
        }
        isLineStart = buffer[i] === LF;
        if (isLineStart) repliesDue--;
      }
      if (repliesDue === 0) sendNext();
      return true;
    };
    const onread = { buffer: Buffer.alloc(4096), callback: receive };
    const socket = connect({ port, host: '127.0.0.1', noDelay: true, onread }, sendNext);
    socket.once('error', (error) => reject(new BenchError(`loading failed: ${error.message}`)));
    socket.once('end', () => reject(new BenchError('the server closed the connection of the loader')));
  });
}

/** Writes a number of at most seven digits to a placeholder of a {@link Template}. */
export function writeDigits(target: Buffer, at: number, value: number): void {
  for (let i = at + DIGITS.length - 1; i >= at; i--) {
    const rest = Math.floor(value / 10);
    target[i] = ZERO + value - rest * 10;
    value = rest;
  }
}

/** Sends one inline command. Resolves with the raw reply. @throws BenchError */
export function ask(port: number, line: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    // QUIT makes the server close the connection after the reply, so no parser is needed to find its end.
    const socket = connect({ port, host: '127.0.0.1' }, () => socket.write(`${line}\r\nQUIT\r\n`));
    socket.on('data', (chunk: Buffer) => chunks.push(chunk));
    socket.once('error', (error) => reject(new BenchError(`${line} failed: ${error.message}`)));
    socket.once('close', () => resolve(Buffer.concat(chunks).toString('latin1')));
  });
}
