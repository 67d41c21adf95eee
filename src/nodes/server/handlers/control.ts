/**
 * SLOTCACHE: commands that the control plane and the proxies send to a data node that the control plane manages.
 * They belong to the server family; server.ts adds them to its handlers.
 *
 * On each connection a proxy reports the epoch of the group by which it routes. So a proxy or a master that missed
 * a change of master is detected. A node that is not managed by config servers has no epoch and accepts every
 * proxy.
 *
 * ABANDON, ACKNOWLEDGED, CALLER, EXPECT, GRANT, LINK, MESSAGE, MISSED, NUMBER, OUTCOMES, PUTBACK, REPEAT, ROUTED and WRITTEN are exempt from ACL rules, so that users with a short
 * list of commands need no new ones. Their handlers check the login.
 */
import { asBuffer, noHeapRoomFor } from '../../../base';
import {
  argumentString,
  commands,
  containerHelp,
  NO_AUTH,
  replyValue,
  type Handlers,
  type server,
  READ_ONLY,
} from '../../../commands';
import { User } from '../../../parts/acl';
import { NAME_BYTES_MAX, TOPIC_KINDS } from '../../../parts/sessions';
import { ScriptLimit, Tenant } from '../../../parts/tenants';
import { SLOT_COUNT, SlotRules } from '../../../slots';
import type { ControlPlaneClient } from '../control/control-plane-client';
import { acknowledgedOffsetsOf } from '../cluster-clients/forwarded-waits';
import { GRANT_MS_MAX } from '../control/grants';
import { NOT_MANAGED } from '../error-replies';
import type { NodeCall, NodeHandler } from '../node-call';
import { FixedSlots } from '../scripts/fixed-slots';
import type { Session } from '../session';
import { splitNote } from '../../../parts/views';

const NOT_A_MASTER = 'ERR This server is not a master.';
const NOT_A_MEMBER = 'NOPERM Only a user that may run PSYNC can get a lease.';
const NOT_A_PROXY = 'NOPERM Only a proxy that has sent SLOTCACHE EPOCH can ask this.';
const PSYNC = commands.all.find(({ name }) => name === 'PSYNC')!;
const EPOCH = commands.all.find(({ name }) => name === 'SLOTCACHE EPOCH')!;
const HOLD_MS_MAX = 600_000;
const SHORT_RULES_BYTES_MAX = 8192;
export const NOT_A_LINK = 'NOPERM Only a proxy that has sent SLOTCACHE LINK can say this.';
const NOBODY = new User('');

/** The user with which each session has sent EPOCH. That command is subject to ACL rules, so it shows who is a proxy. */
const proxyUsers = new WeakMap<Session, Session['user']>();

type ServerHandlers = Handlers<typeof server, NodeHandler>;
type Names =
  `SLOTCACHE ${'ABANDON' | 'ACKNOWLEDGED' | 'CALLER' | 'EPOCH' | 'EXPECT' | 'FORGET' | 'GRANT' | 'HELP' | 'HOLD' | 'LINK' | 'LISTEN' | 'MESSAGE' | 'MISSED' | 'NUMBER' | 'OUTCOMES' | 'PUTBACK' | 'RELEASE' | 'REPEAT' | 'ROUTED' | 'SUBSCRIBERS' | 'VIEW' | 'WRITTEN'}`;

