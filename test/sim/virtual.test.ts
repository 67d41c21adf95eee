/** The time and the network on which other tests rely. */
import { expect, test } from 'vitest';
import { Random } from '../../src/base';
import type { Connection } from '../../src/net';
import { VirtualNetwork } from './virtual-network';
import { VirtualTime } from './virtual-time';

test('timers run up to the end of a run, and once after a freeze', () => {
  const time = new VirtualTime();
  const seen: number[] = [];
  const cancel = time.timers.every(10, () => seen.push(time.nowMs));
  time.run(20);
  time.freeze(100);
  time.run(15);
  cancel();
  time.run(100);
  expect([seen, time.nowMs]).toEqual([[10, 20, 120, 130], 235]);
});

test('bytes keep their order whenever a cut ends', () => {
  for (let cutMs = 99; cutMs < 104; cutMs += 0.25) {
    const time = new VirtualTime();
    const network = new VirtualNetwork(time, new Random(1), 2);
    const address = { host: 'server', port: 1 };
    let text = '';
    let connection!: Connection;
    const handler = { received: (bytes: Uint8Array) => (text += Buffer.from(bytes).toString()), closed() {} };
    network.pieceBytes = () => 1;
    void network.newHost(1).listen(address, {}, () => handler);
    network.newHost(2).connect(address, handler, (opened) => (connection = opened));
    time.run(10);
    network.separate(1, 2);
    connection.write(Buffer.from('abcdefghijklmnop'));
    time.run(cutMs);
    expect(text).toBe('');
    network.healAll();
    time.run(200);
    expect(text).toBe('abcdefghijklmnop');
  }
});
