import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { splitArguments } from '../../../src/base';
import { ConfigState } from '../../../src/public/config';
import { perform, viewMessage } from '../../../src/nodes/config/api/commands';
import { refusalText, type ConfigReply } from '../../../src/nodes/config/api/config-reply';
import { type ConfigCommand } from '../../../src/nodes/config/state/records';
import { NO_STATUS, type ClusterStatus } from '../../../src/nodes/config/api/cluster-status';
import { ClusterView } from '../../../src/slots';

/** Runs commands one after the other on one state, like a config server. */
class Session {
  state = ConfigState.empty;

  play(line: string, status?: ClusterStatus): unknown {
    const reply = this.ask(line, status);
    if (reply.kind === 'value') return reply.value;
    if (reply.kind === 'error') return `-${reply.text}`;
    const command = commandIn(reply);
    if (command === null) return reply;
    const result = this.state.apply(command, { atMs: 1000 + this.state.view.version, by: 'tester' });
    if (!result.accepted) return `-${refusalText(result)}`;
    this.state = result.state;
    return result.event.version;
  }

  ask(line: string, status?: ClusterStatus): ConfigReply {
    const words = (splitArguments(Buffer.from(line)) ?? []).map(String);
    return perform(this.state, words, status);
  }

  /** Returns each line with its reply. */
  transcript(lines: string): string {
    return lines
      .trim()
      .split('\n')
      .map((line) => `${line.trim()}\n  ${JSON.stringify(this.play(line))}`)
      .join('\n');
  }
}

/** The proposed command, as if every server had passed the check of new members. */
function commandIn(reply: ConfigReply): ConfigCommand | null {
  if (reply.kind === 'propose') return reply.command;
  if (reply.kind !== 'operate' || reply.operation.does !== 'add-member') return null;
  const { does, group, member, engine } = reply.operation;
  return { does, group, member, engine: engine ?? 'redis', runId: '' };
}

const SETUP = `
  GROUP CREATE 1
  group create 2
  GROUP ADD 1 10.0.0.1 6379 ZONE a
  GROUP ADD 1 10.0.0.2 6379 role REPLICA zone b
  GROUP ADD 2 10.0.0.3 6379
  SLOTS SPREAD 1 2`;

