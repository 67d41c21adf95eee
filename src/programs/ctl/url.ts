/**
 * `slotcache url`: the URL for applications, on a machine of `slotcache node`.
 */
import { createHash } from 'node:crypto';
import { encodeUtf8, readSecretFile, realTimers, shownWord, sleep, within } from '../../base';
import { addressOf, addressText } from '../../net';
import { Caller } from '../../operations/control/caller';
import { ConfigClient } from '../../operations/control/client';
import { isRefusal } from '../../operations/control/refusal';
import { checkLockOut } from '../../operations/lock-out';
import { logIn } from '../../operations/login';
import { readFacts, type Facts } from '../../operations/machines/facts';
import { User } from '../../parts/acl';
import { directGroupOf, directNameOf, directPortsOf, memberProblem, zoneNameOf } from '../../parts/views';
import type { ClusterView } from '../../slots';
import { forHaproxy, forSentinel, fullNameOf } from './entrances';
import { EXIT, Failure } from './failure';
import { callerOptions, type ConfigLogin } from './login';
import { findMachineLogin, type MachineLogin } from './machine-login';
import { lockOutContextOf } from './user-verbs';

const POLL_MS = 250;
const QUIET_MS = 3000;
const CALL_MS_MAX = 5000;
const OPENING_MS_MAX = 8000;
const NO_DIRECT_PORT =
  'the data nodes have no direct port for these clients. They have none before all machines are upgraded, with ' +
  '--cluster-clients, or if the proxy has middleware, users or TLS settings of its own. Leave out --direct';

/** The options of the verb. With `only`, all other passwords of the applications end. */
export type Wishes = Readonly<
  Partial<
    Record<'only' | 'force' | 'tls' | 'sentinel' | 'direct' | 'haproxy', boolean> &
      Record<'zone' | 'user' | 'userPasswordFile', string>
  >
>;
type Shown = { readonly value: object; readonly text: string };

/** Waits until the cluster has formed, and the proxy of this machine serves. */
export async function awaitUrl(
  given: ConfigLogin & { readonly nodeDir?: string },
  limitMs: number,
  wishes: Wishes,
  say: (line: string) => void,
): Promise<Shown> {
  const endMs = performance.now() + limitMs;
  const quietUntilMs = performance.now() + QUIET_MS;
  let reason =
    "no 'slotcache node' runs on this machine, or it waits for its peers; its log says for which. A plain 'slotcache' prints its URL itself";
  let said = '';
  while (performance.now() < endMs) {
    try {
      const login = findMachineLogin(given.nodeDir);
      const url = login === null ? await urlWithoutMachine(given, wishes, say) : await readUrl(login, wishes, say);
      if (url !== null) return url;
      if (login !== null) reason = "the cluster does not serve yet; 'slotcache status' says why";
    } catch (error) {
      // A machine writes its login only when it has found its peers.
      const isEarly = error instanceof Failure && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ENOENT';
      if (!isEarly && !isRefusal(error, 'unreachable')) throw error;
      reason = (error as Error).message;
    }
    if (performance.now() > quietUntilMs && reason !== said) {
      said = reason;
      say(`waiting: ${reason}`);
    }
    await sleep(realTimers, POLL_MS);
  }
  throw new Failure(EXIT.unreachable, reason);
}

