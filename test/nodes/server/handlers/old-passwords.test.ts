import { expect, test } from 'vitest';
import { JournaledNode } from '../journaled';

test.each(['ACL SETUSER default >new', 'CONFIG SET requirepass new requirepass-alternate old'])(
  'after %s, CLIENT LIST shows who has the old password',
  (line) => {
    const server = new JournaledNode(1, { requirepass: 'old' });
    const [admin, worker] = [server.client(), server.client()];
    const namesWithOld = () =>
      admin
        .say('CLIENT', 'LIST')
        .split('\n')
        .filter((client) => / password=old\b/.test(client))
        .map((client) => / name=(\S*)/.exec(client)![1])
        // The connection that asks has no name.
        .filter(Boolean);
    admin.say('AUTH', 'old');
    worker.say('HELLO', '2', 'AUTH', 'default', 'old', 'SETNAME', 'worker');
    expect(namesWithOld()).toEqual([]);
    admin.say(...line.split(' '));
    expect(namesWithOld()).toEqual(['worker']);
    expect(worker.say('CLIENT', 'INFO')).not.toContain('password');
    worker.say('AUTH', 'new');
    expect(namesWithOld()).toEqual([]);
  },
);
