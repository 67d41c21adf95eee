/**
 * Rehearsal: the traffic with which a daemon warms its code up, on a temporary node.
 *
 * Variety matters more than amount. V8 compiles only the branches that it has seen, and discards the code at the first
 * other one. So keys, values and pipelines have all usual lengths. The sockets are real, because code that was compiled
 * for a fake connection is discarded too.
 */
import { asBuffer, type World } from '../../base';
import { connect, type Address, type Connection } from '../../net';
import { encodeCommand, type CommandArgument } from '../../resp';

const CONNECTIONS = 6;
const KEYS = 500;
/** Commands are sent again, because encoding a new one costs more than running it. This many set most of the keys. */
const COMMANDS = 1200;
const VALUES = [7, ...[20, 31, 100, 300, 300, 1100, 2000].map((length) => 'x'.repeat(length))];
const PIPELINES = [1, 1, 1, 2, 1, 1, 16];
/** On an overloaded machine a warm-up took over 25 s (measured), in which a restarted node served no client. */
const DURATION_MS_MAX = 700;
const REPLY_START = /[$+:]|-[A-Z]/g;

export class Rehearsal {
  /** The temporary node must ask for it, because any program of this machine can reach its port. */
  readonly password: string;
  private readonly endMs: number;
  private readonly encoded = new Map<number, Uint8Array>();

  constructor(private readonly world: World) {
    this.password = world.random.identifier();
    this.endMs = world.clock.monotonicMs() + DURATION_MS_MAX;
  }

  /** Sends so many pipelines over each connection, or fewer if the time is up. */
  async run(address: Address, rounds: number): Promise<void> {
    await Promise.all(Array.from({ length: CONNECTIONS }, () => this.converse(address, rounds)));
  }

  private converse(address: Address, rounds: number): Promise<void> {
    const { clock, random, timers } = this.world;
    return new Promise((resolve, reject) => {
      let connection: Connection | null = null;
      // The first two replies are those of AUTH and PING.
      let missing = 2;
      const cancelLimit = timers.after(DURATION_MS_MAX, () => connection?.destroy());
      const received = (buffer: Uint8Array, start: number, end: number): void => {
        missing -= asBuffer(buffer).toString('latin1', start, end).match(REPLY_START)?.length ?? 0;
        if (missing > 0) return;
        if (rounds === 0 || clock.monotonicMs() >= this.endMs) return connection!.end();
        rounds--;
        missing = PIPELINES[random.below(PIPELINES.length)];
        connection!.write(Buffer.concat(Array.from({ length: missing }, () => this.nextBytes())));
      };
      const closed = (error: Error | null): void => {
        cancelLimit();
        if (error === null) resolve();
        else reject(error);
      };
      connect(address, { received, closed }, (opened) => {
        connection = opened;
        opened.write(Buffer.concat([encodeCommand(['AUTH', 'default', this.password]), Buffer.from('PING\r\n')]));
      });
    });
  }

  private nextBytes(): Uint8Array {
    return this.encoded.getOrInsertComputed(this.world.random.below(COMMANDS), () => encodeCommand(this.command()));
  }

  private command(): CommandArgument[] {
    const { random } = this.world;
    const number = random.below(KEYS);
    // Every other key has the same hash tag, so the table of one slot grows and its pages split.
    const key = number % 2 === 0 ? `{warm-up}:${number}` : `warm-up:${number}`;
    const value = VALUES[random.below(VALUES.length)];
    const kind = random.below(16);
    if (kind === 0) return ['INCR', `n:${key}`];
    if (kind === 1) return ['DEL', key];
    if (kind === 2) return ['SET', key, value, 'EX', 100];
    return kind < 9 ? ['SET', key, value] : ['GET', key];
  }
}