async function readUrl(
  login: NonNullable<ReturnType<typeof findMachineLogin>>,
  wishes: Wishes,
  say: (line: string) => void,
): Promise<Shown | null> {
  const { force, haproxy = false, only: isOnly = false, sentinel = false, tls: wantsTls = false, zone } = wishes;
  const control = new ConfigClient((words, retry) => Caller.send(callerOptions(login, CALL_MS_MAX), words, retry));
  if (wantsTls && !login.application.tlsPort)
    throw new Failure(EXIT.refused, 'the proxy of this machine has no tls-port');
  // The user must get its rights from a machine first.
  const before = isOnly ? applicationUserOf(await control.view()) : null;
  if (before?.accepts(login.application.password) === false)
    throw new Failure(
      EXIT.refused,
      "the user default is off or has a password of your own; change it with 'slotcache users set'",
    );
  if (before !== null) {
    const rules = ['resetpass', passwordRule(login.application.password)];
    await checkLockOut(lockOutContextOf({ control, login, say }), 'default', rules, force);
    await control.change('USER SET', 'default', ...rules);
  }
  const view = await control.view();
  const user = applicationUserOf(view);
  const own = addressText(login.application);
  const isServing =
    view.groups.every(({ state }) => state === 'serving') &&
    (await control.read('NODE LIST')).every((row) => row.role !== 'master' || memberProblem(row) === null) &&
    (await control.read('PROXY LIST')).some((row) => row.id.split('/')[0] === own && row['lease-left-ms'] > 0);
  if (user === null || !isServing) return null;
  const url = withUser(urlOf(login, user, wantsTls), view, wishes, say);
  if (!haproxy && !sentinel && zone === undefined) return { value: { url }, text: url };
  return entranceOf(new URL(url), login, control, wishes, say);
}

/** A user's own password needs no secret of a machine, so any cluster can name its address. */
async function urlWithoutMachine(
  login: ConfigLogin,
  wishes: Wishes,
  say: (line: string) => void,
): Promise<Shown | null> {
  const { haproxy, sentinel, user, zone } = wishes;
  if (user === undefined || (haproxy ?? sentinel ?? zone) !== undefined) return null;
  const control = new ConfigClient((words, retry) => Caller.send(callerOptions(login, CALL_MS_MAX), words, retry));
  const proxy = (await control.read('PROXY LIST')).find((row) => row['lease-left-ms'] > 0);
  if (proxy === undefined) throw new Failure(EXIT.unreachable, "no proxy serves; 'slotcache status' says why");
  const url = withUser(
    `${wishes.tls === true ? 'rediss' : 'redis'}://${proxy.id.split('/')[0]}`,
    await control.view(),
    wishes,
    say,
  );
  return { value: { url }, text: url };
}

/** The cluster has only the hash of a password. So that comes from a file, or a word stands in its place. */
function withUser(url: string, { users }: ClusterView, wishes: Wishes, say: (line: string) => void): string {
  const { user: name, userPasswordFile: file } = wishes;
  if (name === undefined || (name === 'default' && file === undefined)) return url;
  const user = users.map((line) => User.parse(line)).find((each) => each.name === encodeUtf8(name));
  if (user?.isEnabled !== true)
    throw new Failure(
      EXIT.refused,
      `the user ${shownWord(name)} ${user ? 'is off' : 'does not exist'}; see 'slotcache users'`,
    );
  const password = file === undefined ? 'PASSWORD' : readSecretFile(file, '--user-password-file');
  if (file !== undefined && !user.accepts(encodeUtf8(password)))
    throw new Failure(EXIT.refused, `${file} does not have a password of the user ${shownWord(name)}`);
  if (file === undefined && wishes.haproxy !== true)
    say('Put its password in place of PASSWORD, or give --user-password-file.');
  return url.replace(/\/\/(?:.*@)?/, () => `//${encodeURIComponent(name)}:${encodeURIComponent(password)}@`);
}

