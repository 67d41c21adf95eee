/**
 * Monitors: the clients that have sent MONITOR. They see each command when the proxy accepts it, also those of other
 * workers. The masters see the clients that have come without a proxy or through a proxy on another host, and pass those lines
 * on while anybody listens. Proxies cannot ask each other, because they know no password of a user.
 */
import { asBuffer, ignore } from '../../../base';
import { FLAG_ADMIN, type CommandArguments, type CommandSpec } from '../../../commands';
import { monitorLine } from '../../../parts/sessions';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { PushLinks } from '../servers/push-links';

/** A master sends each line as a push with one simple string. */
const LINE_START = '>1\r\n+'.length;

export class Monitors {
  isAny = false;
  private readonly sessions = new Set<Session>();
  private readonly workers = new Set<number>();
  readonly links: PushLinks;

  constructor(private readonly node: ProxyNode) {
    this.links = new PushLinks(node, {
      prepare: (link) => link.request(['SLOTCACHE', 'MONITOR']),
      pushed: ({ buffer, end, start }) => {
        this.send(asBuffer(buffer).toString('utf8', start + LINE_START, end - 2));
        return false;
      },
      interrupted: ignore,
    });
  }

  viewChanged(): void {
    const { isFollower, router } = this.node;
    const hasOtherClients = isFollower && router.view.groups.some(({ engine }) => engine === 'slotcache');
    this.links.setWanted(this.sessions.size > 0 && hasOtherClients);
    this.links.follow();
  }

  has(client: object): boolean {
    return this.isAny && this.sessions.has(client as Session);
  }

  set(session: Session, isOn: boolean, done?: () => void): void {
    const { workers } = this.node;
    this.update(this.sessions, session, isOn);
    this.viewChanged();
    const asked = done && ((): void => this.links.sync(done));
    workers.ask('monitors', { worker: workers.number, isOn: this.sessions.size > 0 }, asked, true);
  }

  setElsewhere(worker: number, isOn: boolean): void {
    this.update(this.workers, worker, isOn);
  }

  show({ connection, database }: Session, spec: CommandSpec, args: CommandArguments): void {
    if ((spec.flags & FLAG_ADMIN) !== 0) return;
    const line = monitorLine(this.node, `${database} ${connection.remoteAddress}`, spec, args);
    this.send(line);
    if (this.workers.size > 0) this.node.workers.ask('monitorLine', line);
  }

  send(line: string): void {
    for (const session of this.sessions) {
      // It has not got the reply to MONITOR yet.
      if (session.hasTask || session.closing) continue;
      if (!this.node.memory.clients.admitPush(session, line.length)) continue;
      session.beginPush().simple(line);
      session.endPush();
    }
  }

  private update<Item>(set: Set<Item>, item: Item, isOn: boolean): void {
    if (isOn) set.add(item);
    else set.delete(item);
    this.isAny = this.sessions.size + this.workers.size > 0;
    this.node.dispatch.review();
  }
}
