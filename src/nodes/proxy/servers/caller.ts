/**
 * What a script may do. A server knows only the user of the proxy, and the proxy sees only the declared keys.
 *
 * So a cache-server is told the rules of the client before a script, and checks each call. Like the database, the rules stay
 * with the connection until they are replaced. They travel with the script, and not with the view, so that a server never
 * judges by older rules than the proxy, and so that the users of a single proxy work too. The commands that a gateway denies,
 * and the slots of a fixed group, travel in the same way.
 *
 * Redis and Valkey cannot be told. There a script gets a guard for its commands and its slots (script-guard.ts). What no guard
 * can check is refused, unless scripts are trusted: the rules of users and tenants, functions, and scripts whose text is unknown.
 */
import { ascii, asBuffer } from '../../../base';
import { commands, FLAG_NOSCRIPT, type CommandSpec } from '../../../commands';
import type { User } from '../../../parts/acl';
import { callerLineOf } from '../../../parts/places';
import { BatchedCommand, type ReceivedCommand } from '../../../resp';
import type { ClusterView, Group } from '../../../slots';
import type { Session } from '../clients/session';
import { commandOf } from '../clients/well-formed';
import { digestIn } from '../commands/script-cache';
import type { ProxyNode } from '../proxy-node';
import type { Greeting, Link } from './link';
import { guardOf, withGuard, type GuardRules } from './script-guard';

const SCRIPTS_DENIED =
  "NOPERM a script could bypass the rules of this user at this server; with 'trust-scripts yes' cache-proxy checks only its declared keys";
const FUNCTIONS_DENIED =
  "NOPERM a function could use the keys of another server, or a denied command, and this server cannot prevent that; use EVAL, or set 'trust-scripts yes'";
export const SCRIPTS_TRUSTED =
  "With 'trust-scripts yes', Redis and Valkey run the scripts of tenants, and a script can reach the keys of any other tenant. Only its declared keys are confined";

/** No script has this digest, so the server answers NOSCRIPT, and the client sends the text. */
const NO_DIGEST = '0'.repeat(40);

/** Each change of a user replaces the list of its selectors. */
const lines = new WeakMap<User['selectors'], string>();
const announced = new WeakMap<Link, string>();
const limitsByNode = new WeakMap<ProxyNode, ProxyLimits>();

export interface Carrier {
  readonly link: Link | null;
  readonly group: Group;
  require(commands: Greeting): void;
}

/**
 * Must be called before EVAL, EVALSHA or FCALL is sent over an open connection. Returns the command to send, or an error reply.
 * @param database the one that is selected when it runs
 */
export function admitScript(
  node: ProxyNode,
  server: Carrier,
  session: Session,
  database: number,
  { name }: CommandSpec,
  args: ReceivedCommand,
): ReceivedCommand | string {
  if (announceCaller(node, server, session)) return args;
  const isTrusted = node.settings.values['trust-scripts'];
  const { scriptLimits, user } = session;
  if (!isTrusted && (scriptLimits !== '' || !(user.isUnrestricted || user.mayRunAnyScript))) return SCRIPTS_DENIED;
  const guard = limitsOf(node).guardFor(database);
  if (guard === null) return args;
  if (name.startsWith('FCALL')) return isTrusted ? args : FUNCTIONS_DENIED;
  if (!name.startsWith('EVALSHA'))
    return withScript(args, withGuard(asBuffer(args.buffer).subarray(args.starts[1], args.ends[1]), guard));
  const digest = node.scripts.guardedDigestOf(digestIn(args, 1), guard);
  return digest === null && isTrusted ? args : withScript(args, ascii(digest ?? NO_DIGEST));
}

/** Whether EVALSHA works at this server only if the proxy knows the text of the script. */
export function needsScriptText(node: ProxyNode, { link }: Carrier, database: number): boolean {
  return (
    link?.isLinked !== true && !node.settings.values['trust-scripts'] && limitsOf(node).guardFor(database) !== null
  );
}

