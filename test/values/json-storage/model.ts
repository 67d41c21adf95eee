/** A document in a keyspace beside a plain model of it. Both get the same random changes. */
import assert from 'node:assert/strict';
import { Bytes, Random } from '../../../src/base';
import { Keyspace } from '../../../src/storage/keyspace';
import { VALUE_TYPES } from '../../../src/values';
import { jsonType } from '../../../src/values/json';
import { JsonDocument } from '../../../src/values/json/document/document';
import type { Shape } from '../../../src/values/json/document/nodes';
import { NONE, ROOT, type Ref } from '../../../src/values/json/document/reader';

export type Json = null | boolean | number | string | Json[] | { [name: string]: Json };

interface Place {
  readonly ref: Ref;
  readonly parent: Json[] | Record<string, Json>;
  readonly key: string;
}

export const KEY = Bytes.of('document');
export const TINY: Shape = { pieceBytes: 24, childrenMax: 3, searchedMax: 4, commandBytes: 60 };
const CHARACTERS = ['a', 'b', ' ', ',', ':', '[', ']', '{', '}', "'", 'é', '€', '😀', '"', '\\', '\n', '\u0001'];

export const textOf = (value: Json): Bytes => Bytes.of(JSON.stringify(value));
const innerTextOf = (value: Json): Bytes => Bytes.of(JSON.stringify(value).slice(1, -1));

export function randomJson(random: Random, size: number): Json {
  const kind = size < 2 ? random.below(3) : 2 + random.below(5);
  if (kind === 0) return [null, true, false, [], {}][random.below(5)];
  if (kind === 1) return (random.below(4000) - 2000) / 4;
  if (kind === 2) return randomString(random, random.below(4 + 3 * size));
  const length = 1 + random.below(random.below(2) === 0 ? 3 : size);
  const values = Array.from({ length }, () => randomJson(random, Math.floor((size - 1) / length)));
  return kind < 5 ? values : Object.fromEntries(values.map((value) => [randomName(random), value]));
}

function randomString(random: Random, length: number): string {
  return Array.from({ length }, () => CHARACTERS[random.below(CHARACTERS.length)]).join('');
}

function randomName(random: Random): string {
  return random.below(8) === 0 ? randomString(random, random.below(4)) : `n${random.below(1000)}`;
}

export function openIn(keyspace: Keyspace, document = new JsonDocument(keyspace), key = KEY): JsonDocument {
  const database = keyspace.database(0);
  document.open(database, key, database.peek(key));
  return document;
}

export class Modelled {
  readonly random: Random;
  readonly keyspace: Keyspace;
  readonly document: JsonDocument;
  /** Its only element is the model. */
  private readonly holder: Json[] = [];

  constructor(seed: number, shape: Shape) {
    const shaped = { ...jsonType, cursor: (keyspace: Keyspace) => new JsonDocument(keyspace, shape) };
    this.random = new Random(seed);
    this.keyspace = new Keyspace(
      { random: new Random(seed) },
      VALUE_TYPES.map((type) => (type === jsonType ? shaped : type)),
    );
    this.document = openIn(this.keyspace, shaped.cursor(this.keyspace));
  }

  get text(): string {
    return JSON.stringify(this.holder[0]);
  }

  set(value: Json): void {
    this.holder[0] = value;
    openIn(this.keyspace, this.document).replace(ROOT, textOf(value));
  }

  /** Finds some values, which may be nested, and then changes them from the last to the first, as a command does. */
  change(matches = 1 + this.random.below(4)): void {
    const places = new Map(Array.from({ length: matches }, () => this.randomPlace()).map((each) => [each.ref, each]));
    for (const place of [...places.values()].sort((a, b) => b.ref - a.ref)) this.changeAt(place);
  }

