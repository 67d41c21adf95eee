/**
 * KeyEvents: keyspace notifications (`notify-keyspace-events`). Handlers name their events through `Call.changed` and
 * `Call.notify`. Each node publishes its own; they are not sent to replicas.
 *
 * The events of hashes can name their fields, on channels of their own (the letters S, T, I and V). Fields are noted one
 * by one, and belong to the next event. Messages list them as `<length>:<field>`, separated by commas.
 */
import { ascii, Bytes, copyBytes, Output, parseIntegerAt, writeString } from '../../base';
import type { Database, Keyspace } from '../../storage';
import { VALUE_TYPES, type TypeEvent } from '../../values';

/** The events that belong to no type, by their letter in the setting. */
const EVENTS = {
  g: ['copy_to', 'del', 'expire', 'move_from', 'move_to', 'persist', 'rename_from', 'rename_to', 'restore'],
  x: ['expired'],
  e: ['evicted'],
  m: ['keymiss'],
  n: ['new'],
  o: ['overwritten'],
  c: ['type_changed'],
} as const;

export type KeyEvent = (typeof EVENTS)[keyof typeof EVENTS][number] | TypeEvent;

/** The letter A stands for all others. */
const NOT_IN_ALL = 'mnoc';
const KEPT_BYTES = 1024;
const NEWLINE = ascii('\n');
const BAR = ascii('|');

interface KeyEventsHost {
  readonly settings: {
    readonly values: { readonly 'notify-keyspace-events': string };
    onChange(name: 'notify-keyspace-events', listener: (letters: string) => void): void;
  };
  readonly keyspace: Keyspace;
  readonly states: { readonly isLoading: boolean };
  readonly broker: {
    readonly hasSubscribers: boolean;
    announce(channel: Bytes, event: Bytes): void;
  };
}

/** An order for the replies of KEYS and SCAN. Only the test kit has one. */
export interface KeyOrder {
  added(database: Database, key: Bytes): void;
  rankOf(database: Database, key: Bytes): number;
}

export class KeyEvents {
  keyOrder: KeyOrder | null = null;
  isOn = false;
  /** Whether events name the fields of hashes. */
  namesFields = false;
  private reportsOverwrites = false;
  /** The list of the fields that were noted for the next event. */
  private readonly fields = new Output();
  private letters = '';
  /** The events that are turned on, with their names as bytes. */
  private readonly wanted = new Map<KeyEvent, Bytes>();
  private readonly kept = Buffer.alloc(KEPT_BYTES);
  private readonly channel = new Bytes();

  constructor(private readonly node: KeyEventsHost) {
    this.configure(node.settings.values['notify-keyspace-events']);
    node.settings.onChange('notify-keyspace-events', (letters) => this.configure(letters));
  }

  useOrder(order: KeyOrder): void {
    this.keyOrder = order;
    this.configure(this.letters);
  }

  /** Whether a subscriber may get the events of expired keys or fields. */
  get reportsExpiries(): boolean {
    const { isOn, node, wanted } = this;
    return isOn && node.broker.hasSubscribers && (wanted.has('expired') || wanted.has('hexpired'));
  }

  notify(event: KeyEvent, { index }: Database, key: Bytes): void {
    const { broker, keyspace, states } = this.node;
    const name = this.wanted.get(event);
    const fields = this.namesFields && this.fields.length > 0 ? this.fields.take() : null;
    if (name === undefined || !broker.hasSubscribers || states.isLoading) return;
    // A key that only moves between groups has not changed.
    if (keyspace.hidden !== null && keyspace.isHidden(keyspace.placement.slotOfKey(index, key))) return;
    if (this.letters.includes('K')) this.publish(`__keyspace@${index}__:`, key, name);
    if (this.letters.includes('E')) this.publish(`__keyevent@${index}__:`, name, key);
    if (fields !== null) this.publishFields(event, index, key, fields);
  }

  noteField({ buffer, start, end }: Bytes): void {
    if (!this.namesFields || !this.node.broker.hasSubscribers) return;
    this.fields.constant(ascii(`${this.fields.length > 0 ? ',' : ''}${end - start}:`));
    this.fields.bytes(buffer, start, end);
  }

  /** The type of a key, for `replaced`. It is null if the key is missing or if those events are off. */
  typeToReplace(database: Database, key: Bytes): number | null {
    const record = this.reportsOverwrites ? database.peek(key) : 0;
    return record === 0 ? null : this.node.keyspace.records.type(record);
  }

  /** Reports that a key gets a whole new value. Without `newType`, the key must have that value already. */
  replaced(database: Database, key: Bytes, oldType: number | null, newType = this.typeToReplace(database, key)): void {
    if (oldType === null) return;
    this.notify('overwritten', database, key);
    if (newType !== oldType) this.notify('type_changed', database, key);
  }

  private publishFields(event: KeyEvent, index: number, key: Bytes, fields: Buffer): void {
    const { letters } = this;
    const name = this.wanted.get(event)!;
    const keyBytes = key.buffer.subarray(key.start, key.end);
    if (letters.includes('S')) this.publish(`__subkeyspace@${index}__:`, key, joined(ascii(event), BAR, fields));
    if (letters.includes('T'))
      this.publish(`__subkeyevent@${index}__:`, name, joined(ascii(`${key.length}:`), keyBytes, BAR, fields));
    // A subscriber could not tell where a key with a newline ends.
    if (letters.includes('I') && !keyBytes.includes(NEWLINE[0])) {
      for (const field of eachField(fields))
        this.publish(`__subkeyspaceitem@${index}__:`, joined(keyBytes, NEWLINE, field), name);
    }
    if (letters.includes('V')) this.publish(`__subkeyspaceevent@${index}__:${event}|`, key, new Bytes(fields));
  }

  private publish(prefix: string, { buffer, start, end }: Bytes, message: Bytes): void {
    const length = prefix.length + end - start;
    const bytes = length <= KEPT_BYTES ? this.kept : Buffer.allocUnsafe(length);
    copyBytes(buffer, start, end, bytes, writeString(prefix, bytes, 0));
    this.node.broker.announce(this.channel.set(bytes, 0, length), message);
  }

  private configure(letters: string): void {
    this.letters = letters;
    this.isOn = /[KESTIV]/.test(letters);
    this.namesFields = /[STIV]/.test(letters) && /[Ah]/.test(letters);
    this.reportsOverwrites = /[KE]/.test(letters) && /[oc]/.test(letters);
    this.wanted.clear();
    const ofTypes = VALUE_TYPES.map(({ events }) => [events.letter, events.names] as const);
    for (const [letter, events] of [...Object.entries(EVENTS), ...ofTypes]) {
      if (!letters.includes(letter) && (!letters.includes('A') || NOT_IN_ALL.includes(letter))) continue;
      for (const event of events) this.wanted.set(event, Bytes.of(event));
    }
    const added = (database: Database, key: Bytes): void => {
      this.keyOrder?.added(database, key);
      if (this.wanted.has('new')) this.notify('new', database, key);
    };
    this.node.keyspace.onKeyAdded = this.wanted.has('new') || this.keyOrder !== null ? added : null;
  }
}

function joined(...parts: readonly Uint8Array[]): Bytes {
  return new Bytes(Buffer.concat(parts));
}

function* eachField(list: Buffer): Generator<Buffer> {
  for (let at = 0; at < list.length;) {
    const colon = list.indexOf(':', at);
    const end = colon + 1 + parseIntegerAt(list, at, colon);
    yield list.subarray(colon + 1, end);
    at = end + 1;
  }
}
