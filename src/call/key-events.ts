/**
 * KeyEvents: keyspace notifications (`notify-keyspace-events`). Handlers name their events through `Call.changed` and
 * `Call.notify`. Each node publishes its own; they are not sent to replicas.
 */
import { Bytes, copyBytes, writeString } from '../base';
import type { Database, Keyspace } from '../storage';
import { VALUE_TYPES, type TypeEvent } from '../values';

/** The events that belong to no type, by their letter in the setting. */
const EVENTS = {
  g: ['copy_to', 'del', 'expire', 'move_from', 'move_to', 'persist', 'rename_from', 'rename_to', 'restore'],
  x: ['expired'],
  e: ['evicted'],
  m: ['keymiss'],
  n: ['new'],
} as const;

export type KeyEvent = (typeof EVENTS)[keyof typeof EVENTS][number] | TypeEvent;

/** The letter A stands for all others. */
const NOT_IN_ALL = 'mn';
const KEPT_BYTES = 1024;

interface KeyEventsHost {
  readonly settings: {
    readonly values: { readonly 'notify-keyspace-events': string };
    onChange(name: 'notify-keyspace-events', listener: (letters: string) => void): void;
  };
  readonly keyspace: Keyspace;
  readonly states: { readonly isLoading: boolean };
  readonly broker: {
    readonly hasSubscribers: boolean;
    publish(kind: 'channel', channel: Bytes, message: Bytes): number;
  };
}

export class KeyEvents {
  isOn = false;
  private letters = '';
  /** The events that are turned on, with their names as bytes. */
  private readonly wanted = new Map<KeyEvent, Bytes>();
  private readonly kept = Buffer.alloc(KEPT_BYTES);
  private readonly channel = new Bytes();

  constructor(private readonly node: KeyEventsHost) {
    this.configure(node.settings.values['notify-keyspace-events']);
    node.settings.onChange('notify-keyspace-events', (letters) => this.configure(letters));
  }

  /** Whether a subscriber may get the events of expired keys or fields. */
  get reportsExpiries(): boolean {
    const { isOn, node, wanted } = this;
    return isOn && node.broker.hasSubscribers && (wanted.has('expired') || wanted.has('hexpired'));
  }

  notify(event: KeyEvent, { index }: Database, key: Bytes): void {
    const { broker, keyspace, states } = this.node;
    const name = this.wanted.get(event);
    if (name === undefined || !broker.hasSubscribers || states.isLoading) return;
    // A key that only moves between groups has not changed.
    if (keyspace.hidden !== null && keyspace.isHidden(keyspace.placement.slotOfKey(index, key))) return;
    if (this.letters.includes('K')) this.publish(`__keyspace@${index}__:`, key, name);
    if (this.letters.includes('E')) this.publish(`__keyevent@${index}__:`, name, key);
  }

  private publish(prefix: string, { buffer, start, end }: Bytes, message: Bytes): void {
    const length = prefix.length + end - start;
    const bytes = length <= KEPT_BYTES ? this.kept : Buffer.allocUnsafe(length);
    copyBytes(buffer, start, end, bytes, writeString(prefix, bytes, 0));
    this.node.broker.publish('channel', this.channel.set(bytes, 0, length), message);
  }

  private configure(letters: string): void {
    this.letters = letters;
    this.isOn = /[KE]/.test(letters);
    this.wanted.clear();
    const ofTypes = VALUE_TYPES.map(({ events }) => [events.letter, events.names] as const);
    for (const [letter, events] of [...Object.entries(EVENTS), ...ofTypes]) {
      if (!letters.includes(letter) && (!letters.includes('A') || NOT_IN_ALL.includes(letter))) continue;
      for (const event of events) this.wanted.set(event, Bytes.of(event));
    }
    this.node.keyspace.onKeyAdded = this.wanted.has('new')
      ? (database, key) => this.notify('new', database, key)
      : null;
  }
}
