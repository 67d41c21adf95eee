import { expect, onTestFinished, test } from 'vitest';
import { CommandParser, defaultProtocolLimits, encodeCommand } from '../../../src/resp';
import { Replayer } from '../../../src/nodes/server/replay';
import { TestNode } from './nodes';

test('a replay is not subject to the limits for clients', async () => {
  const server = new TestNode({ 'proto-max-bulk-len': '1mb', 'lua-memory-limit': '1mb' });
  onTestFinished(() => server.node.stop());
  const say = server.client();
  const replayer = new Replayer(server.node);
  const parser = new CommandParser(defaultProtocolLimits());
  for (const line of [
    'SETRANGE a 1999999 x',
    'APPEND a y',
    'SETBIT b 16000000 1',
    'BITFIELD c SET u8 16000000 1',
    "EVAL redis.call('SET','d',string.rep('x',30000000):sub(1,2000001)) 0",
  ]) {
    await expect(say(line)).rejects.toThrow(/maximum|range|memory/);
    const bytes = encodeCommand(line.split(' '));
    parser.feed(bytes, 0, bytes.length);
    parser.next();
    expect(replayer.execute(parser), line).toBeNull();
    parser.next();
  }
  for (const key of 'abcd') expect(await say(`STRLEN ${key}`)).toBe(2_000_001);
});
