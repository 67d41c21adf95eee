/**
 * Stage: a cluster with a mirror and an external server on virtual time, and an operator with the steps of cachectl.
 *
 * Time passes only within the methods of this class. The seed decides the delays of the network and the order of events.
 */
import { expect } from 'vitest';
import { Random, type World } from '../../../../src/base';
import { ConfigClient, ImportSteps, plainOf, Refusal, retrySwitch, type Running } from '../../../../src/operations';
import type { Reply } from '../../../../src/resp';
import type { DualWriteMode } from '../../../../src/slots';
import { anyOf, Cluster, GROUPS, type Layout } from '../cluster';
import { listAt, valueAt, type Process, type Server } from '../process';
import { runScript, send, type Script, type Words } from '../script';

const PATIENCE_MS = 60_000;
const POLL_MS = 50;
const WRITES_PER_ADVANCE = 20;

export class Stage {
  readonly control = new ConfigClient(async (words) => {
    const { configs, leader } = this.cluster;
    // A follower passes the request on, so the connection outlives the leader.
    const follower = configs.find((each) => each !== leader && each.isReady)!;
    const [, reply] = await this.exchange(follower, [['HELLO', 3], words]);
    if (reply instanceof Error) throw new Refusal(reply.message);
    return plainOf(reply);
  });
  /** What cachectl would print to standard error. */
  readonly warnings: string[] = [];
  private readonly operation;

  private constructor(readonly cluster: Cluster) {
    const { clock, timers } = cluster.outside.machine;
    const log: World['log'] = (_level, text) => void this.warnings.push(text);
    this.operation = {
      world: { clock, timers, log } as World,
      control: this.control,
      signal: new AbortController().signal,
      patienceMs: PATIENCE_MS,
      report: () => undefined,
      stuck: ({ problem }: Running) => new Error(problem),
    };
  }

  static async play(
    seed: number,
    scenario: (stage: Stage) => Promise<void>,
    mirrorSettings: Cluster['mirrorSettings'] = {},
  ): Promise<void> {
    const random = new Random(seed);
    const layout: Layout = {
      latencyMs: anyOf(random, [0.5, 3, 10]),
      clockSpread: 0,
      groups: GROUPS.map((id) => ({ priorities: id === 1 ? [100, 100] : [100], files: 'everysec', hasQuorum: false })),
      owners: GROUPS,
      settings: {},
      hasMirror: true,
    };
    const cluster = new Cluster(random, layout, process.env.TRACE ? console.log : null);
    cluster.mirrorSettings = mirrorSettings;
    const { fault } = await cluster.simulate(seed, () => scenario(new Stage(cluster)));
    expect(fault?.message, `seed ${seed}; TRACE=1 prints its events`).toBeUndefined();
  }

  /** Lets time pass until the work has ended. */
  async run<Value>(work: Promise<Value>): Promise<Value> {
    let isOver = false;
    const end = (): void => void (isOver = true);
    work.then(end, end);
    await this.cluster.runUntil(() => isOver, PATIENCE_MS, 'a request gets no answer');
    return work;
  }

  /** Sends one request to the config servers. Resolves with its reply, or with the text of its refusal. */
  ask(line: string): Promise<unknown> {
    return this.run(this.control.send(line.split(' '), 'never').catch(({ message }: Error) => message));
  }

  async must(line: string): Promise<void> {
    await this.run(this.control.send(line.split(' '), 'never'));
  }

  async say(target: Process, ...words: Words): Promise<Reply> {
    return (await this.run(this.exchange(target, [words])))[0];
  }

  /** Repeats a check until it no longer throws. */
  async eventually(check: () => Promise<unknown>): Promise<void> {
    const { time } = this.cluster;
    for (const untilMs = time.nowMs + PATIENCE_MS; ; await this.cluster.runFor(POLL_MS)) {
      try {
        return void (await check());
      } catch (error) {
        if (time.nowMs > untilMs || this.cluster.failure !== null) throw error;
      }
    }
  }

  async show(): Promise<Running> {
    return (await this.run(this.control.read('DUALWRITE SHOW'))) as Running;
  }

  shows(fields: object): Promise<void> {
    return this.eventually(async () => expect(await this.show()).toMatchObject(fields));
  }

  async begin(direction: 'FROM' | 'TO', external: Server = this.cluster.external): Promise<void> {
    await this.must(`DUALWRITE START ${direction} ${external.address}`);
    await this.shows({ state: 'following', problem: '' });
  }

  /** Does what `cachectl dualwrite set-mode` does. */
  async setMode(mode: DualWriteMode): Promise<void> {
    await this.run(retrySwitch(this.operation, () => this.control.change('DUALWRITE SET-MODE', mode)));
  }

  async isVerified(): Promise<void> {
    const { verification } = await this.run(new ImportSteps(this.operation).verify());
    expect(verification.differing).toBe(0);
    expect(verification.checked).toBeGreaterThan(0);
  }

  /** Sends writes that must not be lost, repeated or reordered. `check` stops them and compares the data with the replies. */
  startWriters(proxies: readonly Process[] = this.cluster.proxies) {
    const { cluster } = this;
    const pushed: string[] = [];
    const counts = Array.from({ length: 7 }, () => 0);
    const errors: string[] = [];
    let isOver = false;
    let running = 0;
    function* write(writer: number): Script {
      for (let i = 0; !isOver; i++) {
        const element = `${writer} ${i}`;
        const replies = yield [
          ['RPUSH', 'log', element],
          ['INCR', `count:${i % counts.length}`],
          ['EVAL', "redis.call('set',KEYS[1]..'undeclared',ARGV[1],'ex',100)", 1, `{${i % 7}}`, element],
        ];
        errors.push(...replies.filter((reply) => reply instanceof Error).map(String));
        pushed[Number(replies[0]) - 1] = element;
        counts[i % counts.length]++;
        yield cluster.random.below(100);
      }
    }
    for (const { port } of [...proxies, ...proxies])
      runScript(cluster.outside, port, write(running++), { ended: () => running-- });
    return {
      async advance(): Promise<void> {
        const wanted = pushed.length + WRITES_PER_ADVANCE;
        await cluster.runUntil(() => pushed.length > wanted || errors.length > 0, PATIENCE_MS, 'the writers wait');
        expect(errors).toEqual([]);
      },
      check: async (serverOf: (key: string) => Server): Promise<void> => {
        isOver = true;
        await cluster.runUntil(() => running === 0, PATIENCE_MS, 'the writers do not end');
        expect(errors).toEqual([]);
        await this.eventually(async () => {
          expect(listAt(serverOf('log').node, 'log')).toEqual(pushed);
          const stored = counts.map((_, i) => Number(valueAt(serverOf(`count:${i}`).node, 0, `count:${i}`)));
          expect(stored).toEqual(counts);
        });
      },
    };
  }

  private exchange({ port }: Process, commands: readonly Words[]): Promise<Reply[]> {
    return new Promise((resolve) => send(this.cluster.outside, port, commands, resolve));
  }
}
