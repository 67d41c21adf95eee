/**
 * CrashRounds: repeats a load, a disaster, a restart on the remaining files, and a check of the data. All
 * rounds use the same directory.
 *
 * In half of the rounds administrative commands run beside the load. Some restarts are killed and begun again.
 * Each round also checks the data that the previous round left: once loaded, they must not change. The state of
 * the disk after the disaster is copied before a server starts on it. The copy is kept if a promise was broken.
 */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Random } from '../../src/base';
import { Folder } from '../harness/folder';
import { sleep, until } from '../harness/until';
import { judge, Load, readState, type Outcome } from './load';
import { lastLine, milliseconds, quantile, type Report, type Values } from '../harness/report';
import { appendOnlySettings, ServerProcess, type Policy, type Settings, type Target } from './server-process';
import { runAdminOperations, type Persistence } from './admin-operations';

/** What happens to the server, and the directory of its data. */
export interface Disaster {
  readonly dir: string;
  /**
   * Ends the server and stops counting the load's replies. Afterwards `dir` is as the next start finds it.
   * Returns the reasons if the disaster did not take effect.
   */
  strike(server: ServerProcess, load: Load): Promise<string[]>;
  dispose(): void;
}

/** How much acknowledged data may be lost. */
export interface Allowance {
  /** The maximum age of a lost acknowledgement at the disaster. 0: none may be lost. Null: no promise. */
  readonly oldestMsMax: number | null;
  /** The same limit for 99 of 100 disasters. */
  readonly oldestMsP99: number | null;
}

export interface CrashOptions {
  readonly target: Target;
  readonly policy: Policy | 'rdb';
  readonly rounds: number;
  readonly seed: number;
  readonly allowance: Allowance;
  /** The longest load before the disaster. It must be longer than the time for which data may be lost. */
  readonly loadMsMax: number;
  makeDisaster(folder: Folder, random: Random): Disaster;
}

export const NOTHING_LOST: Allowance = { oldestMsMax: 0, oldestMsP99: null };

const LOAD_MS_MIN = 150;
const ANSWER_WITHIN_MS = 1000;
const ACKNOWLEDGED_MIN = 50;
const EARLY_KILL_ONE_IN = 8;
const EARLY_KILL_MS_MAX = 600;

/** The load of the previous round, and how many operations of each history survived it. */
interface PreviousLoad {
  readonly load: Load;
  readonly kept: readonly number[];
}

export async function crashRounds(options: CrashOptions): Promise<Report> {
  const { target, policy, allowance } = options;
  const folder = new Folder();
  const random = new Random(options.seed);
  const disaster = options.makeDisaster(folder, random);
  const drill = new CrashRounds(options, settingsOf(policy, disaster.dir), disaster, folder, random);
  const failures: string[] = [];
  try {
    for (let round = 1; round <= options.rounds && failures.length === 0; round++) {
      const found = await drill.round(round);
      if (target.isOurs && found.length > 0) {
        folder.keep();
        failures.push(`round ${round} (seed ${options.seed}): ${found.join('; ')}; see ${folder.path}`);
      }
    }
    if (target.isOurs && allowance.oldestMsP99 !== null && quantile(drill.ages, 0.99) > allowance.oldestMsP99) {
      failures.push(`the oldest lost acknowledgement is older than ${allowance.oldestMsP99} ms too often`);
    }
  } finally {
    await drill.stop();
    disaster.dispose();
    folder.dispose();
  }
  return { figures: drill.figures(), values: drill.values(), failures };
}

class CrashRounds {
  /** The age of the oldest lost acknowledgement of each round. */
  readonly ages: number[] = [];
  private server: ServerProcess | null = null;
  private previousLoad: PreviousLoad | null = null;
  private rounds = 0;
  private acknowledged = 0;
  private lost = 0;
  private roundsWithLoss = 0;
  private readonly startMs: number[] = [];
  private readonly problems: string[] = [];

  constructor(
    private readonly options: CrashOptions,
    private readonly settings: Settings,
    private readonly disaster: Disaster,
    private readonly folder: Folder,
    private readonly random: Random,
  ) {}

