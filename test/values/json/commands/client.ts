import type { JournaledNode } from '../../../nodes/server/journaled';

/** A client that sends UTF-8. It returns a bulk string without its frame, and other replies as RESP on one line. */
export function clientOf(node: JournaledNode): (...words: (string | number)[]) => string {
  const client = node.client();
  return (...words) => {
    const reply = client.say(...words.map((word) => Buffer.from(String(word)).toString('latin1')));
    return Buffer.from(reply, 'latin1')
      .toString()
      .replace(/\$\d+\r\n/g, '')
      .replaceAll('\r\n', ' ')
      .trimEnd();
  };
}
