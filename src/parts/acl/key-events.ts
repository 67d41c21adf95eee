/**
 * A keyspace event names a key. So it reaches only the subscribers who may see that key, whichever channels they may use.
 */
import { asBuffer, type Bytes } from '../../base';
import type { User } from './user';

const UNDERSCORE = 95;
const HEAD = /^__((?:sub)?key[a-z]+)@\d+__:/;
const HEAD_BYTES_MAX = 48;

/** Where each kind of event has its key. The rest is what follows the head of the channel. */
const KEYS: Readonly<Record<string, ((rest: Buffer, message: Buffer) => Buffer) | undefined>> = {
  keyevent: (_, message) => message,
  keyspace: (rest) => rest,
  subkeyevent: (_, message) => {
    const start = message.indexOf(':') + 1;
    return message.subarray(start, start + Number.parseInt(message.toString('latin1', 0, HEAD_BYTES_MAX), 10));
  },
  subkeyspace: (rest) => rest,
  subkeyspaceevent: (rest) => rest.subarray(rest.indexOf('|') + 1),
  subkeyspaceitem: (rest) => rest.subarray(0, rest.indexOf('\n')),
};

/** The subscribers that may get a message. It is the same set if all of them may. */
export function audienceOf<Client extends { readonly user: User }>(
  subscribers: ReadonlySet<Client>,
  channel: Bytes,
  message: Bytes,
): ReadonlySet<Client> {
  if (channel.buffer[channel.start] !== UNDERSCORE || seeAllKeys(subscribers)) return subscribers;
  const name = bufferOf(channel);
  const head = HEAD.exec(name.toString('latin1', 0, HEAD_BYTES_MAX));
  const key = head && KEYS[head[1]]?.(name.subarray(head[0].length), bufferOf(message));
  return key == null ? subscribers : new Set([...subscribers].filter(({ user }) => user.seesKey(key)));
}

function seeAllKeys(clients: Iterable<{ readonly user: User }>): boolean {
  for (const { user } of clients) if (!user.seesAllKeys) return false;
  return true;
}

function bufferOf({ buffer, end, start }: Bytes): Buffer {
  return asBuffer(buffer).subarray(start, end);
}