async function entranceOf(
  parts: URL,
  login: MachineLogin,
  control: ConfigClient,
  { direct = false, haproxy = false, sentinel = false, zone }: Wishes,
  say: (line: string) => void,
): Promise<Shown> {
  // A machine that is down now is named too, because the result is kept in files.
  const facts = await readFacts(control);
  const names = facts.hosts.filter((host) => !facts.draining.includes(host)).sort();
  const near = zone === undefined ? [] : hostsIn(zone, names, facts);
  const isTls = parts.protocol === 'rediss:';
  const portOf = async (role: string): Promise<number> =>
    Number(await proxySettingOf(login, `${role}${isTls ? '-tls' : ''}-port`)) || Number(parts.port);
  if (haproxy) {
    const fullNames = await Promise.all(names.map((host) => fullNameOf(host)));
    const hosts = fullNames.filter((_, i) => near.includes(names[i]));
    return forHaproxy(parts, fullNames, zone === undefined ? undefined : { hosts, port: await portOf('zone') });
  }
  if (!sentinel) {
    const leased = (await control.read('PROXY LIST')).filter((row) => row['lease-left-ms'] > 0);
    const serving = near.filter((each) => leased.some(({ id }) => addressOf(id.split('/')[0]).host === each));
    const host = serving.find((each) => each === login.application.host) ?? serving.at(0);
    if (host === undefined) say(`No proxy of zone ${zone} serves, so this is the URL of another zone.`);
    else parts.host = addressText({ host, port: await portOf('zone') });
    say('A URL names one proxy. With --sentinel or --haproxy, clients fall back to the others by themselves.');
    return { value: { url: parts.href }, text: parts.href };
  }
  if (direct) await checkDirectPorts(control, isTls, say);
  // The usual port answers as a Sentinel too, but not every client accepts that.
  const [masterNames, port] = await Promise.all([proxySettingOf(login, 'sentinel-master-name'), portOf('sentinel')]);
  const sentinels = [...new Set([...near, ...names])].map((host) => ({ host, port }));
  const [usual] = masterNames.trim().split(' ');
  const name = direct ? directNameOf(usual) : usual;
  return forSentinel(parts, sentinels, zone === undefined ? name : zoneNameOf(name, zone));
}

function hostsIn(zone: string, hosts: readonly string[], { machines }: Facts): string[] {
  const rows = machines.filter(({ host }) => hosts.includes(host));
  const near = hosts.filter((host) => rows.some((row) => row.host === host && row.zone === zone));
  if (near.length > 0) return near;
  const zones = [...new Set(rows.map((row) => row.zone))].filter(Boolean).sort();
  throw new Failure(EXIT.refused, `no machine is in the zone ${shownWord(zone)}; the zones are ${zones.join(', ')}`);
}

/** In a new cluster, the data nodes announce and open these ports a moment after they have begun to serve. */
async function checkDirectPorts(control: ConfigClient, isTls: boolean, say: (line: string) => void): Promise<void> {
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    const view = await control.view();
    const group = directGroupOf(view);
    const masters = (group === null ? view.groups : [group]).flatMap(({ master }) => master ?? []);
    const ports = masters.map(directPortsOf).find((each) => each?.[isTls ? 'tls' : 'plain']);
    if (ports && group === null)
      return say('This name leads to a proxy until one group has all slots, and no move or import runs.');
    if (ports?.isOpen === true) return;
    if (ports && waitedMs >= OPENING_MS_MAX)
      return say(`This name leads to a proxy, because ${masters[0].id} has its direct port closed; see its log.`);
    if (waitedMs >= OPENING_MS_MAX) throw new Failure(EXIT.refused, NO_DIRECT_PORT);
    await sleep(realTimers, POLL_MS);
  }
}

async function proxySettingOf({ proxy }: MachineLogin, name: string): Promise<string> {
  const client = await logIn(realTimers, proxy, { protocol: 2, limitMs: CALL_MS_MAX });
  const asking = client.command('CONFIG', 'GET', name) as Promise<string[]>;
  const [, value] = await within(realTimers, CALL_MS_MAX, 'the proxy', asking).finally(() => client.close());
  return value;
}

/** The URL has no password if the operator has given the user another one. */
export function urlOf({ application }: MachineLogin, user: User, wantsTls = false): string {
  const { host, tlsPort } = application;
  const port = wantsTls ? tlsPort! : application.port;
  const login = user.accepts(application.password) ? `default:${application.password}@` : '';
  return `${port === tlsPort ? 'rediss' : 'redis'}://${login}${addressText({ host, port })}`;
}

/** Returns null until a machine has created the user. */
export function applicationUserOf({ users }: ClusterView): User | null {
  const line = users.find((each) => each.startsWith('user default '));
  return line === undefined ? null : User.parse(line);
}

/** The ACL rule that adds a password to a user. It is hashed, so that no log can have it. */
export function passwordRule(password: string): string {
  return `#${createHash('sha256').update(password).digest('hex')}`;
}
