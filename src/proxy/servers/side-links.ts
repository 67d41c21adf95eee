/**
 * SideLinks: all side links of a proxy, and among them one *control link* for each server that needs one. That carries
 * the proxy's own questions, which must not wait behind the commands of clients or depend on an epoch.
 */
import type { ClusterView, Member } from '../../slots';
import type { ProxyNode } from '../proxy-node';
import { loginOf } from './link';
import { errorLine } from './replies';
import { SideLink } from './side-link';

export class SideLinks {
  readonly all = new Set<SideLink>();
  private readonly controls = new Map<string, SideLink>();

  constructor(private readonly node: ProxyNode) {}

  /** Its greeting has only commands that a server accepts during a long script. */
  controlOf(member: Member): SideLink {
    const { controls, node } = this;
    const closed = (): void => {
      controls.delete(member.id);
      // A blocked connection cannot notice by itself that its server is gone.
      node.pinned.closeAllTo(member);
    };
    if (!controls.has(member.id))
      controls.set(
        member.id,
        new SideLink(node, member, { greeting: loginOf(node, 2, member), hasHeartbeat: true, closed }),
      );
    return controls.get(member.id)!;
  }

  /** Sends a command to several servers, and collects their replies. */
  askEach(members: readonly Member[], message: Uint8Array, done: (replies: Buffer[]) => void): void {
    const replies: Buffer[] = [];
    if (members.length === 0) done([errorLine(this.node.noOwner)]);
    for (const member of members)
      this.controlOf(member).request(message, (reply) => replies.push(reply) === members.length && done(replies));
  }

  follow({ groups }: ClusterView): void {
    const ids = new Set(groups.flatMap(({ members }) => members.map(({ id }) => id)));
    for (const [id, link] of this.controls) if (!ids.has(id)) link.close();
  }
}
