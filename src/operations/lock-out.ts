/**
 * The guard before a change of a user: it names the connected clients that could not log in afterwards.
 *
 * An open connection stays logged in, so such a client fails only at its next connection, perhaps in a failover weeks later. That is
 * why the end of a password that is in use is refused. Whoever deletes a user or switches it off means to lock its clients out,
 * so those are only named.
 */
import { encodeUtf8, shownWord } from '../base';
import { User } from '../parts/acl';
import { countText, printable } from '../parts/documents';
import { groupClients, type ClientList } from './clients';
import type { ConfigClient } from './control/client';
import { Problem } from './problem';

const PROGRAMS_NAMED_MAX = 20;

export interface LockOutContext {
  readonly control: Pick<ConfigClient, 'view'>;
  clientsOf(user: string): Promise<ClientList>;
  say(line: string): void;
}

/**
 * @param given the rules of ACL SETUSER, and then FORCE to go on in any case
 * @returns the rules alone
 * @throws Problem conflict (rejects)
 */
export async function checkedRules(
  context: LockOutContext,
  name: string,
  given: readonly string[],
): Promise<readonly string[]> {
  const isForced = given.at(-1) === 'FORCE';
  const rules = isForced ? given.slice(0, -1) : given;
  await checkLockOut(context, name, rules, isForced);
  return rules;
}

/** @throws Problem conflict (rejects) */
export async function checkLockOut(
  context: LockOutContext,
  name: string,
  rules: readonly string[],
  isForced = false,
): Promise<void> {
  const line = (await context.control.view()).users.find((each) => each.split(' ')[1] === encodeUtf8(name));
  if (line === undefined) return;
  const before = User.parse(line);
  const after = User.parse(line);
  // The config servers refuse a wrong rule, and say why.
  if (after.change(rules.map(encodeUtf8)) !== null || !before.isEnabled) return;
  // A node tells only whether a client has used the newest password.
  const isLost = (hash = ''): boolean =>
    !after.isEnabled || !(after.acceptsAnyPassword || after.passwordHashes.includes(hash));
  const losesNewest = isLost(before.passwordHashes.at(-1));
  const losesOlder = before.passwordHashes.slice(0, -1).some(isLost) || !after.isEnabled;
  if (!losesNewest && !losesOlder) return;

  const { clients, missing } = await context.clientsOf(name);
  if (missing.length > 0)
    context.say(`The clients at ${missing.map(({ node }) => node).join(', ')} could not be checked.`);
  const programs = groupClients(clients.filter(({ hasOldPassword }) => (hasOldPassword ? losesOlder : losesNewest)));
  if (programs.length === 0) return;
  const named = programs
    .slice(0, PROGRAMS_NAMED_MAX)
    .map(
      ({ connections, host, name }) =>
        `${printable(name) || 'a client'} at ${host} (${countText(connections)} connected)`,
    );
  if (programs.length > named.length) named.push(`${programs.length - named.length} more`);
  const text = `these clients of the user ${shownWord(name)} could not log in again: ${named.join(', ')}`;
  if (isForced || !after.isEnabled) return context.say(`Note that ${text}.`);
  throw new Problem('conflict', `${text}. Give them a password that stays; --force goes on anyway`);
}
