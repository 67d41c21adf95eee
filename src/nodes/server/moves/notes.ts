/**
 * Writes notes (storage/notes.ts) to the journal, and applies those of a file, a master or a move.
 */
import { Bytes } from '../../../base';
import {
  CHANGES_MARK,
  COMPRESSED_FIELD,
  CONSUMER_ACTIVE,
  CONSUMER_SEEN,
  noteOf,
  SWEEP_MARK,
  TIME_NOTE,
  TYPE_STREAM,
  VIEW_NOTE,
  type Journal,
} from '../../../storage';
import type { NodeCall } from '../node-call';

export function writeNote(journal: Journal, database: number, name: string, text: string): void {
  if (!journal.isActive) return;
  const words = noteOf(name, text);
  journal.begin(database, words.length);
  for (const word of words) journal.word(Bytes.of(word));
}

/** The handler of an ECHO that is replayed. */
export function takeNote(call: NodeCall): void {
  const { database, node } = call;
  const [name, ...words] = call.arg(1).toLatin1().split(' ');
  call.reply.ok();
  if (name === VIEW_NOTE && call.session.isFromMaster) node.directPort?.doubtView();
  if (name === SWEEP_MARK) node.persistence.sweepMark = words.join(' ');
  else if (name === TIME_NOTE && node.persistence.times !== null) node.persistence.times.take(words);
  else if (name === CHANGES_MARK) node.persistence.changesMark = words.join(' ');
  else if (name === COMPRESSED_FIELD) node.keyspace.compression.inherit(words[0] === '1');
  else if (name === CONSUMER_ACTIVE && words.length === 4) setTime(call, words, 'setActive');
  else if (name === CONSUMER_SEEN && words.length === 4) setTime(call, words, 'setSeen');
  else return;
  writeNote(node.journal, database.index, name, words.join(' '));
}

function setTime(
  { database, keyspace, stream }: NodeCall,
  words: readonly string[],
  set: 'setActive' | 'setSeen',
): void {
  const [key, groupName, consumerName] = words.map((word) => new Bytes(Buffer.from(word, 'hex')));
  const timeMs = Number(words[3]);
  const record = database.peek(key);
  if (record === 0 || keyspace.records.type(record) !== TYPE_STREAM || !Number.isSafeInteger(timeMs)) return;
  stream.open(database, key, record);
  const group = stream.findGroup(groupName);
  const consumer = group === 0 ? 0 : stream.groups.findConsumer(group, consumerName);
  if (consumer !== 0) stream.groups[set](consumer, timeMs);
}