  /** Reads everything in all ways. */
  check(value = this.holder[0], ref = ROOT, depth = 0): void {
    const { values } = this.document;
    assert.equal(values.text(ref).toString(), JSON.stringify(value));
    assert.equal(values.size(ref), values.text(ref).length);
    assert.equal(values.depth(ref), depth);
    assert.equal(values.kind(ref), kindOf(value));
    assert.equal(values.isTrue(ref), value === true);
    if (typeof value === 'number') assert.equal(values.number(ref), value);
    if (typeof value === 'string') {
      assert.equal(values.string(ref).toString(), value);
      assert.equal(values.length(ref), Buffer.byteLength(value));
    }
    if (typeof value !== 'object' || value === null) return;
    let next = values.first(ref);
    for (const [key, child] of Object.entries(value)) {
      if (!Array.isArray(value)) {
        assert.equal(values.string(next).toString(), key);
        next = values.valueAfter(next);
      }
      assert.equal(this.childOf(ref, key), next);
      this.check(child, next, depth + 1);
      next = values.next(next);
    }
    assert.equal(next, NONE);
    assert.equal(values.length(ref), Object.keys(value).length);
    assert.equal(this.childOf(ref, String(values.length(ref))), NONE);
  }

  checkNothingLeft(): void {
    this.keyspace.database(0).delete(KEY);
    this.keyspace.reclaim(() => false);
    assert.equal(this.keyspace.arena.usedBytes, 0);
  }

  private childOf(ref: Ref, key: string): Ref {
    const { values } = this.document;
    return values.kind(ref) === 'array' ? values.element(ref, Number(key)) : values.member(ref, innerTextOf(key));
  }

  private randomPlace(place: Place = { ref: ROOT, parent: this.holder, key: '0' }): Place {
    const value = Reflect.get(place.parent, place.key) as Json;
    if (typeof value !== 'object' || value === null || this.random.below(3) === 0) return place;
    const keys = Object.keys(value);
    if (keys.length === 0) return place;
    const key = keys[this.random.below(keys.length)];
    return this.randomPlace({ ref: this.childOf(place.ref, key), parent: value, key });
  }

  /** The model changes after the document, so that it stays as it is if the document throws. */
  private changeAt({ ref, parent, key }: Place): void {
    const { document, random } = this;
    const value = Reflect.get(parent, key) as Json;
    const fresh = randomJson(random, random.below(4) === 0 ? random.below(40) : 1);
    const choice = ref === ROOT ? 3 : random.below(6);
    if (choice < 2) {
      document.remove(ref);
      if (Array.isArray(parent)) parent.splice(Number(key), 1);
      else Reflect.deleteProperty(parent, key);
    } else if (choice > 2 && typeof value === 'string') {
      const tail = randomString(random, random.below(30));
      document.append(ref, textOf(tail));
      Reflect.set(parent, key, value + tail);
    } else if (choice === 2 || typeof value !== 'object' || value === null) {
      document.replace(ref, textOf(fresh));
      Reflect.set(parent, key, fresh);
    } else if (Array.isArray(value)) {
      this.changeArray(ref, value, fresh);
    } else {
      const name = randomName(random);
      assert.equal(this.childOf(ref, name) !== NONE, name in value);
      if (name in value) return;
      document.addMember(ref, innerTextOf(name), textOf(fresh));
      value[name] = fresh;
    }
  }

  private changeArray(ref: Ref, array: Json[], fresh: Json): void {
    const { document, random } = this;
    const index = [0, array.length, random.below(array.length + 1)][random.below(3)];
    if (random.below(5) > 0) {
      const added = Array.isArray(fresh) && fresh.length > 0 ? fresh : [fresh];
      document.insert(ref, index, innerTextOf(added));
      array.splice(index, 0, ...added);
      return;
    }
    const count = random.below(array.length - index + 1);
    document.removeRange(ref, index, count);
    array.splice(index, count);
  }
}

function kindOf(value: Json): string {
  if (value === null) return 'null';
  return Array.isArray(value) ? 'array' : Number.isInteger(value) ? 'integer' : typeof value;
}
