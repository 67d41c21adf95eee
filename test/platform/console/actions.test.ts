/**
 * The console can do what the command line can, and the command that a dialog shows sends the same request as the dialog.
 */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { runProgram } from '../../../src/programs/ctl/program';
import { VERBS } from '../../../src/programs/ctl/verbs';
import { completed, type Action, type Field } from '../../../console/actions/action';
import { ACTIONS } from '../../../console/actions/all';
import { commandLine } from '../../../console/actions/command';

/** Verbs that only show something, each on a screen. */
const SHOWN =
  /^(\w+ (list|show|reports|wait|compare|history|scores|rules|dashboard|get)|status|clusters backups (list|status)|events|keys find|hosts series|clusters (address|commands|clients|timeline|orphans|log|credentials|health|series|hot-keys|slow-commands|slots|info))$/;
const WITHOUT_ACTION = {
  apply: 'the wizard, and Change cluster',
  setup: 'the login screen',
  login: 'the login screen',
  'dualwrite stop': 'Finish import, and Cancel import',
  check: 'the health of a cluster, and Send command, with STATUS',
  top: 'the charts, the hot keys and the slow commands of a cluster',
  'users usage': 'the tab Clients',
  tenants: 'nothing: the platform gives its proxies no middleware',
  view: 'Send command, with VIEW GET',
  'analyses file': 'nothing: it reads a file of the machine on which it runs',
  'groups create': 'nothing: the admin refuses it',
  'groups delete': 'nothing: the admin refuses it',
  'groups add': 'nothing: the admin refuses it',
  'groups remove': 'nothing: the admin refuses it',
  'common unset': 'Send command, with COMMON UNSET',
  'strays move': 'Send command, with STRAYS MOVE',
  'configs recover': 'Send command, with CLUSTER RECOVER',
  'backups create': 'the backups of the admin',
  console: 'nothing: it opens the console',
  'backups delete': 'the backups of the admin',
  'backups accept-drop': 'the backups of the admin',
  'keys largest': 'an analysis',
  'settings unset': 'Send command, with COMMON UNSET',
  shape: 'nothing: the admin scales its clusters by plans',
  'nodes admit': 'Send command',
  'machines add': 'nothing: the platform has hosts',
  'machines drain': 'nothing: the platform has hosts',
  'machines keep': 'nothing: the platform has hosts',
  'machines recover': 'nothing: the platform has hosts',
  'machines remove': 'nothing: the platform has hosts',
  'machines ok-to-stop': 'Send command, with MACHINE LIST',
  'nodes accept': 'Replace node, or Send command',
  'configs add': 'nothing: the admin refuses it',
  'configs remove': 'nothing: the admin refuses it',
};

const AWKWARD = `it's $(echo "x") ;&*`;
const PASSWORD = ' a long password ';
const received: unknown[] = [];
let ownAccount = '';
const admin = createServer((request, response) => {
  if (request.url === '/api/v1/me')
    return void response
      .setHeader('content-type', 'application/json')
      .end(JSON.stringify({ name: ownAccount, hasPassword: true }));
  void text(request).then((body) => {
    received.push(normalized(`${request.method} ${request.url!.replace('/api/v1', '')}`, JSON.parse(body || '{}')));
    response.writeHead(422, { 'content-type': 'application/problem+json' });
    response.end(JSON.stringify({ status: 422, code: 'refused', detail: 'recorded' }));
  });
});
beforeAll(() => once(admin.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => void admin.close());
afterAll(() => void vi.unstubAllEnvs());

test('each verb has an action or a screen, or is listed with what replaces it', () => {
  const others = VERBS.filter((row) => ('kind' in row ? row.kind !== 'local' : 'run' in row))
    .map(({ name }) => name)
    .filter((name) => !SHOWN.test(name) && !ACTIONS.some(({ verb }) => verb === name));
  expect(others.sort()).toEqual(Object.keys(WITHOUT_ACTION).sort());
});

describe.each(ACTIONS)('$verb', (action) => {
  test('with only the required fields', () =>
    compare(
      action,
      action.fields.filter(({ isRequired }) => isRequired),
    ));
  test('with all fields', () => compare(action, action.fields));
});

async function compare(action: Action, filled: readonly Field[]): Promise<void> {
  const hasLogin = filled.some(({ name }) => name === 'login');
  for (const side of ['SOURCE', 'TARGET', 'SENTINEL'])
    vi.stubEnv(`CACHECTL_${side}_PASSWORD`, hasLogin ? PASSWORD : '');
  const values = completed(action, Object.fromEntries(filled.map((field) => [field.name, exampleOf(field)])));
  const line = commandLine(action, values);
  expect(line).not.toContain(PASSWORD.trim());
  const [, ...words] = execFileSync('sh', ['-c', `printf '%s\\0' ${line}`], { encoding: 'utf8' })
    .split('\0')
    .slice(0, -1);
  let printed = '';
  received.length = 0;
  ownAccount = 'oldPassword' in values ? values['account'] : '';
  await runProgram(['--admin', `http://127.0.0.1:${(admin.address() as AddressInfo).port}`, '--token', 't', ...words], {
    out: () => undefined,
    err: (each) => (printed += each),
    password: async () => PASSWORD,
  });
  const { body, method, path } = action.request(values);
  expect(received, `${line}\n${printed}`).toEqual([normalized(`${method} ${path}`, body)]);
}

function exampleOf({ choices, hint, kind, name, place }: Field): string {
  // cachectl reads the authorities from a file.
  if (name === 'authorities') return '';
  if (hint?.startsWith('redis://')) return 'rediss://cache.example:6380';
  if (place === 'secret') return PASSWORD;
  if (Array.isArray(choices)) return choices.at(-1);
  if (hint?.endsWith('0,3.')) return '0,3';
  if (kind === 'check') return 'yes';
  if (kind === 'time') return '2027-01-31T13:20:07.412Z';
  if (kind === 'number') return '3';
  if (kind === 'words') return 'a=b -@all >p$w';
  if (kind === 'lines') return 'maxmemory-policy=allkeys-lru\r\n\n save=60 1 ';
  return choices !== undefined || name === 'cluster' ? `${name}-1` : AWKWARD;
}

/** A read of the config servers may be sent with GET or with POST, and a number also as text. */
function normalized(route: string, body: object = {}): unknown {
  const [, path, words] = /^GET (.*\/control)\?(words=.*)/.exec(route) ?? [];
  if (words !== undefined)
    return normalized(`POST ${path}`, { words: JSON.parse(new URLSearchParams(words).get('words')!) });
  return [
    route.replaceAll("'", '%27'),
    JSON.stringify(Object.entries(body).sort(([a], [b]) => a.localeCompare(b))).replaceAll('"3"', '3'),
  ];
}
