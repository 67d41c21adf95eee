/**
 * ProxySessions: protects the data against proxies that route by an old view, and against connections that a proxy has
 * given up.
 *
 * A proxy without a lease goes on with its last view, and tells the version of that (SLOTCACHE ROUTED). The slot gate
 * refuses its commands for keys of other groups. This class refuses what is wrong although the slots are right: any
 * command of a proxy that has missed a dual write or a change of master. The proxy repeats a refused command,
 * so a proxy that is only late causes no error.
 */
import { openFilesMax } from '../../../base';
import { FLAG_MAY_REPLICATE, FLAG_READONLY, FLAG_RUNS_SCRIPT, FLAG_WRITE, type CommandSpec } from '../../../commands';
import { RESERVED_FILES } from '../../../net';
import { User } from '../../../parts/acl';
import { routesOutside, type ClusterView } from '../../../slots';
import type { DataNode } from '../data-node';
import type { Session } from '../session';

const USES_DATA = FLAG_WRITE | FLAG_READONLY | FLAG_MAY_REPLICATE | FLAG_RUNS_SCRIPT;
const CALLERS_MAX = 256;
const CALLER_BYTES_MAX = 8192;
const OLD_VIEW = 'CLUSTERDOWN The view of this proxy is too old';

export class ProxySessions {
  /** Nothing is refused to a proxy with this version or a higher one. */
  versionMin = -1;
  /** The number of sessions that have sent SLOTCACHE LINK. */
  linkCount = 0;
  private readonly callers = new Map<string, readonly User[]>();
  private readonly dualWrite = new LastChange();
  private readonly master = new LastChange();

  constructor(private readonly node: Pick<DataNode, 'isReplica' | 'sessions'>) {}

  /** The count for `maxclients`. A proxy limits its own clients, so its links need only open files. */
  get clientCount(): number {
    const { size } = this.node.sessions;
    return this.linkCount > 0 && size >= openFilesMax() - RESERVED_FILES ? size : size - this.linkCount;
  }

  /** The users with these lines of ACL LIST. Many clients with different users may take turns on one link. */
  callersOf(lines: string): readonly User[] {
    const users = this.callers.get(lines) ?? lines.split('\n').map((line) => User.parse(line));
    if (this.callers.size >= CALLERS_MAX) this.callers.clear();
    if (lines.length <= CALLER_BYTES_MAX) this.callers.set(lines, users);
    return users;
  }

  /** Must be called when the view or the group of the node has changed, before the view is reported as in force. */
  follow(view: ClusterView, group: number): void {
    const { dualWrite, version } = view;
    this.dualWrite.note([dualWrite?.id, routesOutside(dualWrite)], dualWrite?.version ?? -1);
    this.master.note([view.cluster, view.group(group)?.master?.id], version);
    this.versionMin = Math.max(this.dualWrite.version, this.master.version);
    if (dualWrite === null) return;
    for (const session of this.node.sessions.values())
      if (session.parked !== null && this.reasonAgainst(session, session.parked.spec) !== null)
        session.unblock(OLD_VIEW);
  }

  /** The error reply for a command of a client; null if it may run. */
  reasonAgainst({ routedVersion }: Session, spec: CommandSpec): string | null {
    // A proxy that tells no version stops when its lease ends.
    if (routedVersion === null || routedVersion < 0 || (spec.flags & USES_DATA) === 0) return null;
    const isTooOld =
      routedVersion < this.dualWrite.version || (routedVersion < this.master.version && this.node.isReplica);
    return isTooOld ? OLD_VIEW : null;
  }

  /**
   * Closes a connection that a proxy has given up, so that no command of it runs any more. Unlike CLIENT KILL this needs
   * no permission, so it reaches only connections of proxies with the same user.
   */
  abandon(asker: Session, id: number, address: string): void {
    const session = this.node.sessions.get(id);
    if (session === undefined || session === asker || session.routedVersion === null) return;
    if (session.user === asker.user && session.connection.remoteAddress === address) session.kill();
  }
}

/** The version of the view in which this node first saw the present value of something. */
class LastChange {
  version = -1;
  private text = '';

  note(value: unknown, version: number): void {
    const text = JSON.stringify(value);
    if (text !== this.text) this.version = version;
    this.text = text;
  }
}
