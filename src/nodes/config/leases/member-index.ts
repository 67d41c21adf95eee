/**
 * MemberIndex: finds the group member that belongs to a run id or an address.
 *
 * Every master renews its lease ten times a second, and the result depends only on the state. Therefore the index is
 * built once per state. States are immutable, and the index is rebuilt whenever it is asked with another state, so no
 * answer is outdated.
 *
 * A state of an older version may have one run id for two members. The process has had the role of the first, so it
 * remains that member, and the monitor shows the other as a wrong node.
 */
import type { Group } from '../../../slots';
import type { ConfigState } from '../state/state';

export interface IndexedMember {
  /** `host:port`, as in the view. */
  readonly id: string;
  readonly group: Group;
}

export class MemberIndex {
  private members: ConfigState['members'] | null = null;
  private view: ConfigState['view'] | null = null;
  private readonly byRun = new Map<string, IndexedMember>();
  private readonly byAddress = new Map<string, IndexedMember>();

  /** The member with that run id; null if there is none. */
  of({ members, view }: ConfigState, runId: string): IndexedMember | null {
    if (members !== this.members || view !== this.view) this.rebuild(members, view);
    return this.byRun.get(runId) ?? null;
  }

  /** The member with that `host:port`; null if there is none. */
  at({ members, view }: ConfigState, memberId: string): IndexedMember | null {
    if (members !== this.members || view !== this.view) this.rebuild(members, view);
    return this.byAddress.get(memberId) ?? null;
  }

  private rebuild(members: ConfigState['members'], view: ConfigState['view']): void {
    this.members = members;
    this.view = view;
    this.byRun.clear();
    this.byAddress.clear();
    for (const group of view.groups) {
      for (const { id } of group.members) {
        this.byAddress.set(id, { id, group });
        const runId = members.get(id)?.runId ?? '';
        if (runId !== '' && !this.byRun.has(runId)) this.byRun.set(runId, { id, group });
      }
    }
  }
}
