/**
 * PushLinks: one RESP3 connection to each master, for messages or invalidations. They follow the view and reconnect.
 * They need no lease, because a push acknowledges nothing.
 *
 * Messages *resume* after a planned switch. The link to the former master is read to its end. Then the new master repeats all
 * that was published there (SLOTCACHE REPEAT), so what it sends before that is ignored.
 */
import type { ReplyParser } from '../../../resp';
import { mayHaveFailedOver, type Group, type Member } from '../../../slots';
import type { ProxyNode } from '../proxy-node';
import { linkingOf, loginOf } from './link';
import { afterAwake } from './patience';
import { integerOf } from './replies';
import { SideLink } from './side-link';

const RECONNECT_MS = 100;
/** One frozen server must not stop all subscriptions. */
const SYNC_MS_MAX = 1000;

export interface PushUser {
  readonly resumes?: boolean;
  /** Sends the first requests over a new link. */
  prepare(link: SideLink): void;
  pushed(parser: ReplyParser, isRepeatedLater: boolean): boolean;
  /** Pushes of one server may have been missed. Called when its link is lost, and again when it is replaced. */
  interrupted(isOver: boolean): void;
}

export class PushLinks {
  /** The link to each master, by its id. */
  readonly links = new Map<string, SideLink>();
  private readonly prepared = new WeakSet<SideLink>();
  /** The groups of our own servers that were in a planned switch at the last view. */
  private switching: readonly Group[] = [];
  private isWanted = false;

  constructor(
    private readonly node: ProxyNode,
    private readonly user: PushUser,
  ) {}

  setWanted(isWanted: boolean): void {
    if (isWanted === this.isWanted) return;
    this.isWanted = isWanted;
    this.follow(false);
  }

  /** @param isLate whether clients already rely on the links that are missing */
  follow(isLate = true): void {
    const { backends, router } = this.node;
    // Another proxy may publish at a new owner before this one has the view that says so.
    const future = router.view.moves
      .filter(({ target }) => backends.ofGroup(target, 2) === null)
      .map(({ target }) => router.view.group(target)!.master!);
    // A command may still be on its way to a master that has just given up its last slots.
    const linked = router.view.groups.flatMap(({ master }) =>
      master !== null && this.links.has(master.id) ? master : [],
    );
    const masters = this.isWanted ? [...backends.masters, ...future, ...linked] : [];
    if (this.user.resumes === true) this.followSwitches(masters);
    for (const [id, link] of this.links) if (!masters.some((master) => master.id === id)) link.close();
    for (const master of masters) if (!this.links.has(master.id)) this.open(master, isLate && !future.includes(master));
  }

  /** Whether the link to this server is new, and will probably be ready soon. */
  isPreparing(id: string): boolean {
    const link = this.links.get(id);
    return link !== undefined && !this.prepared.has(link) && link.silentMs < SYNC_MS_MAX;
  }

  /** Calls `done` when the servers have run all requests so far. Servers that are down or frozen are not waited for. */
  sync(done: () => void, chosen = [...this.links.values()]): void {
    const links = chosen.filter(({ silentMs }) => silentMs < SYNC_MS_MAX);
    let missing = links.length;
    if (missing === 0) return done();
    const end = (): void => {
      missing = 0;
      cancel();
      done();
    };
    const cancel = afterAwake(this.node.world.timers, SYNC_MS_MAX, end);
    for (const link of links) link.request(['PING'], () => --missing === 0 && end());
  }

  private followSwitches(masters: readonly Member[]): void {
    const { links, node, prepared } = this;
    const { view } = node.router;
    for (const before of this.switching) {
      const former = links.get(before.master!.id);
      const now = view.group(before.id);
      const next = masters.find(({ id }) => id === now?.master?.id && !links.has(id));
      if (former === undefined || next === undefined || !prepared.has(former) || mayHaveFailedOver(before, now))
        continue;
      links.delete(former.member.id);
      this.open(next, true, former);
    }
    this.switching = view.groups.filter(({ engine, state }) => state === 'switching' && engine === 'slotcache');
  }

  /** Closes the former link. It tells `done` whether the pushes of the new one follow without a gap. */
  private resume(link: SideLink, former: SideLink, done: (isWhole: boolean) => void): void {
    let isDrained = false;
    former.request(['PING'], () => (isDrained = !former.isClosed));
    this.sync(() => {
      former.close();
      link.request(['SLOTCACHE', 'REPEAT', former.member.id], (reply) => done(isDrained && integerOf(reply) === 1));
    }, [former, link]);
  }

  private open(master: Member, isLate: boolean, former: SideLink | null = null): void {
    const { links, node, prepared, user } = this;
    const closed = (): void => {
      if (links.get(master.id) !== link) return;
      links.delete(master.id);
      if (!this.isWanted) return;
      if (prepared.has(link)) user.interrupted(false);
      node.world.timers.after(RECONNECT_MS, () => this.follow());
    };
    const link = new SideLink(node, master, {
      greeting: [...loginOf(node, 3, master), ...linkingOf(node, master)],
      hasHeartbeat: true,
      pushed: (parser) => user.pushed(parser, former !== null && !prepared.has(link)),
      closed,
    });
    links.set(master.id, link);
    user.prepare(link);
    const ready = (isWhole: boolean): void => {
      prepared.add(link);
      if (!isWhole && former !== null) user.interrupted(false);
      if (!isWhole && !link.isClosed) user.interrupted(true);
    };
    if (former === null) link.request(['PING'], () => ready(!isLate));
    else this.resume(link, former, ready);
  }
}
