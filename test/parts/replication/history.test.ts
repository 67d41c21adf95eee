/**
 * Replication histories: the ids of streams, and the offsets where they fork.
 */
import { describe, expect, it } from 'vitest';
import { Random } from '../../../src/base';
import { History, isStreamId, NO_OFFSET } from '../../../src/parts/replication';
import { NO_STREAM } from '../../../src/parts/replication/history';

describe('a history', () => {
  it('begins with an id of its own', () => {
    const history = new History(new Random(1));
    expect(isStreamId(history.id)).toBe(true);
    expect(new History(new Random(2)).id).not.toBe(history.id);
    expect([history.formerId, history.formerEnd]).toEqual([NO_STREAM, NO_OFFSET]);
  });

  it('covers every offset of its own stream, and none of another', () => {
    const history = new History(new Random(1));
    expect(history.covers(history.id, 10 ** 12)).toBe(true);
    expect(history.covers('a'.repeat(40), 0)).toBe(false);
    expect(history.covers(NO_STREAM, 0)).toBe(false);
  });

  it('covers the former stream up to the fork offset', () => {
    const history = new History(new Random(1));
    const former = history.id;
    history.part(100);
    expect(history.id).not.toBe(former);
    expect(history.covers(former, 100)).toBe(true);
    expect(history.covers(former, 101)).toBe(false);
    history.part(50, 'b'.repeat(40));
    expect([history.covers(former, 50), history.covers(former, 51)]).toEqual([true, false]);
    expect(history.covers('b'.repeat(40), 1000)).toBe(true);
  });

  it('forgets the former stream when it follows another one or starts again', () => {
    const history = new History(new Random(1));
    const first = history.id;
    history.part(100);
    history.follow('c'.repeat(40));
    expect(history.covers(first, 1)).toBe(false);
    history.begin();
    expect(history.covers('c'.repeat(40), 1)).toBe(false);
  });
});
