import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { makeFolder } from '../../harness/folder';
import { TestNode } from './nodes';

test.each(['PING', 'INCR n'])('the commands after REPLICAOF see the role, in a transaction with %s', async (first) => {
  const folder = makeFolder();
  const file = join(folder, 'redis.conf');
  writeFileSync(file, '');
  const server = new TestNode({ 'replica-read-only': 'no' }, file);
  onTestFinished(() => server.node.stop());
  server.node.replication.replicaRole.connect = () => undefined;
  const say = server.client();
  const change = async (...changes: string[]): Promise<string[]> => {
    const looks = ['CONFIG REWRITE', 'ROLE', 'INFO replication', 'CONFIG GET replicaof'];
    for (const line of ['MULTI', first, ...changes, ...looks]) await say(line);
    const [role, info, setting] = ((await say('EXEC')) as [unknown]).slice(-3).map(String);
    const saved = /^replicaof (.*)/m.exec(readFileSync(file, 'utf8'))?.[1] ?? '';
    return [role.split(',')[0], /role:(\w+)/.exec(info)![1], setting.split(',')[1], saved, server.node.roleMark];
  };
  expect(await change('SLAVEOF 127.0.0.1 1')).toEqual(['slave', 'slave', '127.0.0.1 1', '127.0.0.1 1', 'S']);
  expect(await change('SLAVEOF NO ONE')).toEqual(['master', 'master', '', '', 'M']);
  expect(await change('SLAVEOF 127.0.0.1 1', 'SLAVEOF NO ONE')).toEqual(['master', 'master', '', '', 'M']);
});
