/**
 * Election: on which proxy the proxies agree, as the master of all clients or of those in one zone.
 *
 * They need no majority and no config server for that. A proxy takes over the choice with the highest term among those
 * whose proxy it can reach. If its master is gone or has long been unready, it chooses the healthy proxy with the least
 * id, with the next term. A proxy that is cut off from the servers is not healthy, so it calls no clients to itself.
 */
import type { ProxyNode } from '../proxy-node';
import { GONE, HEALTHY, type Choice, type Opinion } from './card';
import type { SiblingLink } from './sibling-link';

/** The choice in a zone without a healthy proxy. One that recovers must then be chosen anew, so it cannot flap. */
const NOBODY = '-';

export class Election {
  choice: Choice | null = null;
  /** The proxy that is chosen; null for this one, and if there is none. */
  master: SiblingLink | null = null;
  private choiceOfWorker: Choice | null = null;

  /** @param zone null for all proxies */
  constructor(
    private readonly node: ProxyNode,
    private readonly zone: string | null,
  ) {}

  get hasWinner(): boolean {
    return this.choice !== null && this.choice.id !== NOBODY;
  }

  hearWorker(opinion: Opinion): void {
    this.choiceOfWorker = bestOf([this.choiceIn(opinion), this.choiceOfWorker]);
  }

  /** Returns whether the choice or its link has changed. */
  review(others: readonly SiblingLink[]): boolean {
    const { sentinel, settings, siblings } = this.node;
    const { ownId } = siblings;
    const cards = others.flatMap(({ card }) => card ?? []);
    const linkOf = (id: string): SiblingLink | null => others.find(({ card }) => card?.id === id) ?? null;
    const zoneOf = (id: string): string | undefined =>
      id === ownId ? settings.values['zone'] : linkOf(id)?.card!.zone;
    const healthOf = (id: string): number => {
      if (this.zone !== null && zoneOf(id) !== this.zone) return GONE;
      return id === ownId ? sentinel.health : (linkOf(id)?.health ?? GONE);
    };
    const mutual = cards.filter(({ isAlone }) => !isAlone);
    const heard = [this.choiceOfWorker, ...mutual.map((card) => this.choiceIn(card))].filter((each) => each !== null);
    let choice = bestOf([this.choice, ...heard.filter(({ id }) => healthOf(id) !== GONE)]);
    if (choice === null || healthOf(choice.id) <= 0) {
      const ids = [ownId, ...mutual.map(({ id }) => id)].sort();
      for (const { id, isAlone } of cards) if (isAlone) ids.push(id);
      const id = ids.find((each) => healthOf(each) >= HEALTHY && (linkOf(each)?.failures ?? 0) === 0);
      // A newcomer that has not reached the master yet must not outvote the others.
      const firstTerm = heard.length > 0 ? 0 : 1;
      if (id !== undefined) choice = { id, term: choice === null ? firstTerm : choice.term + 1 };
      else if (this.zone !== null && choice?.id !== NOBODY) choice = { id: NOBODY, term: (choice?.term ?? -1) + 1 };
    }
    if (choice === null) return false;
    const master = linkOf(choice.id);
    if (choice === this.choice && (master === null || master === this.master)) return false;
    const former = this.master;
    this.choice = choice;
    this.master = master;
    // It is no longer asked at each check, and must not be listed as a replica if it drains.
    if (former !== master) former?.check(true);
    return true;
  }

  private choiceIn({ choice, zoneChoices }: Opinion): Choice | null {
    return this.zone === null ? choice : (zoneChoices.find(({ zone }) => zone === this.zone) ?? null);
  }
}

/** Of equal choices it returns the first. */
function bestOf(choices: readonly (Choice | null)[]): Choice | null {
  const order = (a: Choice, b: Choice): number => b.term - a.term || Number(a.id > b.id) - Number(a.id < b.id);
  return choices.filter((each) => each !== null).sort(order)[0] ?? null;
}