/** Tells the server whose scripts follow. Returns false if it cannot be told. @param note see senders.ts */
export function announceCaller(node: ProxyNode, server: Carrier, { scriptLimits, user }: Session, note = ''): boolean {
  const { group, link } = server;
  if (link?.isLinked !== true) return false;
  const limits = scriptLimits + limitsOf(node).linesFor(group) + note;
  const own = user.isUnrestricted && scriptLimits === '' ? '' : lineOf(user);
  // The first line is always that of the client's user.
  const text = limits === '' ? own : (own || 'user default ~* &* +@all') + limits;
  if (note === '' && text === (announced.get(link) ?? '')) return true;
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

function withScript(args: ReceivedCommand, script: Uint8Array): ReceivedCommand {
  const positions = Int32Array.from({ length: args.argc }, (_, i) => i);
  return commandOf(BatchedCommand.copyOf(args, new Map([[1, script]])), positions);
}

function limitsOf(node: ProxyNode): ProxyLimits {
  const { view } = node.router;
  const isTrusted = node.settings.values['trust-scripts'];
  const known = limitsByNode.get(node);
  if (known?.view !== view || known.isTrusted !== isTrusted)
    limitsByNode.set(node, new ProxyLimits(node, view, isTrusted));
  return limitsByNode.get(node)!;
}

/** What a proxy asks of the scripts of all its clients, under one view. */
class ProxyLimits {
  private readonly denied: readonly string[];
  private readonly keys: GuardRules['keys'];
  private readonly linesByGroup = new Map<number, string>();
  /** By whether the database is whole. */
  private readonly guards = new Map<boolean, Buffer | null>();

  constructor(
    private readonly node: ProxyNode,
    readonly view: ClusterView,
    readonly isTrusted: boolean,
  ) {
    const { hooks } = node.dispatch;
    const isDenied = (spec: CommandSpec): boolean =>
      (spec.flags & FLAG_NOSCRIPT) === 0 && spec.subcommands === null && hooks?.denialOf(spec) != null;
    this.denied = commands.all.filter(isDenied).map(({ name }) => name);
    // The function `route` of a gateway may send any key anywhere, and only the proxy can ask it.
    const isRouted = node.route.rules === hooks;
    this.keys = view.soleOwner !== null || (isRouted && isTrusted) ? 'any' : isRouted ? 'declared' : 'slot';
  }

  /** The lines for SLOTCACHE CALLER. */
  linesFor({ id }: Group): string {
    const { denied, keys, linesByGroup, node, view } = this;
    if (linesByGroup.has(id)) return linesByGroup.get(id)!;
    const denials = denied.map((name) => ` -${name.replace(' ', '|')}`).join('');
    let text = denials === '' ? '' : `\nuser gateway ~* &* +@all${denials}`;
    // The members of a cluster know their slots.
    if (keys !== 'any' && !node.isFollower) {
      const slots = view.ranges().flatMap(([from, to, owner]) => (owner === id ? [[from, to] as const] : []));
      text += callerLineOf({
        slots: keys === 'slot' ? slots : null,
        rules: view.rules.texts,
        databases: view.databases.entries,
      });
    }
    linesByGroup.set(id, text);
    return text;
  }

  /** Returns null if a script needs none. */
  guardFor(database: number): Buffer | null {
    const isWhole = this.view.databases.modeOf(database) === 'whole';
    if (!this.guards.has(isWhole)) this.guards.set(isWhole, this.newGuard(isWhole));
    return this.guards.get(isWhole)!;
  }

  private newGuard(isWhole: boolean): Buffer | null {
    const { denied, keys, view } = this;
    if (keys === 'any') return denied.length === 0 ? null : guardOf({ denied, keys, slotRules: [], spanning: [] });
    const spanning = [
      'FLUSHALL',
      'SWAPDB',
      ...(isWhole ? [] : ['DBSIZE', 'FLUSHDB', 'RANDOMKEY']),
      // The same key may be on another server in another database.
      ...(view.databases.signature === '' ? [] : ['MOVE', 'SELECT']),
    ];
    return guardOf({ denied, keys: isWhole ? 'any' : keys, slotRules: view.rules.texts, spanning });
  }
}
