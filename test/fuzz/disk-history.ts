/**
 * History: the state of a keyspace after each unit of commands. It shows which unit a restart has found.
 *
 * A unit is a command, or an EXEC with all commands of its transaction. For each unit, the history keeps the changed
 * keys and their new values. A state is the sum of all units up to it, so one pass over the units compares a loaded
 * keyspace with all states. If two states are equal, the later one counts. Keys that have expired since then are
 * ignored on both sides.
 *
 * durability-model.ts keeps which unit a restart must find at least.
 */
import { createHash } from 'node:crypto';
import { Bytes } from '../../src/base';
import type { DataNode } from '../../src/nodes/server';
import { Digests, forEachKey, NO_EXPIRY, TYPE_STREAM, type Database, type KeyspaceObserver } from '../../src/storage';
import { DirectClient } from '../nodes/server/journaled';

/** The new state of one key. */
interface Change {
  readonly key: string;
  /** All properties of the key. Null if it was deleted. */
  readonly facts: Facts | null;
}

export interface Facts {
  readonly text: string;
  readonly expiryMs: number;
  /** A hash of the key and `text`, as two numbers. */
  readonly high: number;
  readonly low: number;
}

export type State = ReadonlyMap<string, Facts>;

const INSPECTOR_ID = 1_000_000;
/** Properties of a stream that depend on its memory layout or on the time of the last access. */
const UNIMPORTANT = /\$\d+\r\n(radix-tree-keys|radix-tree-nodes|seen-time|active-time|[pi]ids-tracked)\r\n:-?\d+\r\n/g;

/** All units since the beginning. */
export class History {
  private units: (readonly Change[])[] = [];

  /** The number of the last unit. 0 is the empty keyspace at the beginning. */
  get last(): number {
    return this.units.length;
  }

  add(changes: readonly Change[]): void {
    this.units.push(changes);
  }

  changesOf(unit: number): readonly Change[] {
    return this.units[unit - 1] ?? [];
  }

  /** The last unit after which the keyspace had this state, as seen at `nowMs`. −1 if there is none. */
  find(state: State, nowMs: number): number {
    let wantedHigh = 0;
    let wantedLow = 0;
    for (const facts of state.values()) {
      if (isDue(facts, nowMs)) continue;
      wantedHigh ^= facts.high;
      wantedLow ^= facts.low;
    }
    let found = wantedHigh === 0 && wantedLow === 0 ? 0 : -1;
    const present = new Map<string, Facts>();
    let high = 0;
    let low = 0;
    for (const [i, changes] of this.units.entries()) {
      for (const { key, facts } of changes) {
        for (const each of [present.get(key), facts]) {
          if (each === undefined || each === null || isDue(each, nowMs)) continue;
          high ^= each.high;
          low ^= each.low;
        }
        if (facts === null) present.delete(key);
        else present.set(key, facts);
      }
      if (high === wantedHigh && low === wantedLow) found = i + 1;
    }
    return found;
  }

  /** The state after a unit. */
  stateAfter(unit: number): State {
    const state = new Map<string, Facts>();
    for (const changes of this.units.slice(0, unit)) {
      for (const { key, facts } of changes) {
        if (facts === null) state.delete(key);
        else state.set(key, facts);
      }
    }
    return state;
  }

  /** Removes all units after this one, because they were lost. */
  cut(unit: number): void {
    this.units.length = Math.min(this.units.length, unit);
  }

  /** Starts a new history with a state of unknown origin. */
  restart(state: State): void {
    this.units = [[...state].map(([key, facts]) => ({ key, facts }))];
  }
}

function isDue({ expiryMs }: Facts, nowMs: number): boolean {
  return expiryMs !== NO_EXPIRY && expiryMs < nowMs;
}

/** Observes the keyspace of a node, and reports after each unit which keys have changed. */
export class Recorder implements KeyspaceObserver {
  private readonly present = new Map<string, Facts>();
  private readonly touched = new Set<string>();
  private readonly digests: Digests;
  private readonly inspector: DirectClient;
  private readonly key = new Bytes();

  constructor(private readonly node: DataNode) {
    this.digests = new Digests(node.keyspace);
    this.inspector = new DirectClient(node, INSPECTOR_ID);
    node.keyspace.observe(this);
    for (const database of node.keyspace.usedDatabases()) this.touchAll(database);
    this.take();
  }

  get state(): State {
    return this.present;
  }

  keyChanging(database: Database, key: Bytes): void {
    this.touched.add(nameOf(database.index, key));
  }

  emptying(database: Database): void {
    this.touchAll(database);
  }

  swapping(a: Database, b: Database): void {
    for (const [index, database] of [
      [b.index, a],
      [a.index, b],
    ] as const) {
      this.touchAll(database);
      forEachUndisturbed(this.node, database, (record) => {
        this.touched.add(nameOf(index, this.node.keyspace.records.key(record, this.key)));
      });
    }
  }

  /** Some changes of streams are reported only to snapshots. Checks all streams at the next `take`. */
  touchStreams(): void {
    for (const [name, { text }] of this.present) if (text.startsWith(`${TYPE_STREAM} `)) this.touched.add(name);
  }

  /** The changes since the last call. */
  take(): Change[] {
    const changes: Change[] = [];
    for (const key of this.touched) {
      const facts = this.factsOf(key);
      if (facts?.text === this.present.get(key)?.text) continue;
      if (facts === null) this.present.delete(key);
      else this.present.set(key, facts);
      changes.push({ key, facts });
    }
    this.touched.clear();
    return changes;
  }

  private touchAll(database: Database): void {
    const { records } = this.node.keyspace;
    forEachUndisturbed(this.node, database, (record) => {
      this.touched.add(nameOf(database.index, records.key(record, this.key)));
    });
  }

  private factsOf(name: string): Facts | null {
    const { keyspace } = this.node;
    const space = name.indexOf(' ');
    const index = Number(name.slice(0, space));
    const database = keyspace.database(index);
    const bytes = Buffer.from(name.slice(space + 1), 'latin1');
    return undisturbed(this.node, () => {
      const record = database.peek(new Bytes(bytes));
      if (record === 0) return null;
      const expiryMs = keyspace.records.expiry(record);
      const type = keyspace.records.type(record);
      const stream = type === TYPE_STREAM ? this.streamFacts(index, name.slice(space + 1)) : '';
      const text = `${type} ${expiryMs} ${this.digests.ofValue(database, record)}${stream}`;
      const hash = createHash('sha1').update(name).update('\0').update(text).digest();
      return { text, expiryMs, high: hash.readInt32LE(0), low: hash.readInt32LE(4) };
    });
  }

  private streamFacts(index: number, key: string): string {
    this.inspector.say('SELECT', String(index));
    return this.inspector.say('XINFO', 'STREAM', key, 'FULL', 'COUNT', '0').replace(UNIMPORTANT, '');
  }
}

function nameOf(databaseIndex: number, key: Bytes): string {
  return `${databaseIndex} ${key.toLatin1()}`;
}

function forEachUndisturbed(node: DataNode, database: Database, visit: (record: number) => void): void {
  undisturbed(node, () => forEachKey(database, visit));
}

/** Reads without deleting expired keys. */
function undisturbed<T>({ keyspace }: DataNode, look: () => T): T {
  const { expiredKeyPolicy } = keyspace;
  keyspace.expiredKeyPolicy = 'keep';
  try {
    return look();
  } finally {
    keyspace.expiredKeyPolicy = expiredKeyPolicy;
  }
}
