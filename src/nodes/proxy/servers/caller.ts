/**
 * Scripts of restricted users. A server knows only the user of the proxy, and the proxy sees only the declared keys.
 *
 * So a cache-server is told the rules of the client before a script, and checks each call. Like the database, the rules stay
 * with the connection until they are replaced. They travel with the script, and not with the view, so that a server never
 * judges by older rules than the proxy, and so that the users of a single proxy work too.
 */
import type { User } from '../../../parts/acl';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import type { Greeting, Link } from './link';

export const SCRIPTS_DENIED =
  "NOPERM a script could bypass the rules of this user at this server; with 'trust-scripts yes' cache-proxy checks only its declared keys";
export const SCRIPTS_TRUSTED =
  "With 'trust-scripts yes', Redis and Valkey run the scripts of tenants, and a script can reach the keys of any other tenant. Only its declared keys are confined";

/** Each change of a user replaces the list of its selectors. */
const lines = new WeakMap<User['selectors'], string>();
const announced = new WeakMap<Link, string>();

interface Carrier {
  readonly link: Link | null;
  require(commands: Greeting): void;
}

/** Must be called before a script is sent over an open connection. Returns false if it must not be sent. */
export function announceCaller({ settings }: ProxyNode, server: Carrier, { scriptLimits, user }: Session): boolean {
  const { link } = server;
  if (link?.isLinked !== true)
    return settings.values['trust-scripts'] || (scriptLimits === '' && (user.isUnrestricted || user.mayRunAnyScript));
  const text = user.isUnrestricted && scriptLimits === '' ? '' : lineOf(user) + scriptLimits;
  if (text === (announced.get(link) ?? '')) return true;
  announced.set(link, text);
  server.require([['SLOTCACHE', 'CALLER', Buffer.from(text, 'latin1')]]);
  return true;
}

/** The line of ACL LIST without the passwords. */
function lineOf({ name, selectors }: User): string {
  if (!lines.has(selectors)) {
    const rules = selectors.map((selector, i) => (i === 0 ? String(selector) : `(${selector})`));
    lines.set(selectors, ['user', name, ...rules].join(' '));
  }
  return lines.get(selectors)!;
}
