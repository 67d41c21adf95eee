/**
 * Operator: owns the computers, runs the code of cachectl's verbs, and does what the remedies of STATUS say. It decides by
 * their texts alone, as a person would, and knows only which machines it has thrown away.
 */
import { GIB, pause } from '../../../../src/base';
import type { StatusReply } from '../../../../src/nodes/config';
import { ConfigClient, Refusal } from '../../../../src/operations';
import { Failure } from '../../../../src/programs/ctl/failure';
import { KEEP_REQUEST, RECOVERY_REQUEST } from '../../../../src/programs/ctl/machine-login';
import { addMachine, drainMachine, removeMachine, requireMayStop } from '../../../../src/programs/ctl/machine-verbs';
import { daemonSettingOf, keepSetting } from '../../../../src/programs/ctl/setting-verbs';
import { Reshaping } from '../../../../src/programs/ctl/shape/reshaping';
import { withLostCluster } from '../../../../src/programs/ctl/status/verbs';
import { Violation } from '../../models/violation';
import { anyOf, type Cluster } from '../cluster';
import { Computer, connect, DIRECTORY } from './computer';

export const USUAL_BYTES = 3 * GIB;
/** So long a fault may go unnoticed. */
export const NOTICE_MS = 4000;
/** An operator acts on a problem that has been shown for so long. */
const PATIENCE_MS = 6000;
const MENDING_MS_MAX = 240_000;
const SHAPE_MS_MAX = 60_000;

export class Operator {
  /** The machines that exist, whether they run or not. */
  readonly computers = new Map<string, Computer>();
  key: string;
  /** The flags of each new machine. */
  flags: string[] = [];
  /** Whether it has accepted a loss of keys. */
  acceptsLoss = false;
  private bought = 0;

  /** Each request goes from any machine that runs. */
  readonly control = new ConfigClient(async (words, retry) => {
    const logins = [...this.computers.values()].flatMap(({ isPowered, login }) => (isPowered && login) || []);
    if (logins.length === 0) throw new Refusal('no machine has a login', 'unreachable');
    const connection = connect(this.cluster.outside, anyOf(this.cluster.random, logins));
    return connection.control.send(words, retry).finally(() => connection.close());
  });

  constructor(private readonly cluster: Cluster) {
    this.key = this.newKey();
  }

  get running(): Computer[] {
    return [...this.computers.values()].filter(({ isSupervised }) => isSupervised);
  }

  /** The data nodes that serve. */
  get masters() {
    return this.running.flatMap((computer) =>
      computer.groups
        .map((group) => ({ computer, group, process: computer.folders.get(`group-${group}`)!.process }))
        .filter(({ process }) => process.isReady && process.node.controlPlane!.duty === 'serve'),
    );
  }

  /** Whether each machine could stop, if it were the only one. */
  async haveAllCopies(): Promise<boolean> {
    const rows = await this.control.read('MACHINE LIST');
    return this.running.every(({ name }) => rows.find(({ host }) => host === name)?.['may-stop'] === 'yes');
  }

  newKey(): string {
    return this.cluster.random.identifier().padEnd(64, '0');
  }

  newName(): string {
    return `10.0.0.${++this.bought}`;
  }

  sleep(ms: number): Promise<void> {
    return pause(this.cluster.outside.machine.timers, ms);
  }

  setUp(name: string, peers: readonly string[], dataBytes: number, flags: readonly string[] = []): void {
    const computer = new Computer(this.cluster, this.computers, name, peers, this.key, dataBytes);
    computer.flags = [...this.flags, ...flags];
    this.computers.set(name, computer);
    computer.start();
  }

  async buy(dataBytes = Math.max(USUAL_BYTES, ...this.running.map((each) => each.dataBytes))): Promise<void> {
    this.setUp(this.newName(), [anyOf(this.cluster.random, this.running).name], dataBytes);
    await this.sleep(2000);
  }

  throwAway(computer: Computer): void {
    computer.powerOff();
    this.computers.delete(computer.name);
  }

  /** Returns whether the verb has succeeded. */
  async cachectl(line: string, limitMs = SHAPE_MS_MAX): Promise<boolean> {
    this.cluster.trace(`OPERATOR cachectl ${line}`);
    try {
      await this.runVerb(line.split(' '), limitMs);
      return true;
    } catch (error) {
      if (!(error instanceof Failure || error instanceof Refusal)) throw error;
      this.cluster.trace(`OPERATOR is told: ${error.message}`);
      this.cluster.probes.saw('refusals');
      return false;
    }
  }

  private async runVerb(words: readonly string[], limitMs: number): Promise<unknown> {
    const { cluster, control } = this;
    const [, , name, value] = words;
    switch (words.slice(0, 2).join(' ')) {
      case 'machines add':
        return addMachine(control, name);
      case 'machines drain':
        return drainMachine(control, name, false);
      case 'machines remove':
        return removeMachine(control, name);
      case 'machines ok-to-stop':
        return requireMayStop(control, name, true);
      case 'groups switch':
        return control.change('GROUP SWITCH', Number(name), 'TO', words[4]);
      case 'groups failover':
        this.acceptsLoss = true;
        return control.change('GROUP FAILOVER', Number(name), 'TO', words[4], 'FORCE');
      case 'settings set': {
        const setting = await daemonSettingOf(name, value, name === 'maxclients' ? ['server'] : ['server', 'proxy']);
        this.acceptsLoss ||= name === 'move-may-evict';
        return setting === null ? control.change('SET', name, Number(value)) : keepSetting(control, setting);
      }
      case 'shape --groups': {
        const say = (line: string): void => cluster.trace(`OPERATOR reads: ${line}`);
        const context = { control, say, nowMs: () => cluster.time.nowMs, sleep: (ms: number) => this.sleep(ms) };
        const shape = { groups: Number(name), replicas: words.length > 4 ? Number(words[4]) : null };
        const rest = { onlyPrepares: false, usesOrdinals: false, maxBytes: 0, limitMs, sharesMemory: true };
        return new Reshaping(context, { ...shape, ...rest }).run();
      }
      default:
        return null;
    }
  }

