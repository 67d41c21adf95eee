/**
 * CONFIG is about the proxy. But applications and tools also use a few settings of the servers, such as
 * `notify-keyspace-events`. Those that `server-settings` names are read from one master, and set at all members. They
 * are kept for members that are away or come later (../common/store.ts).
 */
import { ADMIN_USER } from '../../../parts/acl';
import { ascii, encodeUtf8, globMatch, isGlob } from '../../../base';
import { replyBulk } from '../../../commands';
import { applyListenerSettings, changedListenerSetting, LISTENER_SETTINGS } from '../../../net';
import type { Member } from '../../../slots';
import { scopeAt } from '../../../parts/settings';
import { outgoingPasswordsOf, pairsOf, type CommonValue } from '../../../parts/views';
import { reencode } from '../clients/well-formed';
import { tell } from '../common/server-requests';
import type { ProxyNode } from '../proxy-node';
import { elementsOf, errorLine, errorTextOf, isError } from '../servers/replies';
import { toAnyGroup } from './fan-out';
import type { LocalCommand } from './local-call';
import { failureOf } from './merge';

/** Job queues and redis-benchmark check these. */
const ALWAYS_READABLE = ['appendonly', 'maxmemory', 'maxmemory-policy', 'save'];
/** How long other members are awaited after one has judged a setting. */
const STRAGGLER_MS_MAX = 500;
/** For more patterns, the server is asked once for all its settings. */
const QUESTIONS_MAX = 16;
/** These errors say nothing about the setting. */
const AWAY = /^(?:CLUSTERDOWN|UNKNOWNOUTCOME|LOADING|BUSY|MASTERDOWN) /;
/** Whoever may set `config-servers`, for example, can make the proxy send its secrets anywhere. */
const ONLY_FOR_ADMIN = `NOPERM only the user ${ADMIN_USER} may change this setting; use 'slotcache settings set', or on the platform 'slotcache clusters set'`;
/** These settings decide where the passwords go, who can read them on the way, and who may change that. */
const GUARDS_PASSWORDS = /^(?:config-servers|tls-(?:config|servers|dualwrite.*)|admin-user)$/i;
const NEEDS_RESTART = 'it decides where this proxy sends its passwords; change it in the file or flags, and restart';

export function orGetFromServer(own: LocalCommand): LocalCommand {
  return (call) => {
    const { node, reply, session } = call;
    const patterns = call.textsFrom(2);
    const isShown = (name: string): boolean =>
      isOfServers(node, name, ALWAYS_READABLE) && !node.settings.isSensitive(name);
    if (patterns.every(isShown)) return toAnyGroup(call);
    const asked = patterns.filter((pattern) => isShown(pattern) || isGlob(Buffer.from(pattern)));
    const home = node.backends.ownersOf(session.database, reply.protocol).find(({ isAway }) => !isAway);
    const master = home ?? node.backends.any(reply.protocol);
    if (asked.length === 0 || master === null) return own(call);
    if (!session.passesBarrier()) return;
    const ownWords = elementsOf(call.capture(own));
    session.beginTask();
    // Redis 6 takes one pattern at a time. If the server does not answer, the proxy's own settings are still shown.
    const questions = (asked.length > QUESTIONS_MAX ? ['*'] : asked).map((pattern) =>
      tell(node, master.member, ['CONFIG', 'GET', encodeUtf8(pattern)]),
    );
    void Promise.all(questions).then((replies) => {
      const found = new Map(
        replies.flatMap(pairsOf).filter(([name]) => isShown(name) && matchesAny(asked, ascii(name))),
      );
      session.endTask((writer) => {
        writer.map(ownWords.length / 2 + found.size);
        for (const word of ownWords) writer.raw(word);
        for (const word of [...found].flat()) replyBulk(writer, word);
      });
    });
  };
}

function matchesAny(patterns: readonly string[], name: Uint8Array): boolean {
  return patterns.some((pattern) => globMatch(ascii(pattern), 0, pattern.length, name, 0, name.length, true));
}

