/**
 * The clients of a simulation of moves, and what they demand of the replies.
 *
 * Each key has one client, which sends one command at a time, so the client knows its value. After an error it does not,
 * and the key is not used again.
 */
import type { Reply } from '../../../../src/resp';
import { Violation } from '../../models/violation';
import { slotOf } from '../../../../src/slots';
import { GROUPS, type Cluster, type Layout } from '../cluster';
import { groupOf, valueAt } from '../process';
import { runScript, type Script as PipelinedScript, type Words } from '../script';

export interface Swarm extends Layout {
  readonly hasQuorum: boolean;
  /** Only with `write-quorum 0` may a failover lose writes of the clients. */
  readonly isAsynchronous: boolean;
  /** Only faults that clients must not notice. */
  readonly isCalm: boolean;
}

/** The wall clocks of this group are ahead, so that it would expire arriving keys too early. */
export const EARLY_GROUP = 3;

/** Yields commands, or a time to wait, and gets the replies. An error reply ends it. */
export type Script = Generator<Words | number, void, Reply>;

/** All keys have one of these hash tags, so that any move of their slots concerns all clients. */
export const TAGS = ['a', 'b', 'c', 'd', 'e', 'f'];
export const SLOTS = TAGS.map((tag) => slotOf(tag));
/** Its keys are written before the first fault, and never again. */
const COLD = 2;
const COLD_KEYS = 48;
const FLUSHED = 3;
const REPLY_MS_MAX = 7000;

export class Clients {
  isStopping = false;
  running = 0;
  /** What the keys must hold, by `database key`; null for a deleted one. */
  readonly known = new Map<string, string | null>();
  private next = 0;
  private flushes = 0;

  constructor(private readonly cluster: Cluster<Swarm>) {}

  /** With `write-quorum 0`, a failover may have lost the last writes of any client. */
  get mayHaveLostWrites(): boolean {
    const { state, layout } = this.cluster;
    return layout.isAsynchronous && state.reports.length + state.failovers.size > 0;
  }

  seed(): void {
    this.connect(
      () => this.anyProxy(),
      false,
      function* (this: Clients) {
        yield ['SELECT', COLD];
        for (let i = 0; i < COLD_KEYS; i++) {
          const key = `{${TAGS[i % TAGS.length]}}cold${i}`;
          if ((yield ['SET', key, 'cold']) !== 'OK') throw new Violation('liveness', 'the first writes fail');
          this.known.set(`${COLD} ${key}`, 'cold');
        }
      },
    );
  }

  start(): void {
    const { cluster } = this;
    for (const tag of TAGS) {
      this.connect(
        () => this.anyProxy(),
        true,
        () => this.write(tag, 0),
      );
      this.connect(
        () => cluster.masterOf(cluster.view.ownerOf(slotOf(tag))!.id).port,
        true,
        (port) => this.writeDirectly(tag, port),
      );
    }
    for (const { port } of cluster.proxies)
      this.connect(
        () => port,
        true,
        () => this.count(),
      );
    this.connect(
      () => this.anyProxy(),
      true,
      () => this.persist(),
    );
    for (const tag of TAGS.slice(0, 3))
      this.connect(
        () => this.anyProxy(),
        true,
        () => this.write(tag, FLUSHED),
      );
  }

  /** Empties a database at one master. The keys that the group may have owned meanwhile are no longer known. */
  flushAt(group: number): void {
    const { cluster, known } = this;
    const forget = (): void => {
      for (const name of known.keys())
        if (name.startsWith(`${FLUSHED} `) && cluster.view.ownerOf(slotOf(name))!.id === group) known.delete(name);
    };
    const { machine, node } = cluster.masterOf(group);
    if (!machine.isWell || node.gate !== null || node.slotGate?.hasClosedSlots === true || node.isKeyspaceFrozen)
      return;
    this.flushes++;
    forget();
    machine.run(() => {
      const { connection } = node.connectInMemory();
      connection.write(Buffer.from(`SELECT ${FLUSHED}\r\nFLUSHDB\r\n`));
    });
  }

  /** The value at the owner's master. */
  valueOf(name: string): string | null {
    const [database, key] = name.split(' ');
    const { node } = this.cluster.masterOf(this.cluster.view.ownerOf(slotOf(key))!.id);
    return valueAt(node, Number(database), key);
  }

  private anyProxy(): number {
    return this.cluster.proxies[this.cluster.random.below(2)].port;
  }

