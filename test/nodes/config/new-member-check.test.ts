/**
 * Which servers may become members, by their INFO.
 */
import { expect, test } from 'vitest';
import { ConfigState, type ServerDialer } from '../../../src/nodes/config';
import { checkNewMember, type NewMember, type Finding } from '../../../src/nodes/config/failover/new-member-check';
import { VirtualTime } from '../../sim/virtual-time';

const RUN = 'a'.repeat(40);
const FIT = `# Server\r\nrun_id:${RUN}\r\nloading:0\r\ncluster_enabled:0\r\nrole:master\r\n`;
const HERE = { host: 'h', port: 1, group: 1 };
const STATE = ConfigState.empty.with({ clusterId: 'ours', members: new Map([['m:2', { id: 'm:2', runId: 'twin' }]]) });
const MASTER = { host: 'm', port: 2 };

/** The result for a server that answers INFO with `info`; null: it never answers. */
function finding(info: string | Error | null, entrant: Partial<NewMember> = {}, sent: string[] = []): Finding {
  const time = new VirtualTime();
  const dial: ServerDialer = (_, events) => {
    time.after(1, () => events.opened());
    return {
      command: (words, done) => {
        sent.push(words.join(' '));
        if (info !== null) done(info);
      },
      close: () => undefined,
    };
  };
  let found: Finding | null = null;
  checkNewMember(
    { world: time, dial, state: STATE },
    { ...HERE, master: null, isForced: false, ...entrant },
    (each) => (found = each),
  );
  time.run(3000);
  return found!;
}

test.each([
  ['a server', FIT, {}, { isFit: true, engine: 'redis', runId: RUN }],
  ['a managed server of ours', `${FIT}slotcache_managed:1\r\n`, {}, { isFit: true, engine: 'slotcache', runId: RUN }],
  ['a server that never answers', null, {}, { isFit: false, message: 'h:1 does not answer within 2000 ms' }],
  ['a server that wants a password', new Error('NOAUTH'), {}, { message: 'h:1 does not answer INFO: NOAUTH' }],
  ['something that is not a server', 'hello', {}, { isFit: false, code: 'REFUSED' }],
  [
    'a node of a Redis Cluster',
    `${FIT.replace('enabled:0', 'enabled:1')}`,
    {},
    { message: 'h:1 is a node of a Redis Cluster' },
  ],
  ['a server that is loading', FIT.replace('loading:0', 'loading:1'), {}, { isFit: false, code: 'REFUSED' }],
  ['a master with data', `${FIT}db0:keys=1\r\n`, {}, { isFit: true }],
  ['a replica without data', FIT, { master: MASTER }, { isFit: true }],
  ['a replica with data', `${FIT}db0:keys=1\r\n`, { master: MASTER }, { isFit: false, code: 'UNSAFE' }],
  ['a replica with data, forced', `${FIT}db0:keys=1\r\n`, { master: MASTER, isForced: true }, { isFit: true }],
  [
    'a replica of that master',
    `${FIT.replace('role:master', 'role:slave')}master_host:m\r\nmaster_port:2\r\ndb0:keys=1\r\n`,
    { master: MASTER },
    { isFit: true },
  ],
] as const)('%s', (_, info, entrant, expected) => {
  expect(finding(info, entrant)).toMatchObject(expected);
});

test('a server that cannot be reached', () => {
  const time = new VirtualTime();
  const dial: ServerDialer = (_, events) => {
    events.closed(true, 'ECONNREFUSED');
    return { command: () => undefined, close: () => undefined };
  };
  let found: Finding | null = null;
  checkNewMember(
    { world: time, dial, state: STATE },
    { ...HERE, master: null, isForced: false },
    (each) => (found = each),
  );
  expect(found).toMatchObject({ isFit: false, message: 'h:1 cannot be reached: ECONNREFUSED' });
});

test.each([
  ['of another cluster', 'slotcache_cluster:theirs', false, /slotcache configs recover.*FORCE/, false],
  ['of another cluster, forced', 'slotcache_cluster:theirs', true, /^fit$/, true],
  ['of this group', 'slotcache_cluster:ours\r\nslotcache_data_group:1', false, /^fit$/, false],
  ['of another group', 'slotcache_data_group:2', false, /^fit$/, true],
  ['with data of another group', 'slotcache_data_group:2\r\ndb0:keys=1', false, /has data/, false],
  ['that is a member already', 'slotcache_data_group:2\r\nrun_id:twin', true, /member as m:2/, false],
])('a node %s', (_, fields, isForced, outcome, forgets) => {
  const sent: string[] = [];
  const found = finding(`${FIT}${fields}\r\n`, { master: MASTER, isForced }, sent);
  expect(found.isFit ? 'fit' : found.message).toMatch(outcome);
  expect(sent.includes('SLOTCACHE FORGET')).toBe(forgets);
});