describe('the commands', () => {
  test('set up a cluster and show it', () => {
    const session = new Session();
    session.transcript(SETUP);
    expect(
      session.transcript(`
        GROUP LIST
        SLOTS LIST
        SLOTS ASSIGN 0-9 2
        SLOTS ASSIGN 0-9 2 FORCE
        SLOTS ASSIGN 0 1 force
        SLOTS LIST
        GROUP REMOVE 1 10.0.0.1:6379
        GROUP REMOVE 1 10.0.0.2:6379
        GROUP DELETE 2
        SLOTS SPREAD 1
        SLOTS SPREAD 1 FORCE
        GROUP REMOVE 2 10.0.0.3:6379
        GROUP DELETE 2
        EVENTS 3
        EVENTS 0
        VIEW GET`),
    ).toMatchInlineSnapshot(`
      "GROUP LIST
        [{"id":1,"engine":"redis","state":"serving","epoch":1,"slots":512,"weight":100,"automatic-failover":"on","members":[{"id":"10.0.0.1:6379","role":"master","zone":"a"},{"id":"10.0.0.2:6379","role":"replica","zone":"b"}]},{"id":2,"engine":"redis","state":"serving","epoch":2,"slots":512,"weight":100,"automatic-failover":"on","members":[{"id":"10.0.0.3:6379","role":"master","zone":""}]}]
      SLOTS LIST
        [{"from":0,"to":511,"group":1},{"from":512,"to":1023,"group":2}]
      SLOTS ASSIGN 0-9 2
        "-UNSAFE 10 slots would change owner but their data would stay behind; FORCE does it anyway"
      SLOTS ASSIGN 0-9 2 FORCE
        7
      SLOTS ASSIGN 0 1 force
        8
      SLOTS LIST
        [{"from":0,"to":0,"group":1},{"from":1,"to":9,"group":2},{"from":10,"to":511,"group":1},{"from":512,"to":1023,"group":2}]
      GROUP REMOVE 1 10.0.0.1:6379
        "-REFUSED 10.0.0.1:6379 is the master of group 1, which still has replicas"
      GROUP REMOVE 1 10.0.0.2:6379
        9
      GROUP DELETE 2
        "-REFUSED group 2 still owns 521 slots; give them to another group first"
      SLOTS SPREAD 1
        "-UNSAFE 521 slots would change owner but their data would stay behind; FORCE does it anyway"
      SLOTS SPREAD 1 FORCE
        10
      GROUP REMOVE 2 10.0.0.3:6379
        11
      GROUP DELETE 2
        12
      EVENTS 3
        [{"version":12,"at-ms":1011,"by":"tester","text":"GROUP DELETE 2"},{"version":11,"at-ms":1010,"by":"tester","text":"GROUP REMOVE 2 10.0.0.3:6379"},{"version":10,"at-ms":1009,"by":"tester","text":"SLOTS SPREAD 1 FORCE"}]
      EVENTS 0
        []
      VIEW GET
        "{\\"version\\":12,\\"groups\\":[{\\"id\\":1,\\"epoch\\":1,\\"engine\\":\\"redis\\",\\"state\\":\\"serving\\",\\"members\\":[{\\"host\\":\\"10.0.0.1\\",\\"port\\":6379,\\"zone\\":\\"a\\",\\"role\\":\\"master\\"}]}],\\"slots\\":[[0,1023,1]]}""
    `);
  });

  test('are refused with an explanation if they are invalid', () => {
    expect(
      new Session().transcript(`
        NONSENSE
        VIEW
        VIEW "G\\r\\nT"
        VIEW GET now
        GROUP CREATE
        GROUP CREATE one
        GROUP CREATE 01
        GROUP CREATE -1
        GROUP CREATE 10000
        GROUP ADD 1 localhost 6379
        GROUP ADD 1 localhost 6379 ZONE
        GROUP ADD 1 localhost 6379 ZONE a ZONE b
        GROUP ADD 1 localhost 6379 COLOUR red
        GROUP ADD 1 localhost port
        SLOTS ASSIGN 0-99999 1
        SLOTS ASSIGN 5-1 1
        SLOTS ASSIGN all 1
        SLOTS ASSIGN 0-1 1
        SLOTS SPREAD
        SLOTS SPREAD FORCE
        SLOTS SPREAD 1 x
        EVENTS -1
        EVENTS 1 2
        VIEW SUBSCRIBE x`),
    ).toMatchInlineSnapshot(`
      "NONSENSE
        "-ERR unknown command 'NONSENSE', try HELP"
      VIEW
        "-ERR unknown command 'VIEW', try HELP"
      VIEW "G\\r\\nT"
        "-ERR unknown command 'VIEW G..T', try HELP"
      VIEW GET now
        "-ERR syntax error, usage: VIEW GET"
      GROUP CREATE
        "-ERR syntax error, usage: GROUP CREATE id"
      GROUP CREATE one
        "-ERR value is not an integer or out of range"
      GROUP CREATE 01
        "-ERR value is not an integer or out of range"
      GROUP CREATE -1
        "-ERR value is not an integer or out of range"
      GROUP CREATE 10000
        "-REFUSED a group is numbered 0 to 9999, not 10000"
      GROUP ADD 1 localhost 6379
        "-REFUSED there is no group 1"
      GROUP ADD 1 localhost 6379 ZONE
        "-ERR syntax error, usage: GROUP ADD id host port [ZONE zone] [ROLE master|replica] [ENGINE slotcache|redis] [FORCE] [NOCHECK]"
      GROUP ADD 1 localhost 6379 ZONE a ZONE b
        "-ERR syntax error, usage: GROUP ADD id host port [ZONE zone] [ROLE master|replica] [ENGINE slotcache|redis] [FORCE] [NOCHECK]"
      GROUP ADD 1 localhost 6379 COLOUR red
        "-ERR syntax error, usage: GROUP ADD id host port [ZONE zone] [ROLE master|replica] [ENGINE slotcache|redis] [FORCE] [NOCHECK]"
      GROUP ADD 1 localhost port
        "-ERR value is not an integer or out of range"
      SLOTS ASSIGN 0-99999 1
        "-ERR slots are written as one number or as from-to, and are 0 to 1023"
      SLOTS ASSIGN 5-1 1
        "-REFUSED slots are 0 to 1023 in ascending order, not 5 to 1"
      SLOTS ASSIGN all 1
        "-ERR slots are written as one number or as from-to, and are 0 to 1023"
      SLOTS ASSIGN 0-1 1
        "-REFUSED there is no group 1"
      SLOTS SPREAD
        "-ERR syntax error, usage: SLOTS SPREAD group [group ...] [FORCE]"
      SLOTS SPREAD FORCE
        "-ERR value is not an integer or out of range"
      SLOTS SPREAD 1 x
        "-ERR value is not an integer or out of range"
      EVENTS -1
        "-ERR value is not an integer or out of range"
      EVENTS 1 2
        "-ERR syntax error, usage: EVENTS [count]"
      VIEW SUBSCRIBE x
        "-ERR value is not an integer or out of range""
    `);
  });

  test('never let client input end an error line early', () => {
    const session = new Session();
    session.transcript(SETUP);
    expect(session.play('GROUP ADD 1 localhost 6379 ROLE "king\\r\\n+OK"')).toBe(
      '-REFUSED a role is master or replica, not king..+ok',
    );
    expect(session.play('GROUP REMOVE 1 "\\r\\n"')).toBe('-REFUSED .. is not a member of group 1');
  });

  test('subscribe and acknowledge for a connection', () => {
    const session = new Session();
    expect(session.ask('VIEW SUBSCRIBE -1')).toEqual({ kind: 'subscribe', version: -1 });
    expect(session.ask('view ack 7')).toEqual({ kind: 'acknowledge', version: 7 });
  });

  test('STATUS names the followers and the leader', () => {
    const session = new Session();
    session.transcript(SETUP);
    const status: ClusterStatus = {
      ...NO_STATUS,
      id: 2,
      leader: 1,
      term: 7,
      voters: [1, 2, 3],
      learners: [],
      followers: [{ name: 'proxy 10.0.0.9:6380', version: 5 }],
    };
    expect(session.play('STATUS', status)).toEqual({
      'cluster-id': '',
      'history-since': null,
      level: 0,
      'level-waits-for': [],
      verdict: 'degraded',
      problems: [1, 2].map((group) => expect.objectContaining({ group, health: 'no-failover' })),
      id: 2,
      leader: 1,
      term: 7,
      voters: [1, 2, 3],
      learners: [],
      version: 6,
      groups: 2,
      serving: 2,
      switching: 0,
      'failing-over': 0,
      members: 3,
      slots: 1024,
      proxies: 0,
      'automatic-failover': 'on',
      followers: [['proxy 10.0.0.9:6380', 5]],
    });
  });

  test('HELP shows every command as it is typed', () => {
    const help = new Session().play('HELP') as [string, string][];
    expect(help.map(([usage]) => usage)).toMatchInlineSnapshot(`
      [
        "VIEW GET",
        "VIEW SUBSCRIBE version",
        "VIEW ACK version",
        "GROUP CREATE id",
        "GROUP DELETE id",
        "GROUP ADD id host port [ZONE zone] [ROLE master|replica] [ENGINE slotcache|redis] [FORCE] [NOCHECK]",
        "GROUP REMOVE id host:port [FORCE]",
        "GROUP LIST",
        "GROUP SWITCH id [TO host:port] [FORCE] [EPOCH epoch]",
        "GROUP FAILOVER id [TO host:port] [FORCE]",
        "SLOTS ASSIGN from-to group [FORCE]",
        "SLOTS SPREAD group [group ...] [FORCE]",
        "SLOTS LIST",
        "SHAPE SET groups [REPLICAS count]",
        "SHAPE GET",
        "SHAPE BALANCED groups",
        "SHAPE DROP group",
        "GROUP JOIN id host port run-id [ZONE zone]",
        "NODE ADMIT host:port",
        "MACHINE LIST",
        "MACHINE RESERVE host",
        "MACHINE RENAME token former=new [former=new|id@new ...]",
        "MACHINE SET host [STATE active|draining|replaced|removed] [MEMORY bytes]",
        "RESTORE BEGIN",
        "RESTORE END",
        "RESTORE SHOW",
        "GROUP CONFIRMERS group epoch run-id number [word ...]",
        "SLOTS MOVE slots group [VIA host:port] [CLEAR]",
        "DATABASES MOVE database group [VIA host:port] [CLEAR]",
        "REBALANCE PLAN [BY slots|bytes|load] [GROUPS id,id,...]",
        "SHAPE PLAN groups [MAXMEMORY bytes]",
        "REBALANCE START basis plan [VIA host:port] [CLEAR]",
        "GROUP WEIGHT id weight",
        "GROUP DRAIN id [VIA host:port] [CLEAR]",
        "MOVE LIST",
        "MOVE REPORTS [count]",
        "MOVE CANCEL id|ALL",
        "MOVE PAUSE [NOW]",
        "MOVE RESUME",
        "STRAYS LIST",
        "STRAYS MOVE [KEEP both|owner|stray]",
        "DATABASES LIST",
        "DATABASES SET database spread|split|whole [GROUP id]",
        "DATABASES DIVIDE database",
        "DATABASES FORGET database",
        "DATABASES KEEP database",
        "DATABASES NOTE database transaction|command|script example",
        "SLOTS RULES [EXACT]",
        "SLOTS SET-RULES [rule ...] [FORCE] [EXACT]",
        "USER LIST",
        "USER SET name [rule ...]",
        "USER DELETE name",
        "COMMON LIST",
        "COMMON DAEMONS",
        "COMMON SET setting|library|proxy-setting name content [NEW] [REPLACES version] [CLUSTER id] [UNANIMOUS]",
        "COMMON UNSET setting|library|proxy-setting name",
        "COMMON AWAIT [host:port]",
        "DUALWRITE START [FROM host:port] [TO host:port] [FORCE] [FEED feed] [SKIPUNKNOWNKEYS] [MASTERNAME name] [ACCESS json]",
        "DUALWRITE UPDATE url [FEED feed] [SKIPUNKNOWNKEYS] [MASTERNAME name] [ACCESS json]",
        "DUALWRITE FACTS",
        "DUALWRITE SET-MODE source-first|target-first [FORCE]",
        "DUALWRITE VERIFY",
        "DUALWRITE STOP [FORCE]",
        "DUALWRITE SHOW",
        "NODE LIST",
        "NODE ACCEPT host:port [FORCE]",
        "NODE ENDED run-id",
        "NODE BUSY run-id busy-ms",
        "NODE REPORT PROXY|CONFIG|MACHINE id json",
        "PROXY REGISTER run-id host:port [ZONE zone]",
        "PROXY DEREGISTER host:port",
        "PROXY LIST",
        "LEASE RENEW PROXY|SERVER|MIRROR run-id version [REPORT text] [HOMES] [CAPA names]",
        "FAILOVER PAUSE [group]",
        "FAILOVER RESUME [group]",
        "FAILOVER LIST",
        "FAILOVER REPORTS [count]",
        "EVENTS SUBSCRIBE",
        "EVENTS [count]",
        "SET name value",
        "SETTINGS",
        "CONFIG ADD id peer-host:port host:port [ZONE zone]",
        "CONFIG REMOVE id",
        "CONFIG LIST",
        "CONFIG LEADER id",
        "CLUSTER RECOVER [host:port ...] [VIEW json] [SETTINGS json] [ID cluster-id] [FORCE]",
        "ONCE request-id command [argument ...]",
        "STATUS",
        "TOP",
        "LOAD",
        "HELP",
      ]
    `);
  });

  test('subscribers get the view as JSON', () => {
    const session = new Session();
    session.transcript(SETUP);
    const message = viewMessage(session.state.view) as [string, number, string];
    expect(message.slice(0, 2)).toEqual(['view', 6]);
    expect(ClusterView.parse(message[2])).toEqual(session.state.view);
  });

  test('never throw, whatever is typed', async () => {
    const session = new Session();
    session.transcript(SETUP);
    const names = (session.play('HELP') as [string, string][]).flatMap(([usage]) => usage.split(/[ [\]]+/));
    const words = fc.oneof(fc.constantFrom(...names, '0', '1', '-1', '0-1023', 'FORCE', '__proto__'), fc.string());
    await fc.assert(
      fc.property(fc.array(words, { maxLength: 7 }), (list) => {
        const reply = perform(session.state, list);
        if (reply.kind === 'error') expect(reply.text).toMatch(/^[A-Z]+ [ -~]*$/);
        const command = commandIn(reply);
        if (command === null) return;
        const result = session.state.apply(command, { atMs: 0, by: '' });
        if (!result.accepted) expect(refusalText(result)).toMatch(/^[A-Z]+ [ -~]*$/);
      }),
      { numRuns: 2000 },
    );
  });
});
