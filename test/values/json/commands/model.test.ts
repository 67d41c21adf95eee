import { expect, test } from 'vitest';
import { Random } from '../../../../src/base';
import { rounds } from '../../../rounds';
import { JournaledNode, replayed } from '../../../nodes/server/journaled';
import { clientOf } from './client';
import { areEqual, childrenOf, Generator, textOf, within, type Place } from './model';

interface Turn {
  readonly root: Place;
  readonly matches: Place[];
  readonly given: Place;
  readonly index: number;
}

/** Changes the model. Returns the arguments after the path and the reply, or null if the command does not fit. */
type Command = (turn: Turn) => [args: (string | number)[], reply: string] | null;

const NULL = '$-1';
const list = (items: string[]): string => [`*${items.length}`, ...items].join(' ');

function outermost(places: Place[]): Place[] {
  const inner = new Set(places.flatMap((place) => within(place).slice(1)));
  return [...new Set(places)].filter((place) => !inner.has(place));
}

/** Inner arrays come first. */
function eachArray({ matches }: Turn, change: (array: Place[]) => string): string {
  const results = matches.map(() => NULL);
  const sizes = matches.map((place) => within(place).length);
  for (const [i, { value }] of [...matches.entries()].sort(([a], [b]) => sizes[a] - sizes[b])) {
    if (Array.isArray(value)) results[i] = change(value);
  }
  return list(results);
}

function merge(place: Place, patch: Place): Place {
  if (!(patch.value instanceof Map)) return Object.assign(place, structuredClone(patch));
  if (!(place.value instanceof Map)) place.value = new Map();
  for (const [name, member] of patch.value) {
    if (member.value === null) place.value.delete(name);
    else place.value.set(name, merge(place.value.get(name) ?? { value: null }, member));
  }
  return place;
}

const set: Command = ({ matches, given }) => {
  for (const place of matches) place.value = structuredClone(given.value);
  return matches.length === 0 ? null : [[textOf(given)], '+OK'];
};

const COMMANDS: Record<string, Command> = {
  SET: set,
  MSET: set,
  MERGE({ matches, given }) {
    // An array of the patch could bring back the index of a later match, which the model does not follow.
    if (matches.length === 0 || (textOf(given).includes('[') && outermost(matches).length < matches.length))
      return null;
    for (const place of matches) merge(place, given);
    return [[textOf(given)], '+OK'];
  },
  DEL({ root, matches }) {
    const gone = new Set(outermost(matches));
    for (const place of within(root)) {
      if (Array.isArray(place.value)) place.value = place.value.filter((child) => !gone.has(child));
      else if (place.value instanceof Map)
        place.value = new Map([...place.value].filter(([, child]) => !gone.has(child)));
    }
    return [[], `:${gone.size}`];
  },
  CLEAR({ matches }) {
    const full = outermost(matches).filter((place) =>
      typeof place.value === 'number' ? place.value !== 0 : childrenOf(place).length > 0,
    );
    for (const place of full)
      place.value = Array.isArray(place.value) ? [] : place.value instanceof Map ? new Map() : 0;
    return [[], `:${full.length}`];
  },
  NUMINCRBY: ({ matches, index }) => [
    [index],
    JSON.stringify(matches.map((place) => (typeof place.value === 'number' ? (place.value += index) : null))),
  ],
  TOGGLE: ({ matches }) => [
    [],
    list(
      matches.map((place) => (typeof place.value === 'boolean' ? `:${Number((place.value = !place.value))}` : NULL)),
    ),
  ],
  STRAPPEND: ({ matches }) => [
    ['"\\u00e9\\n"'],
    list(
      matches.map((place) =>
        typeof place.value === 'string' ? `:${Buffer.byteLength((place.value += 'é\n'))}` : NULL,
      ),
    ),
  ],
  OBJLEN: ({ matches }) => [[], list(matches.map(({ value }) => (value instanceof Map ? `:${value.size}` : NULL)))],
  ARRAPPEND: (turn) => [
    [textOf(turn.given), 1],
    eachArray(turn, (array) => `:${array.push(structuredClone(turn.given), { value: 1 })}`),
  ],
  ARRINSERT(turn) {
    const { matches, index, given } = turn;
    const args = [index, textOf(given)];
    if (matches.some(({ value }) => Array.isArray(value) && value.length < Math.abs(index)))
      return [args, '-ERR index out of bounds'];
    const reply = eachArray(turn, (array) => {
      array.splice(index, 0, structuredClone(given));
      return `:${array.length}`;
    });
    return [args, reply];
  },
  ARRPOP: (turn) => [
    [turn.index],
    eachArray(turn, (array) => array.splice(Math.min(turn.index, array.length - 1), 1).map(textOf)[0] ?? NULL),
  ],
  ARRTRIM: (turn) => [
    [turn.index, 20],
    eachArray(turn, (array) => `:${array.push(...array.splice(0).slice(turn.index, 21))}`),
  ],
  ARRINDEX: (turn) => [
    [textOf(turn.given)],
    eachArray(turn, (array) => `:${array.findIndex(({ value }) => areEqual(value, turn.given.value))}`),
  ],
};

test.each([
  { size: 25, documents: rounds(25, 200) },
  { size: 900, documents: rounds(2, 15) },
])('paths and writes agree with the model and with a replay, on documents of $size values', ({ size, documents }) => {
  const generator = new Generator(new Random(Number(process.env.SEED ?? 1)));
  const master = new JournaledNode();
  const say = clientOf(master);
  for (let key = 0; key < documents; key++) {
    const root = generator.place(size);
    say('JSON.SET', key, '$', textOf(root));
    for (let i = 0; i < 20 && childrenOf(root).length > 0 && within(root).length < 10 * size; i++) {
      const [steps, select] = generator.steps(generator.pick([1, 2, 2, 3]));
      const matches = select(root, root);
      expect(say('JSON.GET', key, `$${steps}`), steps).toBe(textOf({ value: matches }));
      const [name, command] = generator.pick(Object.entries(COMMANDS));
      const outcome = command({
        root,
        matches,
        given: generator.place(generator.pick([0, 5])),
        index: generator.index(),
      });
      if (outcome === null) continue;
      const words = [`JSON.${name}`, key, `$${steps}`, ...outcome[0]];
      expect(say(...words), words.join(' ')).toBe(outcome[1]);
      expect(say('JSON.GET', key), words.join(' ')).toBe(childrenOf(root).length === 0 ? NULL : textOf(root));
    }
  }
  const sayToCopy = clientOf(replayed(master.taken(), 0));
  for (let key = 0; key < documents; key++) expect(sayToCopy('JSON.GET', key)).toBe(say('JSON.GET', key));
});

test('the options of JSON.GET lay a document out as JSON.stringify does', () => {
  const generator = new Generator(new Random(2));
  const say = clientOf(new JournaledNode());
  for (const size of [0, 1, 3, 10, 50, 900]) {
    const laidOut = JSON.stringify(JSON.parse(textOf(generator.place(size))), null, '\t');
    say('JSON.SET', 'k', '$', laidOut);
    expect(say('JSON.GET', 'k', 'INDENT', '\t', 'NEWLINE', '\n', 'SPACE', ' ')).toBe(laidOut);
  }
});
