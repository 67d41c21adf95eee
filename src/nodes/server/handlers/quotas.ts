/**
 * The commands by which applications, gateways and other masters tell a node what their keys need; see ../quotas/.
 * TENANTS and USAGE are exempt from ACL rules, as those of control.ts are.
 */
import { argumentString, NO_AUTH, replyValue, type Handlers, type server } from '../../../commands';
import type { NodeHandler } from '../node-call';
import { CacheQuotas } from '../quotas/cache-quotas';
import { isFromMember, NOT_A_LINK } from './control';

export const quotaHandlers = {
  'SLOTCACHE CACHE'(call) {
    const pattern = argumentString(call.args, 2);
    const head = pattern.slice(0, -1);
    const limit = call.integer(3);
    if (Number.isNaN(limit)) return;
    if (limit < 0 || (call.argc === 5 && !call.is(4, 'nx'))) return call.syntaxError();
    if (!pattern.endsWith('*') || !CacheQuotas.isHead(head))
      return call.reply.error('ERR the pattern of a cache is such as {shop/pages:*');
    if (call.node.ensureQuotas().caches.declare(head, limit, call.argc === 5)) call.reply.ok();
    else call.reply.error('ERR this server has too many caches');
  },

  'SLOTCACHE WHOLE'({ node: { controlPlane, moves }, reply, session }) {
    reply.text(controlPlane?.wholeRequests.stateOf(moves!.view, session.database.index) ?? 'OK');
  },

  'SLOTCACHE TENANTS'(call) {
    const { argc, args, node, reply, session } = call;
    if (!session.authenticated) return reply.error(NO_AUTH);
    if (!session.isLink) return reply.error(NOT_A_LINK);
    if (argc % 3 !== 0) return call.syntaxError();
    const since = call.integer(2);
    if (Number.isNaN(since)) return;
    for (let at = 3; at < argc; at += 3) {
      const limit = call.integer(at + 1);
      if (Number.isNaN(limit)) return;
      if (!node.ensureQuotas().tenants.claim(session, argumentString(args, at), limit) && limit > 0)
        return reply.error('ERR this server has too many tenants, or their prefixes are too long');
    }
    if (since >= 0 && node.quotas !== null) node.quotas.tenants.report(since, reply);
    else replyValue(reply, [0, 0]);
  },

  'SLOTCACHE USAGE'(call) {
    const { node, reply, session } = call;
    if (!session.authenticated) return reply.error(NO_AUTH);
    // The members of a cluster tell each other, so what a proxy passes on would count twice.
    if (node.controlPlane !== null && session.isLink) return reply.ok();
    if (node.controlPlane === null && !session.isLink) return reply.error(NOT_A_LINK);
    if (node.controlPlane !== null && !isFromMember(call)) return;
    if (call.argc === 4) {
      const isReport = node.ensureQuotas().usage.take(session, call.shortText(2), call.text(3));
      return isReport ? reply.ok() : call.syntaxError();
    }
    const groups = call.integer(2);
    if (Number.isNaN(groups)) return;
    if (!session.isLink || reply.protocol !== 3) return call.syntaxError();
    node.ensureQuotas().usage.subscribe(session, groups);
    reply.ok();
  },
} satisfies Partial<Handlers<typeof server, NodeHandler>>;