export function orSetAtServers(own: LocalCommand): LocalCommand {
  return (call) => {
    const { args, node, session } = call;
    const pairs = call.textsFrom(2);
    const names = pairs.filter((_, i) => i % 2 === 0);
    if (!names.every((name) => isOfServers(node, name, []))) {
      const adminRefusal = session.user === node.users.adminUser ? null : ONLY_FOR_ADMIN;
      const error = node.hasAdminUser ? adminRefusal : refusalForPasswords(node, pairs);
      return error === null ? own(call) : call.reply.error(error);
    }
    if (!session.passesBarrier()) return;
    const values = names
      .map((name, i): CommonValue => ({
        kind: 'setting',
        name: name.toLowerCase(),
        content: encodeUtf8(pairs[2 * i + 1] ?? ''),
      }))
      .filter(({ name }) => scopeAt('server', name) === 'cluster');
    const refusal = node.common.refusalOf(values);
    if (refusal !== null) return session.refuse(refusal);
    session.beginTask();
    const needsAll = !node.common.isActive || values.length < names.length;
    void setAtMembers(node, reencode(args), needsAll).then(async ({ holders, reply }) => {
      const error = isError(reply) ? null : await node.common.keep(values, holders);
      session.endTask(error === null ? reply : errorLine(error));
    });
  };
}

/**
 * Without an admin user, any application may change settings. It must not send the proxy's passwords elsewhere, unless the
 * same command sets one of them to the value that it has had, as that of an agent does. The values of the start count first,
 * because a client can replace a password, and a restart would bring it back.
 */
function refusalForPasswords({ passwordsAtStart, settings }: ProxyNode, pairs: readonly string[]): string | null {
  const guarded = pairs.find((name, i) => i % 2 === 0 && GUARDS_PASSWORDS.test(name));
  const password = passwordsAtStart.at(0) ?? outgoingPasswordsOf(settings.values).at(0);
  if (guarded === undefined || password === undefined) return null;
  const isKnown = pairs.some((word, i) => i % 2 === 1 && settings.isSensitive(pairs[i - 1]) && word === password);
  return isKnown ? null : `ERR CONFIG SET failed (possibly related to argument '${guarded}') - ${NEEDS_RESTART}`;
}

/** @param needsAll whether it is an error if a member is away, because it would never get the setting */
async function setAtMembers(
  node: ProxyNode,
  message: Uint8Array,
  needsAll: boolean,
): Promise<{ holders: Member[]; reply: Uint8Array }> {
  const members = node.router.view.groups.flatMap((group) => group.members);
  const holders: Member[] = [];
  const replies: Buffer[] = [];
  if (members.length === 0) return { holders, reply: errorLine(node.noOwner) };
  await new Promise<void>((resolve) => {
    for (const member of members) {
      node.sideLinks.controlOf(member).request(message, (reply) => {
        replies.push(reply);
        if (!isError(reply)) holders.push(member);
        if (replies.length === members.length) resolve();
        else if (!needsAll && !isAway(reply)) node.world.timers.after(STRAGGLER_MS_MAX, resolve);
      });
    }
  });
  const counted = replies.filter((reply) => needsAll || !isAway(reply));
  return { holders: [...holders], reply: failureOf(counted, 'other') ?? counted.at(0) ?? replies[0] };
}

function isAway(reply: Buffer): boolean {
  return AWAY.test(errorTextOf(reply));
}

/** A name with wildcards could match more at the server, so it is never passed on as it is. */
function isOfServers({ hasAdminUser, settings }: ProxyNode, name: string, more: readonly string[]): boolean {
  if (!/^[\w-]{1,100}$/.test(name) || settings.canonicalName(name) !== null) return false;
  if (hasAdminUser && scopeAt('server', name) !== 'cluster') return false;
  return [...settings.values['server-settings'], ...more].some((pattern) =>
    globMatch(ascii(pattern), 0, pattern.length, ascii(name), 0, name.length, true),
  );
}

/**
 * CONFIG SET of `port`, `tls-port` and `bind`. The other workers follow when this one has opened the new listeners.
 */
export function orChangeListeners(own: LocalCommand): LocalCommand {
  return (call) => {
    const { node, session } = call;
    const pairs = call.textsFrom(2);
    if (changedListenerSetting(node, pairs) === undefined) return own(call);
    if (!session.passesBarrier()) return;
    session.beginTask();
    void changeListeners(node, pairs).then((error) => {
      if (error === null) node.workers.ask('listeners', pairs, () => session.endTask((reply) => reply.ok()), true);
      else session.endTask((reply) => reply.error(error));
    });
  };
}

/** Resolves with the error, or null. */
export async function changeListeners(node: ProxyNode, pairs: readonly string[]): Promise<string | null> {
  // A worker that starts or retires must not open a port here.
  if (!node.serverSockets.isOpen) return node.settings.change(pairs, false, LISTENER_SETTINGS);
  const error = await applyListenerSettings(node, pairs, false);
  node.controlPlane?.registerAgain();
  return error;
}
