/**
 * `slotcache import --with-settings`: copies the users of the old server, and the settings on which applications may rely.
 *
 * It never weakens a user of this cluster, and never creates one without a password. What cannot be copied is named, and
 * does not stop the import. A repetition changes nothing.
 */
import { decodeUtf8, encodeUtf8, realWorld } from '../../../base';
import { surveySetup } from '../../../nodes/mirror';
import type { GivenServer } from '../../../operations';
import { User } from '../../../parts/acl';
import { printable } from '../../../parts/documents';
import { EXIT, Failure, failureOf } from '../failure';
import { daemonSettingOf, setForDaemons } from '../setting-verbs';
import type { VerbContext } from '../verb';
import { endpointOf } from './given';

/** A rule about a command that this cluster lacks decides nothing here. Nor does Valkey's `alldbs`. */
const DISPENSABLE_RULE = /^(alldbs$|[+-])/;

export async function copySetup(context: VerbContext, given: GivenServer): Promise<void> {
  const { settings, users } = await surveySetup(realWorld(), endpointOf(context, given));
  const copy = async (what: string, work: () => Promise<void>): Promise<void> =>
    context.say(
      printable(
        await work().then(
          () => `${what}: copied`,
          (error) => `${what}: NOT copied: ${failureOf(error).message}`,
        ),
      ),
    );
  if (users === null) context.say(`users: NOT copied: ${given.address} does not list them`);
  if (settings === null) context.say(`settings: NOT copied: ${given.address} does not tell them`);
  const present = (await context.control.read('USER LIST')).map((line) => User.parse(encodeUtf8(line)));
  for (const [, name, ...rules] of (users ?? []).map((line) => line.split(' '))) {
    const ours = present.find((user) => decodeUtf8(user.name) === name);
    await copy(
      `user ${name}`,
      async () => void (await context.control.change('USER SET', name, ...rulesFor(name, rules, ours))),
    );
  }
  for (const line of settings ?? []) await copy(line, () => copySetting(context, line));
}

/** @param ours the user of that name in this cluster @throws Failure */
function rulesFor(name: string, given: readonly string[], ours: User | undefined): string[] {
  const theirs = userOf(given);
  if (theirs.isEnabled && theirs.acceptsAnyPassword) throw new Failure(EXIT.refused, 'it needs no password');
  if (name === 'default' && !theirs.isEnabled) throw new Failure(EXIT.refused, 'it is switched off');
  if (ours === undefined || String(ours).endsWith(rightsOf(theirs).join(' ')))
    return ['reset', ...rightsOf(theirs)].map(decodeUtf8);
  if (name !== 'default' || ours.acceptsAnyPassword)
    throw new Failure(EXIT.refused, 'this cluster has its own user of that name');
  // Our passwords come last, so that a client with one of the old server is listed with `password=old`.
  const hashes = [
    ...theirs.passwordHashes.filter((hash) => !ours.passwordHashes.includes(hash)),
    ...ours.passwordHashes,
  ];
  return ['resetpass', ...hashes.map((hash) => `#${hash}`)];
}

function rightsOf(user: User): string[] {
  return String(user).split(' ').slice(2);
}

/** @throws Failure */
function userOf(given: readonly string[]): User {
  // Redis 6.0 has no rules for channels, and permits all.
  const hasChannels = given.some((rule) => /^(&|resetchannels$)/.test(rule));
  let rules = [...(hasChannels ? [] : ['&*']), ...given].map(encodeUtf8);
  const user = new User('imported');
  for (let error = user.change(rules); error !== null; error = user.change(rules)) {
    const { rule } = error;
    if (!DISPENSABLE_RULE.test(rule)) throw new Failure(EXIT.refused, `its rule ${decodeUtf8(rule)} is not supported`);
    rules = rules.filter((each) => each !== rule);
  }
  return user;
}

/** Standard output is kept for the result of the import. */
async function copySetting(context: VerbContext, line: string): Promise<void> {
  const [name, value] = line.split(' ');
  const { managed } = context;
  const show = (): void => undefined;
  const quiet = { ...context, show, ...(managed && { managed: { ...managed, admin: { ...managed.admin, show } } }) };
  for (const daemon of ['server', 'proxy'] as const) {
    const setting = await daemonSettingOf(name, value, [daemon]);
    if (setting !== null) await setForDaemons(quiet, setting);
  }
}