  private *write(tag: string, database: number): Script {
    const { cluster, known } = this;
    const { random } = cluster;
    const keys = [0, 1, 2].map(() => `{${tag}}${this.next++}`);
    yield ['SELECT', database];
    for (let left = 30; left > 0; left--) {
      const key = keys[random.below(keys.length)];
      const name = `${database} ${key}`;
      const [before, flushes, chance] = [known.get(name), this.flushes, random.below(10)];
      if (chance < 4) {
        const reply = yield ['GET', key];
        if (known.has(name) && reply !== before && !this.mayHaveLostWrites)
          throw new Violation(
            this.valueOf(name) === before ? 'M3' : 'M2',
            `${name} is ${String(reply)}, not ${before}`,
          );
      } else {
        const word = `v${this.next++}`;
        known.delete(name);
        const isAppend = chance < 7 && before !== undefined;
        yield chance === 9 ? ['DEL', key] : [isAppend ? 'APPEND' : 'SET', key, word];
        cluster.probes.saw('writes');
        if (database !== FLUSHED || flushes === this.flushes)
          known.set(name, chance === 9 ? null : isAppend ? (before ?? '') + word : word);
      }
      yield random.below(40);
    }
  }

  /** Stays with one server until that refuses. */
  private *writeDirectly(tag: string, port: number): Script {
    const { cluster, known } = this;
    const group = groupOf(port);
    for (;;) {
      const key = `{${tag}}direct${this.next++}`;
      const isQueued = cluster.random.below(2) === 0;
      if (isQueued) {
        yield ['MULTI'];
        yield ['SET', key, 'v'];
        yield cluster.random.below(100);
      }
      const isOwner = (): boolean => cluster.view.ownerOf(slotOf(tag))!.id === group;
      const [wasOwner, version] = [isOwner(), cluster.view.version];
      yield isQueued ? ['EXEC'] : ['SET', key, 'v'];
      const hasOwned = cluster.state.events.some(
        (event) => event.version > version && event.text.endsWith(`TO ${group}`),
      );
      if (!wasOwner && !hasOwned)
        throw new Violation('M1', `group ${group} has acknowledged ${key} after its slot had left`);
      known.set(`0 ${key}`, 'v');
      yield cluster.random.below(30);
    }
  }

  private *count(): Script {
    yield ['SELECT', COLD];
    for (;;) {
      const size = yield ['DBSIZE'];
      if (size !== COLD_KEYS) throw new Violation('M4', `DBSIZE is ${Number(size)}, not ${COLD_KEYS}`);
      yield this.cluster.random.below(20);
      if (this.cluster.random.below(8) > 0) continue;
      const seen = new Set<string>();
      const masters = GROUPS.map((group) => this.cluster.masterOf(group)).map(
        (master) => [master, master.node] as const,
      );
      let cursor = '0';
      do {
        const page = yield ['SCAN', cursor, 'COUNT', 4];
        for (const key of (page as [string, string[]])[1]) seen.add(key);
        [cursor] = page as [string];
        yield this.cluster.random.below(20);
      } while (cursor !== '0');
      // A cursor overlooks one in 1,023 restarts of the same master.
      if (
        GROUPS.some(
          (group, i) => this.cluster.masterOf(group) === masters[i][0] && masters[i][0].node !== masters[i][1],
        )
      )
        continue;
      if (seen.size !== COLD_KEYS) throw new Violation('M4', `SCAN has found ${seen.size} keys, not ${COLD_KEYS}`);
    }
  }

  /** Takes the expiry from keys that the group with the early clock would consider expired. */
  private *persist(): Script {
    const { cluster } = this;
    for (;;) {
      const arriving = cluster.view.moves.find(({ target }) => target === EARLY_GROUP);
      const tag = TAGS.find((each) => arriving?.slots.split(',').includes(String(slotOf(each)))) ?? TAGS[0];
      const key = `{${tag}}expiring${this.next++}`;
      yield ['SET', key, 'v', 'PX', 270];
      yield 120;
      const reply = yield ['PERSIST', key];
      if (reply === 1) this.known.set(`0 ${key}`, 'v');
    }
  }

  /** Runs a script over a connection of its own, and with `repeats` again after its end. */
  connect(
    choose: () => number,
    repeats: boolean,
    begin: (this: Clients, port: number) => Script,
    host = this.cluster.outside,
  ): void {
    const { proxies, layout } = this.cluster;
    const { timers } = host.machine;
    const port = choose();
    const isDirect = !proxies.some((proxy) => proxy.port === port);
    const failed = (reason: string): void => {
      if (layout.isCalm && !isDirect) throw new Violation('M8', `a client of a proxy has got: ${reason}`);
    };
    const ended = (reason: string | null): void => {
      if (reason !== null) failed(reason);
      this.running--;
      if (repeats) timers.after(20, () => this.isStopping || this.connect(choose, repeats, begin, host));
    };
    this.running++;
    runScript(host, port, this.untilError(begin.call(this, port), failed), { patienceMs: REPLY_MS_MAX, ended });
  }

  private *untilError(script: Script, failed: (reason: string) => void): PipelinedScript {
    for (let step = script.next(); step.done !== true;) {
      const { value } = step;
      if (this.isStopping && typeof value === 'number') return;
      const [reply] = yield typeof value === 'number' ? value : [value];
      if (reply instanceof Error) return failed(`${reply.message}, for ${String(value)}`);
      step = script.next(reply);
    }
  }
}