  async status(): Promise<StatusReply | null> {
    return this.control.read('STATUS').catch((error: unknown) => {
      if (error instanceof Refusal) return null;
      throw error;
    });
  }

  /** Follows the remedies until the verdict is healthy. */
  async mend(): Promise<void> {
    const { probes, time } = this.cluster;
    const endMs = time.nowMs + MENDING_MS_MAX;
    let shownSinceMs = new Map<string, number>();
    for (;;) {
      // The two sides of a split answer differently, so the operator stays with one.
      const split = this.running.find(({ login }) => login?.split !== undefined)?.login!.split;
      const answer = split === undefined ? await this.status() : null;
      const witness = this.running.find(({ login }) => login?.isClusterLost);
      const status = answer && withLostCluster(answer, witness?.login ?? null);
      if (status?.verdict === 'healthy') return;
      const outages = split ? [split] : this.running.flatMap(({ login }) => login?.outage ?? []);
      const texts = status?.problems!.map(({ id, problem, remedy }) => `${id} ${problem} ${remedy}`) ?? outages;
      if (time.nowMs > endMs) throw new Violation('remedies', texts.join('\n'));
      for (const { health } of status?.problems ?? []) probes.saw(health);
      // The error of a drifting clock changes all the time.
      const keyOf = (text: string): string => text.replace(/clock is .*/, '');
      shownSinceMs = new Map(texts.map(keyOf).map((key) => [key, shownSinceMs.get(key) ?? time.nowMs]));
      const lasting = texts.filter((text) => time.nowMs - shownSinceMs.get(keyOf(text))! >= PATIENCE_MS);
      const helpful = lasting.filter((each) => this.stepsIn(each).length > 0);
      if (helpful.length > 0) {
        const text = anyOf(this.cluster.random, helpful);
        this.cluster.trace(`OPERATOR follows: ${text}`);
        await anyOf(this.cluster.random, this.stepsIn(text))();
        shownSinceMs.clear();
      }
      await this.sleep(500);
    }
  }

  /** The alternatives that a text offers. */
  private stepsIn(text: string): (() => unknown)[] {
    const all = [...this.computers.values()];
    const subject = this.computers.get(text.split(/[: ]/)[0]);
    const stopped = all.filter(({ isSupervised }) => !isSupervised);
    if (/systemctl start|Start the(m| missing)/.test(text) && stopped.length > 0)
      return [() => stopped.forEach((each) => each.start())];
    const [, holder] = /machines recover --force' on ([\d.]+\d)/.exec(text) ?? [];
    if (text.includes('machines recover')) return [() => this.recover(this.computers.get(holder))];
    const sides = Array.from(text.matchAll(/machines keep --force' on ([\d.]+\d)/g), ([, name]) => name);
    if (sides.length > 0) return sides.map((name) => () => this.keep(this.computers.get(name)!));
    if (/ Wait\b/.test(text)) return [];
    const steps: [RegExp, (found: RegExpExecArray) => unknown][] = [
      [/Add a machine/, () => this.buy()],
      [/Give it more memory/, () => Object.assign(subject!, { dataBytes: subject!.dataBytes + USUAL_BYTES }).restart()],
      [/same (--)?secret.file|Copy the secret/, () => all.forEach((each) => (each.key = this.key))],
      [/Set the wrong clock/, () => all.forEach((each) => each.clock.set(0))],
      [/Stop other programs/, () => (subject!.hasGreedyProgram = false)],
      [/Open port/, () => all.forEach((each) => (each.isCardBlocked = false))],
      [/'rm -r \S+\/([\w-]+)'/, ([, id]) => subject!.erase(id)],
    ];
    const commands = Array.from(text.matchAll(/'slotcache ([^'<]+)'/g), ([, line]) => line);
    return [
      ...steps
        .filter(([sign]) => sign.test(text))
        .map(
          ([sign, step]) =>
            () =>
              step(sign.exec(text)!),
        ),
      ...commands.map((line) => () => this.cachectl(line)),
    ];
  }

  async keep(computer: Computer): Promise<void> {
    if (computer.login!.split === undefined || computer.login!.outage !== undefined) return;
    computer.disk.create(`${DIRECTORY}/${KEEP_REQUEST}`).close();
    await this.until('the split ends', () => this.running.every(({ login }) => login!.split === undefined));
  }

  async recover(survivor = anyOf(this.cluster.random, this.running)): Promise<void> {
    this.cluster.probes.saw('recoveries');
    survivor.disk.create(`${DIRECTORY}/${RECOVERY_REQUEST}`).close();
    await this.until(
      'the recovery ends',
      () => survivor.disk.size(`${DIRECTORY}/${RECOVERY_REQUEST}`) === null && !survivor.login!.isRecovering,
    );
    // The other survivors have shown the outage until now.
    await this.sleep(PATIENCE_MS);
  }

  async until(
    what: string,
    isSo: () => boolean | Promise<boolean>,
    rule = 'liveness',
    limitMs = 90_000,
  ): Promise<void> {
    const endMs = this.cluster.time.nowMs + limitMs;
    while (!(await isSo())) {
      if (this.cluster.time.nowMs > endMs)
        throw new Violation(rule, `not true: ${what}: ${JSON.stringify((await this.status())?.problems)}`);
      await this.sleep(500);
    }
  }
}
