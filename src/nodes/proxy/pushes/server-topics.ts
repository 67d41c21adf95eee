/**
 * ServerTopics: the subscriptions of this proxy at one master.
 *
 * Most topics are *copied*: the proxy subscribes to them at every master. In a large cluster that would multiply the
 * channels by the groups. So beyond a number, a channel is *placed*: only the owner of its slot gets the subscription, which
 * is where PUBLISH goes. A script may publish anywhere, so each master is also asked to send all its messages for channels
 * of *foreign* slots (SLOTCACHE LISTEN). A master that refuses this gets all subscriptions.
 *
 * Invariant: at any moment, the master has the subscription of a topic or sends the messages of its slot. That depends on
 * no view, so no message is missed while slots move.
 */
import Denque from 'denque';
import { ascii } from '../../../base';
import type { TopicKind } from '../../../parts/sessions';
import { SLOT_COUNT, type SlotRules } from '../../../slots';
import type { Session } from '../clients/session';
import { errorTextOf } from '../servers/replies';
import type { SideLink } from '../servers/side-link';

/** The beginning of the names of the proxy's own channels and keys. */
export const OWN_PREFIX = '__slotcache:';
const LETTERS = { channel: '', pattern: 'P', shard: 'S' };
const REFUSAL = /^(?:ERR|NOPERM|OOM) /;

export function markerOf(name: string, bit: number): string {
  return `${OWN_PREFIX}${bit}:${name}`;
}

export class Topic {
  readonly subscribers = new Set<Session>();
  /** The number of subscribers, including the clients that wait for their confirmation. */
  count = 0;
  /** Why a server has refused the subscription. */
  refusal: Buffer | null = null;
  private rules: SlotRules | null = null;
  private slot = 0;

  constructor(
    readonly kind: TopicKind,
    readonly name: string,
    readonly isPlaced: boolean,
  ) {}

  isNeededWith(foreign: ForeignSlots | null): boolean {
    if (foreign === null || !this.isPlaced) return true;
    if (foreign.rules !== this.rules) this.slot = foreign.rules.slotOf(ascii(this.name), 0, this.name.length);
    this.rules = foreign.rules;
    return foreign.digits[this.slot] === '0';
  }
}

export interface ForeignSlots {
  /** For each slot, 1 if it is foreign, and else 0. */
  readonly digits: string;
  readonly rules: SlotRules;
}

export class ServerTopics {
  /** The number of LISTEN commands that the master may still refuse. */
  doubts = 0;
  private foreign: ForeignSlots | null = null;
  private hasRefused = false;
  /** The requests share a callback, because there is one for each topic. */
  private readonly unanswered = new Denque<Topic>();

  constructor(
    private readonly link: SideLink,
    private readonly topics: () => Iterable<Topic>,
    foreign: ForeignSlots | null,
    /** Whether the master takes the numbers of clients, as far as is known. */
    private takesCounts: boolean,
  ) {
    // The master needs a while for so many subscriptions, and clients may already publish there.
    if (foreign !== null) this.listen({ ...foreign, digits: '1'.repeat(SLOT_COUNT) });
    for (const topic of topics()) {
      if (!topic.isNeededWith(foreign)) continue;
      // The server that has refused it may be the one that this link replaces.
      topic.refusal = null;
      this.change(topic, 0, topic.count);
    }
    if (foreign !== null) this.listen(foreign);
  }

  /** Whether a client's confirmation need not wait for this master. */
  get isUninvolved(): boolean {
    return this.foreign !== null && this.doubts === 0 && this.unanswered.isEmpty();
  }

  /** Whether the reply of the master to PUBLISH includes all clients with this topic. */
  counts(topic: Topic): boolean {
    return this.takesCounts && topic.isNeededWith(this.foreign);
  }

  /** The count of a topic has changed. */
  update(topic: Topic, before: number): void {
    if (topic.isNeededWith(this.foreign)) this.change(topic, before, topic.count);
  }

  setForeign(foreign: ForeignSlots | null): void {
    const before = this.foreign;
    if (this.hasRefused) return;
    if (foreign?.digits === before?.digits && String(foreign?.rules.texts) === String(before?.rules.texts)) return;
    const leaving: Topic[] = [];
    for (const topic of this.topics()) {
      const wasNeeded = topic.isNeededWith(before);
      if (wasNeeded === topic.isNeededWith(foreign)) continue;
      if (wasNeeded) leaving.push(topic);
      else this.change(topic, 0, topic.count);
    }
    this.listen(foreign);
    for (const topic of leaving) this.change(topic, topic.count, 0);
  }

  private listen(foreign: ForeignSlots | null): void {
    this.foreign = foreign;
    this.doubts++;
    this.link.request(['SLOTCACHE', 'LISTEN', foreign?.digits ?? '', ...(foreign?.rules.texts ?? [])], (reply) => {
      this.doubts--;
      if (!this.isRefusal(reply)) return;
      this.setForeign(null);
      this.hasRefused = true;
    });
  }

  /** Changes the subscriptions from those for one number of clients to those for another. */
  private change(topic: Topic, before: number, after: number): void {
    const { kind, name } = topic;
    const send = (channel: string, isOn: boolean): void => {
      this.unanswered.push(topic);
      this.link.request([`${LETTERS[kind]}${isOn ? '' : 'UN'}SUBSCRIBE`, ascii(channel)], this.answered);
    };
    if (before === 0 || after === 0) send(name, before === 0);
    if (this.takesCounts && after > 0 && Math.max(before, after) > 1)
      this.link.request(['SLOTCACHE', 'SUBSCRIBERS', kind, ascii(name), after], this.counted);
    const more = Math.max(0, after - 1);
    const changed = kind === 'pattern' ? 0 : more ^ Math.max(0, before - 1);
    for (let bit = 0; changed >> bit > 0; bit++)
      if ((changed >> bit) % 2 === 1) send(markerOf(name, bit), (more >> bit) % 2 === 1);
  }

  private readonly answered = (reply: Buffer): void => {
    const topic = this.unanswered.shift()!;
    if (this.isRefusal(reply)) topic.refusal = reply;
  };

  private readonly counted = (reply: Buffer): void => {
    if (this.isRefusal(reply)) this.takesCounts = false;
  };

  /** Any other error ends the link, and the next one subscribes again. */
  private isRefusal(reply: Buffer): boolean {
    const error = errorTextOf(reply);
    if (REFUSAL.test(error)) return true;
    if (error !== '') this.link.giveUp(error);
    return false;
  }
}