  /** Runs a round. Returns what is wrong after it. */
  async round(round: number): Promise<string[]> {
    const { disaster, folder, random, settings } = this;
    const { loadMsMax, policy, target } = this.options;
    this.rounds++;
    this.server ??= await ServerProcess.start(target, settings);
    const persistence: Persistence = policy === 'rdb' ? 'rdb' : 'append-only';
    const load = await Load.begin(this.server, random.uint32(), `round${round}`, persistence === 'append-only');
    const administrator = await this.server.connect();
    const hasOperations = persistence === 'rdb' || random.below(2) === 0;
    const operations = hasOperations ? runAdminOperations(administrator, load, random, persistence) : Promise.resolve();
    await sleep(LOAD_MS_MIN + random.below(loadMsMax - LOAD_MS_MIN));
    await until('the load has begun', () => load.acknowledged >= ACKNOWLEDGED_MIN);
    // The worst moment for a crash is right after a reply.
    await Promise.race([load.nextAnswer(), sleep(ANSWER_WITHIN_MS)]);
    const atMs = performance.now();
    const found = await disaster.strike(this.server, load);
    await operations;
    await load.close();

    const copy = `found-in-round-${round}`;
    folder.copy(disaster.dir, copy);
    try {
      found.push(...(await this.inspect(load, atMs)));
    } catch (error) {
      found.push((error as Error).message);
      await this.startOver();
    }
    if (found.length === 0 || !target.isOurs) folder.removeCopy(copy);
    this.problems.push(...found);
    return found;
  }

  /** Continues without data, after a server could not load its own files. */
  private async startOver(): Promise<void> {
    await this.server?.kill();
    this.server = null;
    this.previousLoad = null;
    const { dir } = this.disaster;
    for (const name of readdirSync(dir)) rmSync(join(dir, name), { recursive: true });
  }

  async stop(): Promise<void> {
    await this.server?.kill();
  }

  values(): Values {
    const { acknowledged, ages, lost, rounds, startMs } = this;
    return { acknowledged, ages, lost, rounds, startMs };
  }

  figures(): string {
    const { ages, acknowledged, lost, problems, rounds, roundsWithLoss, startMs } = this;
    const loss =
      lost === 0
        ? '0 lost'
        : `${lost} lost in ${roundsWithLoss} rounds (the oldest ${milliseconds(quantile(ages, 0.5))} median, ` +
          `${milliseconds(quantile(ages, 0.99))} p99, ${milliseconds(Math.max(...ages))} worst)`;
    const broken =
      problems.length === 0 ? 'every state consistent' : `${problems.length} problems: ${lastLine(problems[0])}`;
    return `${rounds} rounds, ${acknowledged} acknowledged, ${loss}, ${broken}; restart ${milliseconds(quantile(startMs, 0.5))} median`;
  }

  /** Restarts the server and checks its data. */
  private async inspect(load: Load, atMs: number): Promise<string[]> {
    this.server = await this.restart();
    const client = await this.server.connect();
    const outcome = await judge(client, load, atMs);
    const found = this.judgeOutcome(outcome);
    if (this.previousLoad !== null) {
      for (const [i, history] of this.previousLoad.load.histories.entries()) {
        const { kept, problem } = history.judge(await readState(client, history));
        if (problem !== null || kept !== this.previousLoad.kept[i])
          found.push(`data that were loaded before have changed: ${problem}`);
        await client.command('UNLINK', ...history.keys());
      }
    }
    this.previousLoad = { load, kept: outcome.verdicts.map(({ kept }) => kept) };
    await client.close();
    return found;
  }

  private judgeOutcome({ acknowledged, lost, oldestLostMs, problems }: Outcome): string[] {
    const { oldestMsMax } = this.options.allowance;
    this.acknowledged += acknowledged;
    this.lost += lost;
    if (lost > 0) this.roundsWithLoss++;
    this.ages.push(oldestLostMs);
    const found = [...problems];
    if (oldestMsMax !== null && oldestLostMs > oldestMsMax) {
      found.push(`${lost} acknowledged operations are lost, the oldest ${milliseconds(oldestLostMs)} old`);
    }
    return found;
  }

  /** Starts a server on the remaining files. Now and then it first kills a start before that is complete. */
  private async restart(): Promise<ServerProcess> {
    const { random, settings } = this;
    const { target } = this.options;
    if (random.below(EARLY_KILL_ONE_IN) === 0) {
      const early = new ServerProcess(target, settings);
      await sleep(random.below(EARLY_KILL_MS_MAX));
      await early.kill();
    }
    const fromMs = performance.now();
    const server = await ServerProcess.start(target, settings);
    this.startMs.push(performance.now() - fromMs);
    return server;
  }
}

function settingsOf(policy: Policy | 'rdb', dir: string): Settings {
  if (policy !== 'rdb') return appendOnlySettings(dir, policy);
  return { ...appendOnlySettings(dir, 'no'), appendonly: 'no' };
}
