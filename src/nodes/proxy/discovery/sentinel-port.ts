/**
 * SentinelPort: the path of commands that arrive at `sentinel-port`, where the proxy is nothing but a Sentinel.
 *
 * StackExchange.Redis needs that: it takes the kind of a server from INFO. Subscriptions stay in the proxy, because
 * Lettuce subscribes to all channels and must not get the messages of applications. Users and passwords are those of
 * the other ports, but any user may subscribe, since the messages tell only addresses.
 */
import { commands, resolve } from '../../../commands';
import type { ReceivedCommand } from '../../../resp';
import { channelsFrom, HEAP_BYTES_PER_SUBSCRIPTION, writeConfirmation } from '../../../parts/sessions';
import type { Session } from '../clients/session';
import { LocalCall } from '../commands/local-call';
import type { ProxyNode } from '../proxy-node';

const OFFERED = /^(?:ACL|AUTH|CLIENT|COMMAND|ECHO|HELLO|INFO|PING|QUIT|RESET|ROLE|SENTINEL)\b/;
const SUBSCRIBING = /^P?(?:UN)?SUBSCRIBE$/;

export class SentinelPort {
  private readonly call: LocalCall;

  constructor(private readonly node: ProxyNode) {
    this.call = new LocalCall(node);
  }

  perform(session: Session, command: ReceivedCommand): void {
    const spec = resolve(commands, command);
    if (!spec || !session.authenticated || OFFERED.test(spec.name)) return this.node.dispatch.perform(session, command);
    if (!SUBSCRIBING.test(spec.name))
      return session.refuse(`ERR unknown command '${spec.lowerCaseName}' at the Sentinel port of a proxy`);
    session.turnTo(command);
    if (!session.passesBarrier()) return;
    session.recognise(spec);
    this.call.begin(session, spec, command);
    changeSubscriptions(this.call);
  }
}

function changeSubscriptions(call: LocalCall): void {
  const { session, spec } = call;
  const kind = spec.name.startsWith('P') ? 'pattern' : 'channel';
  const isAdding = !spec.name.includes('UN');
  if (isAdding && call.argc === 1) return call.wrongArity();
  const confirm = (name: string | null): void => {
    writeConfirmation(session.beginPush(), spec, name, session.subscriptions?.countFor(kind) ?? 0);
    session.endPush();
  };
  const heapBytes = isAdding ? HEAP_BYTES_PER_SUBSCRIPTION : 0;
  const names = call.argc > 1 ? channelsFrom(call, 1, heapBytes) : [...(session.subscriptions?.[kind] ?? [])];
  if (names?.length === 0) confirm(null);
  for (const name of names ?? []) {
    if (isAdding) session.subscribe(kind, name);
    else session.unsubscribe(kind, name);
    confirm(name);
  }
}
