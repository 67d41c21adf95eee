/**
 * The data that the widest calls find. Element i has the name `e<i>`, and in a stream the ID `<i + 1>-1`. Each stream has
 * the group `group`, whose consumer `e0` has read the first half of it.
 */
export type Words = readonly string[];

export const DATA_TYPES = [
  'string',
  'list',
  'hash',
  'set',
  'sorted-set',
  'stream',
  'geo',
  'hyperloglog',
  'bloom',
  'json',
] as const;
export type DataType = (typeof DATA_TYPES)[number];

export interface Fixture {
  readonly type: DataType;
  /** The keys are `<keyPrefix>0`, `<keyPrefix>1`, and so on. */
  readonly keyPrefix: string;
  readonly keys: number;
  /** The elements of each key, or the bytes of a string. */
  readonly elements: number;
}

const ELEMENTS_PER_COMMAND = 1000;

const ADDITIONS: Record<
  Exclude<DataType, 'string' | 'stream' | 'json'>,
  [command: string, element: (i: number) => Words]
> = {
  list: ['RPUSH', (i) => [`e${i}`]],
  hash: ['HSET', (i) => [`e${i}`, '1']],
  set: ['SADD', (i) => [`e${i}`]],
  'sorted-set': ['ZADD', (i) => ['1', `e${i}`]],
  geo: ['GEOADD', (i) => [String((i % 1000) / 1000), String(i / 2 ** 20), `e${i}`]],
  bloom: ['BF.MADD', (i) => [`e${i}`]],
  hyperloglog: ['PFADD', (i) => [`e${i}`]],
};

export function* commandsOf({ type, keyPrefix, keys, elements }: Fixture): Generator<Words> {
  for (let i = 0; i < keys; i++) yield* fill(type, keyPrefix + i, elements);
}

function* fill(type: DataType, key: string, elements: number): Generator<Words> {
  if (type === 'string') {
    yield ['SET', key, '1'.repeat(elements)];
  } else if (type === 'json') {
    yield ['JSON.SET', key, '$', JSON.stringify(Array.from({ length: elements }, (_, i) => (i % 2 ? i : `e${i}`)))];
  } else if (type === 'stream') {
    for (let i = 0; i < elements; i++) yield ['XADD', key, `${i + 1}-1`, 'e0', '1'];
    yield ['XGROUP', 'CREATE', key, 'group', '0'];
    if (elements > 1) yield ['XREADGROUP', 'GROUP', 'group', 'e0', 'COUNT', String(elements >> 1), 'STREAMS', key, '>'];
  } else {
    const [command, element] = ADDITIONS[type];
    for (let first = 0; first < elements; first += ELEMENTS_PER_COMMAND) {
      const length = Math.min(ELEMENTS_PER_COMMAND, elements - first);
      yield [command, key, ...Array.from({ length }, (_, i) => element(first + i)).flat()];
    }
  }
}
