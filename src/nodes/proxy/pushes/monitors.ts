/**
 * Monitors: the clients that have sent MONITOR. They see each command when the proxy accepts it, also those of other
 * workers.
 */
import { FLAG_ADMIN, type CommandArguments, type CommandSpec } from '../../../commands';
import { monitorLine } from '../../../parts/sessions';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';

export class Monitors {
  isAny = false;
  private readonly sessions = new Set<Session>();
  private readonly workers = new Set<number>();

  constructor(private readonly node: ProxyNode) {}

  has(client: object): boolean {
    return this.isAny && this.sessions.has(client as Session);
  }

  set(session: Session, isOn: boolean, done?: () => void): void {
    const { workers } = this.node;
    this.update(this.sessions, session, isOn);
    workers.ask('monitors', { worker: workers.number, isOn: this.sessions.size > 0 }, done, true);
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
