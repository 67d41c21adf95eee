/**
 * StreamCheck: which listpacks are valid nodes of a stream, and in which order.
 */
import { describe, expect, test } from 'vitest';
import { Bytes } from '../../../src/base';
import { ListpackBuilder } from '../../../src/storage/rdb/listpack-builder';
import { StreamCheck } from '../../../src/values/stream/stream-check';
import { StreamId } from '../../../src/values/stream/stream-id';
import { bytes } from '../store';

const check = new StreamCheck();

function node(line: string): Bytes {
  const builder = new ListpackBuilder(0);
  for (const element of line.split(' ')) builder.append(bytes(element));
  return builder.finish();
}

function id(text: string): StreamId {
  const made = new StreamId();
  expect(made.parse(bytes(text))).toBe(true);
  return made;
}

/** Whether these nodes, given by id and elements, form a valid stream. */
function takes(...nodes: [string, string][]): boolean {
  check.start();
  return nodes.every(([nodeId, line]) => check.accepts(id(nodeId), node(line)));
}

/**
 * Elements of a node: entries, deleted entries, number of master names, names, 0. Then for each entry: flags,
 * ms, sequence, [number of fields, names and] values, number of elements.
 */
const ONE = '1 0 1 a 0 2 0 0 v 4';
const TWO = '2 0 1 a 0 2 0 0 v 4 0 5 1 1 b v 6';

describe('a node', () => {
  test.each([
    [ONE, 1],
    [TWO, 2],
    ['1 1 1 a 0 3 0 0 v 4 2 1 0 v 4', 1],
    ['0 1 1 a 0 3 0 0 v 4', 0],
    ['1 0 2 a b 0 2 0 9223372036854775807 v w 5', 1],
    ['1 0 0 0 2 0 0 3', 1],
  ])('may be %s', (line, entries) => {
    expect(takes(['5-1', line])).toBe(true);
    expect(check.entries).toBe(entries);
  });

  test.each([
    ['has no entries', '0 0 1 a 0'],
    ['has fewer names than it says', '1 0 1 a 1 2 0 0 v 4'],
    ['has more names than elements', '1 0 99 a 0 2 0 0 v 4'],
    ['has a negative number of names', '1 0 -1 0 2 0 0 v 4'],
    ['counts more entries than it has', '2 0 1 a 0 2 0 0 v 4'],
    ['counts fewer entries than it has', '0 0 1 a 0 2 0 0 v 4'],
    ['counts a deleted entry as an existing one', '1 0 1 a 0 3 0 0 v 4'],
    ['has a count that is not a number', 'x 0 1 a 0 2 0 0 v 4'],
    ['has unknown flags', '1 0 1 a 0 6 0 0 v 4'],
    ['has flags that are not a number', '1 0 1 a 0 x 0 0 v 4'],
    ['has an id that is not a number', '1 0 1 a 0 2 x 0 v 4'],
    ['has an entry with an id below its own', '1 0 1 a 0 2 -1 0 v 4'],
    ['has an id twice', '2 0 1 a 0 2 0 0 v 4 2 0 0 w 4'],
    ['has ids that descend', '2 0 1 a 0 2 7 0 v 4 2 6 0 w 4'],
    ['has an entry without values', '1 0 1 a 0 2 0 0'],
    ['has an entry with a value too many', '1 0 1 a 0 2 0 0 v w 4'],
    ['has a wrong number of elements', '1 0 1 a 0 2 0 0 v 5'],
    ['has an entry of fewer fields than it says', '1 0 1 a 0 0 0 0 2 b v 6'],
  ])('is refused if it %s', (_, line) => {
    expect(takes(['5-1', line])).toBe(false);
  });
});

describe('nodes', () => {
  test('must be in the order of their ids', () => {
    expect(takes(['5-1', ONE], ['5-2', ONE])).toBe(true);
    expect(takes(['5-1', TWO], ['10-3', TWO])).toBe(true);
    expect(check.entries).toBe(4);
    expect(check.lastId.toString()).toBe('15-4');
  });

  test('must not overlap', () => {
    expect(takes(['5-1', ONE], ['5-1', ONE])).toBe(false);
    expect(takes(['5-1', ONE], ['4-9', ONE])).toBe(false);
    // The id of the second node is below the last entry of the first one, 10-2, but its own entry is above
    // it.
    expect(takes(['5-1', TWO], ['9-0', '1 0 1 a 0 2 3 0 v 4'])).toBe(false);
  });

  test('may have the smallest id', () => {
    expect(takes(['0-0', ONE])).toBe(true);
    expect(takes(['0-0', ONE], ['0-0', ONE])).toBe(false);
  });
});
