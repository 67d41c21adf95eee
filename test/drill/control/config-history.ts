/**
 * ConfigHistory: clients that write and read one setting of the config servers, and a record of their
 * operations. The record is then checked: did the setting always behave as a register (promise C1), and was
 * each write applied once, however often it was sent (C2)?
 *
 * There are five clients. Each uses one config server until that does not reply, or replies with an error, and
 * then the next one. A write has a request id and is repeated until it is acknowledged. It therefore took
 * effect between its first sending and its acknowledgement. The values are so large that the setting has no
 * effect on the cluster.
 */
import type { Random } from '../../../src/base';
import type { Client } from '../../../src/net';
import type { CommandArgument, Reply } from '../../../src/resp';
import { isLinearizable, type RegisterOperation } from '../../sim/models/linearizability';
import { connectResp3 } from '../../harness/node';
import { sleep, within } from '../../harness/until';
import type { Formation } from './formation';

const SETTING = 'lag-limit-bytes';
const VALUE_MIN = 2 ** 40;
const CLIENTS = 5;
const ANSWER_WITHIN_MS = 1000;
const PAUSE_MS = 10;
/** How long a write is repeated before the drill fails. */
const PATIENCE_MS = 20_000;
/** The minimum number of writes, and of reads, in a round. */
const OPERATIONS_MIN = 20;
/** Values are unique over all rounds of a drill. */
let lastValue = VALUE_MIN;

export class ConfigHistory {
  private readonly operations: RegisterOperation[] = [];
  private readonly problems: string[] = [];
  private readonly done: Promise<unknown>;
  private isEnding = false;
  /** The first value of the setting. */
  private readonly firstValue = lastValue;

  private constructor(
    formation: Formation,
    private readonly name: string,
    random: Random,
  ) {
    this.done = Promise.all(
      Array.from({ length: CLIENTS }, (_, i) => this.work(new SwitchingClient(formation, i), random)),
    );
  }

  /** Resolves when the setting has a known value and the clients run. */
  static async begin(formation: Formation, name: string, random: Random): Promise<ConfigHistory> {
    await formation.ask('SET', SETTING, ++lastValue);
    return new ConfigHistory(formation, name, random);
  }

  /** The number of writes and reads so far. */
  get length(): number {
    return this.operations.length;
  }

  /** When the first change that was sent after this time was acknowledged. Null if there is none yet. */
  changedAfter(ms: number): number | null {
    const changes = this.operations.filter(({ does, calledAt }) => does === 'write' && calledAt >= ms);
    return changes.length === 0 ? null : Math.min(...changes.map(({ returnedAt }) => returnedAt));
  }

  /** The longest time without an acknowledged change that ended after this moment, ms. */
  longestGap(fromMs: number): number {
    const times = this.operations.flatMap(({ does, returnedAt }) => (does === 'write' ? [returnedAt] : []));
    times.sort((a, b) => a - b);
    return Math.max(0, ...times.map((ms, i) => (i === 0 || ms < fromMs ? 0 : ms - times[i - 1])));
  }

  /** Ends the clients. Resolves with what is wrong, when all their operations are complete. */
  async end(): Promise<string[]> {
    this.isEnding = true;
    await this.done;
    const { operations, problems, firstValue } = this;
    const first: RegisterOperation = { does: 'write', value: firstValue, calledAt: -2, returnedAt: -1 };
    const writes = operations.filter(({ does }) => does === 'write').length;
    const reads = operations.length - writes;
    if (Math.min(writes, reads) < OPERATIONS_MIN)
      problems.push(`a history of ${writes} writes and ${reads} reads only`);
    if (isLinearizable([first, ...operations]) !== true) problems.push('the history of a setting is not linearizable');
    return problems;
  }

  private async work(client: SwitchingClient, random: Random): Promise<void> {
    while (!this.isEnding) {
      await (random.below(2) === 0 ? this.write(client) : this.read(client));
      await sleep(PAUSE_MS);
    }
    await client.close();
  }

  private async write(client: SwitchingClient): Promise<void> {
    const value = ++lastValue;
    const calledAt = performance.now();
    while (performance.now() < calledAt + PATIENCE_MS) {
      const answer = await client.ask('ONCE', `${this.name}:${value}`, 'SET', SETTING, value);
      if (answer !== null) {
        this.operations.push({ does: 'write', value, calledAt, returnedAt: performance.now() });
        return;
      }
      await sleep(PAUSE_MS);
    }
    this.problems.push(`a change was not carried out in ${PATIENCE_MS} ms`);
    this.operations.push({ does: 'write', value, calledAt, returnedAt: Infinity });
  }

  private async read(client: SwitchingClient): Promise<void> {
    const calledAt = performance.now();
    const settings = (await client.ask('SETTINGS')) as Map<Reply, Reply> | null;
    if (settings === null) return;
    const value = Number(settings.get(SETTING));
    this.operations.push({ does: 'read', value, calledAt, returnedAt: performance.now() });
  }
}

/** A client that switches to the next config server after each failure. */
class SwitchingClient {
  private client: Client | null = null;

  constructor(
    private readonly formation: Formation,
    private at: number,
  ) {}

  /**
   * Resolves with the reply, or with null after an error or timeout. The next call then uses the next config
   * server.
   */
  async ask(...words: CommandArgument[]): Promise<Reply | null> {
    try {
      const { configs } = this.formation;
      this.client ??= await connectResp3(configs[this.at % configs.length], ANSWER_WITHIN_MS);
      return await within(this.client.command(...words), ANSWER_WITHIN_MS);
    } catch {
      this.at++;
      await this.close();
      return null;
    }
  }

  async close(): Promise<void> {
    await this.client?.close();
    this.client = null;
  }
}