export const controlHandlers: Pick<ServerHandlers, Names> = {
  'SLOTCACHE ABANDON'(call) {
    if (!call.session.authenticated) return call.reply.error(NO_AUTH);
    const id = call.integer(2);
    if (Number.isNaN(id)) return;
    call.node.proxySessions.abandon(call.session, id, call.shortText(3));
    call.reply.ok();
  },

  'SLOTCACHE ACKNOWLEDGED'(call) {
    const { node, reply } = call;
    if (!isFromMember(call)) return;
    if (node.isReplica) return reply.error(READ_ONLY);
    node.replication.waits.needsRequest = true;
    replyValue(reply, acknowledgedOffsetsOf(node));
  },

  'SLOTCACHE CALLER'(call) {
    const { args, node, reply, session } = call;
    if (!session.authenticated) return reply.error(NO_AUTH);
    if (!session.isLink) return reply.error(NOT_A_LINK);
    // If the rules cannot be read, the scripts that are already on their way may do nothing.
    session.callers = [NOBODY];
    const bytes = args.ends[2] - args.starts[2];
    if (bytes > SHORT_RULES_BYTES_MAX && !node.users.hasRoomFor(args.buffer.subarray(args.starts[2], args.ends[2]), 1))
      return reply.error(noHeapRoomFor('these rules'));
    const [rules, note] = splitNote(argumentString(args, 2));
    session.sender = note?.sender ?? null;
    if (note !== null) node.deletions.takeNote(note);
    const callers = bytes === 0 ? [] : node.proxySessions.callersOf(rules);
    // The first is the client's user. A transaction with scripts of two tenants keeps the second, who has no rights.
    const tenants = callers.map(({ name }, i) => (i === 0 ? null : Tenant.ofCaller(name)));
    const tenant = (session.tenant = tenants.find((each) => each !== null) ?? null);
    const limits = callers.map(({ name }, i) => (i === 0 ? null : ScriptLimit.ofCaller(name)));
    session.scriptLimit = limits.find((each) => each !== null) ?? null;
    let places;
    try {
      places = callers.map((caller, i) => (i === 0 ? null : FixedSlots.ofCaller(caller)));
    } catch {
      return reply.error('ERR invalid slots');
    }
    session.fixedSlots = places.find((each) => each !== null) ?? null;
    session.callers = callers.filter(
      (_, i) => limits[i] === null && places[i] === null && (tenant === null || tenants[i]?.text !== tenant.text),
    );
    reply.ok();
  },

  'SLOTCACHE LINK'({ args, node, reply, session }) {
    if (!session.authenticated) return reply.error(NO_AUTH);
    if (!session.user.allows(EPOCH, args))
      return reply.error('NOPERM Only a user that may run SLOTCACHE EPOCH can say this.');
    if (!session.isLink) node.proxySessions.linkCount++;
    session.isLink = true;
    session.isApplication = false;
    reply.ok();
  },

  'SLOTCACHE EPOCH'(call) {
    const group = call.integer(2);
    if (Number.isNaN(group)) return;
    const epoch = call.integer(3);
    if (Number.isNaN(epoch)) return;
    const { controlPlane } = call.node;
    if (controlPlane !== null && isStale(call, controlPlane, group, epoch)) return;
    call.session.routedVersion ??= -1;
    call.session.isApplication = false;
    proxyUsers.set(call.session, call.session.user);
    call.reply.ok();
  },

  'SLOTCACHE EXPECT'(call) {
    if (!call.session.authenticated) return call.reply.error(NO_AUTH);
    call.session.isApplication = false;
    call.session.isOfDaemon = true;
    const identity = call.node.controlPlane?.identity;
    const mismatch = identity?.mismatch(call.shortText(2), Number(call.shortText(3)), call.shortText(4));
    if (mismatch === null) return call.reply.ok();
    call.reply.error(`WRONGNODE ${mismatch ?? 'this server has no config servers'}`);
    call.session.closing = true;
  },

  'SLOTCACHE FORGET'({ node, reply }) {
    if (node.controlPlane === null) return reply.error(NOT_MANAGED);
    node.controlPlane.forget();
    reply.ok();
  },

  'SLOTCACHE GRANT'(call) {
    const { node, reply, session } = call;
    const { controlPlane } = node;
    if (!session.authenticated) return reply.error(NO_AUTH);
    if (!session.user.allows(PSYNC, call.args)) return reply.error(NOT_A_MEMBER);
    if (controlPlane === null) return reply.error(NOT_MANAGED);
    const epoch = call.integer(2);
    if (Number.isNaN(epoch)) return;
    const durationMs = Math.min(call.integer(3), GRANT_MS_MAX);
    if (Number.isNaN(durationMs)) return;
    const forkOffset = call.integer(6);
    if (Number.isNaN(forkOffset)) return;
    const refusal = controlPlane.grants.grant(epoch, durationMs);
    if (refusal !== null) return reply.error(`STALEEPOCH ${refusal}`);
    const masterNode = call.shortText(4);
    const fork = { epoch, forkOffset, forkStream: call.shortText(5) };
    node.tasks.betweenCommands(() => controlPlane.grantedTo(masterNode, fork));
    reply.integer(durationMs);
  },

  'SLOTCACHE SUBSCRIBERS'(call) {
    const { args, node, reply, session } = call;
    if (!session.isLink) return reply.error(NOT_A_LINK);
    const count = call.integer(4);
    if (Number.isNaN(count)) return;
    const kind = TOPIC_KINDS.find((each) => call.is(2, each));
    if (kind === undefined || count < 1 || call.arg(3).length > NAME_BYTES_MAX) return call.syntaxError();
    node.broker.setClients(session, kind, argumentString(args, 3), count);
    reply.ok();
  },

  'SLOTCACHE LISTEN'(call) {
    const { args, node, reply, session } = call;
    if (!session.isLink || reply.protocol !== 3 || !session.user.maySubscribe('*', true))
      return reply.error('NOPERM Only a proxy that speaks RESP3, and may subscribe to all channels, can ask this.');
    if (args.commandEnd - args.commandStart > SHORT_RULES_BYTES_MAX)
      return reply.error('ERR the slot rules are too long');
    const [digits, ...rules] = Array.from({ length: call.argc - 2 }, (_, i) => argumentString(args, 2 + i));
    const mistake = digits === '' || digits.length === SLOT_COUNT ? SlotRules.check(rules) : 'each slot needs a digit';
    if (mistake !== null) return reply.error(`ERR ${mistake}`);
    node.broker.listen(session, digits, rules);
    reply.ok();
  },

  'SLOTCACHE MESSAGE'(call) {
    const { node } = call;
    if (!isFromMember(call)) return;
    const kind = call.is(2, 'shard') ? 'shard' : 'channel';
    const isForProxies = call.is(3, 'all');
    node.clusterClients?.messages.received(call.session, kind, isForProxies);
    node.broker.publish(kind, call.arg(4), call.arg(5), isForProxies);
  },

  'SLOTCACHE MISSED'(call) {
    if (!isFromMember(call)) return;
    const kinds = call.integer(2);
    if (Number.isNaN(kinds)) return;
    call.node.clusterClients?.messages.missed(call.session, kinds);
    call.reply.ok();
  },

  'SLOTCACHE REPEAT'(call) {
    const { node, reply, session } = call;
    if (!session.authenticated) return reply.error(NO_AUTH);
    if (!session.isLink) return reply.error('NOPERM Only a proxy that has sent SLOTCACHE LINK can ask this.');
    reply.integer(Number(node.broker.repeatFirstMessages(session, call.shortText(2))));
  },

  'SLOTCACHE NUMBER'({ node, reply, session }) {
    if (!session.authenticated) return reply.error(NO_AUTH);
    if (proxyUsers.get(session) !== session.user) return reply.error(NOT_A_PROXY);
    const name = node.replication.marks.number(session);
    if (name === null) reply.null();
    else reply.text(name);
  },

  'SLOTCACHE OUTCOMES'(call) {
    const { node, reply, session } = call;
    if (!session.authenticated) return reply.error(NO_AUTH);
    if (proxyUsers.get(session) !== session.user) return reply.error(NOT_A_PROXY);
    const from = call.integer(3);
    if (Number.isNaN(from)) return;
    const refusal = node.isReplica ? READ_ONLY : (node.states.leaseRefusal ?? node.states.quorumRefusal);
    if (refusal !== null) return reply.error(refusal);
    const effects = node.replication.marks.settle(call.shortText(2), from);
    if (effects === null) return reply.null();
    reply.array(1 + effects.length);
    // A proxy sees the text of scripts, but not that of functions.
    reply.integer(
      Number(node.persistence.functions.some((code) => /publish/i.test(asBuffer(code).toString('latin1')))),
    );
    for (const { end, first, replies } of effects) {
      reply.array(3);
      reply.integer(first);
      reply.integer(end);
      reply.bulkAt(replies, 0, replies.length);
    }
    // The answer acknowledges writes. If this offset changes, Dispatch sets it, and waits for the disk and the quorum.
    if (node.journal.isActive && effects.length > 0) session.lastWriteOffset = -1;
    if (node.controlPlane !== null) session.holdReplies().awaitsLease = true;
  },

  'SLOTCACHE VIEW'({ node, reply }) {
    if (node.controlPlane === null) return reply.error(NOT_MANAGED);
    const view = node.controlPlane.lastView;
    if (view === null) reply.null();
    else reply.text(JSON.stringify(view));
  },

  'SLOTCACHE ROUTED'(call) {
    if (!call.session.authenticated) return call.reply.error(NO_AUTH);
    const version = call.integer(2);
    if (Number.isNaN(version)) return;
    call.session.routedVersion = version;
    call.reply.ok();
  },

  'SLOTCACHE WRITTEN'({ node, reply, session }) {
    if (!session.authenticated) return reply.error(NO_AUTH);
    if (node.isReplica) return reply.error(READ_ONLY);
    session.lastWriteOffset = node.journal.offset;
    reply.ok();
  },

  'SLOTCACHE HELP': containerHelp,

  'SLOTCACHE HOLD'(call) {
    const epoch = call.integer(2);
    if (Number.isNaN(epoch)) return;
    const durationMs = call.integer(3);
    if (Number.isNaN(durationMs)) return;
    if (durationMs < 1 || durationMs > HOLD_MS_MAX) {
      return call.reply.error(`ERR the time must be 1 to ${HOLD_MS_MAX} milliseconds`);
    }
    const { controlPlane, replication } = call.node;
    if (controlPlane === null) return call.reply.error(NOT_MANAGED);
    if (isStale(call, controlPlane, controlPlane.group, epoch)) return;
    if (replication.isReplica) return call.reply.error(NOT_A_MASTER);
    controlPlane.writeFreeze.begin(call, epoch, durationMs);
  },

  'SLOTCACHE PUTBACK'(call) {
    const { node, reply, session } = call;
    if (!session.authenticated) return reply.error(NO_AUTH);
    if (session.numbering === null) return reply.error(NOT_A_PROXY);
    const bounds: number[] = [];
    for (let i = 2; i < call.argc; i++) {
      bounds.push(call.integer(i));
      if (Number.isNaN(bounds.at(-1))) return;
    }
    // The numbers are asked for in ascending order. One is in a range if an odd number of bounds is at or below it.
    let passed = 0;
    node.heldTakes.requested(session, (number) => {
      while (bounds[passed] <= number) passed++;
      return passed % 2 === 1;
    });
    reply.ok();
  },

  'SLOTCACHE RELEASE'(call) {
    const { controlPlane } = call.node;
    if (controlPlane === null) return call.reply.error(NOT_MANAGED);
    controlPlane.writeFreeze.end();
    call.reply.ok();
  },
};

/** Whether the client's epoch is older than this node's. If so, replies an error and closes the connection. */
function isStale(
  { reply, session }: NodeCall,
  controlPlane: ControlPlaneClient,
  group: number,
  epoch: number,
): boolean {
  const reason = controlPlane.checkEpoch(group, epoch);
  if (reason === null) return false;
  reply.error(`STALEEPOCH ${reason}`);
  session.closing = true;
  return true;
}

/** Returns false after the error reply. */
export function isFromMember({ args, node, reply, session }: NodeCall): boolean {
  if (!session.authenticated) reply.error(NO_AUTH);
  else if (node.controlPlane === null) reply.error(NOT_MANAGED);
  else if (session.isApplication || !session.user.allows(PSYNC, args))
    reply.error('NOPERM Only a member of the cluster, with a user that may run PSYNC, can say this.');
  else return true;
  return false;
}
