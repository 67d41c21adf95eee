/**
 * SCAN over all groups, one after the other in the order of their numbers.
 *
 * The lower 42 bits of a cursor are the cursor of a server, and the upper ones are the number of its
 * group. So the proxy keeps no state, and a scan can continue through another proxy. If the group is gone, the
 * scan continues with the next one. If the master of the group was replaced meanwhile, keys can be missed or come twice,
 * because cursors of different servers cannot be compared.
 */
import {
  AggregateHead,
  decodeReply,
  replyEnd,
  replyTypes,
  writeBulk,
  writeHead,
  type CommandParser,
  type ReplyWriter,
} from '../../resp';
import type { Backend } from '../servers/backend';
import { complete } from '../servers/delivery';
import { BAD_PART, INVALID_CURSOR } from '../error-replies';
import { beginAll } from './fan-out';
import type { ProxyNode } from '../proxy-node';
import type { Session } from '../clients/session';
import { Split } from './split';
import type { Ticket } from '../clients/ticket';

/**
 * Cursors of our servers, and of any Redis outside a Redis Cluster, are below this. With group numbers below 2,048 the
 * whole cursor fits into a double, in which node-redis 4 keeps it.
 */
const SERVER_CURSORS = 2n ** 42n;
/** Clients read a cursor as an unsigned integer of 64 bits. */
const CURSOR_MAX = 2n ** 64n - 1n;
const STAR = 42;

/** Sends the session's SCAN to the group that its cursor names. */
export function scan(session: Session, node: ProxyNode): boolean {
  const { command } = session;
  const cursor = cursorOf(command);
  const owners = [...node.backends.owners(session.reply.protocol)].sort((a, b) => a.group.id - b.group.id);
  if (cursor === null || owners.length === 0) {
    session.refuse(cursor === null ? INVALID_CURSOR : node.noOwner);
    return true;
  }
  session.endRun();
  const group = Number(cursor / SERVER_CURSORS);
  const at = owners.findIndex((owner) => owner.group.id >= group);
  if (at < 0) {
    complete(new ScanStep(session.openParent(), null));
    return true;
  }
  const owner = owners[at];
  if (!beginAll(session, [owner])) return true;
  new ScanStep(session.openParent(), owner, owners[at + 1]).expectFrom([owner]);
  write(command, owner, owner.group.id === group ? cursor % SERVER_CURSORS : 0n);
  return true;
}

class ScanStep extends Split {
  private readonly group: number;

  /**
   * @param owner the server that scans; null if all groups are scanned
   * @param next the server of the next group, if there is one
   */
  constructor(
    parent: Ticket,
    owner: Backend | null,
    private readonly next?: Backend,
  ) {
    super(parent, 'concatenate', 1);
    this.group = owner?.group.id ?? 0;
  }

  override writeReply(reply: ReplyWriter): void {
    const [part] = this.replies;
    const head = new AggregateHead();
    if (part === undefined) {
      reply.array(2);
      reply.bulkInteger(0);
      reply.emptyArray();
    } else if (part[0] === replyTypes.ERROR || part[0] === replyTypes.BULK_ERROR) {
      reply.raw(part);
    } else if (part[0] !== replyTypes.ARRAY || !head.read(part, 0, part.length) || head.count !== 2) {
      reply.error(BAD_PART);
    } else {
      const keysAt = replyEnd(part, head.position, part.length);
      const cursor = this.cursorAfter(String(decodeReply(part, head.position, keysAt)));
      if (cursor === null) return reply.error(BAD_PART);
      reply.array(2);
      reply.text(cursor);
      reply.out.bytes(part, keysAt, part.length);
    }
  }

  /** Returns the client's next cursor; null if the server's is invalid, or too large to have a group added. */
  private cursorAfter(ofServer: string): string | null {
    if (ofServer === '0') return String(BigInt(this.next?.group.id ?? 0) * SERVER_CURSORS);
    if (!/^\d{1,20}$/.test(ofServer) || BigInt(ofServer) >= SERVER_CURSORS) return null;
    return String(BigInt(this.group) * SERVER_CURSORS + BigInt(ofServer));
  }
}

/** Returns the cursor of a SCAN; null if it is invalid. */
function cursorOf({ buffer, starts, ends }: CommandParser): bigint | null {
  const text = Buffer.from(buffer.subarray(starts[1], ends[1])).toString('latin1');
  if (!/^\d{1,20}$/.test(text)) return null;
  const cursor = BigInt(text);
  return cursor <= CURSOR_MAX ? cursor : null;
}

/** Appends the command to the backend's output, with the server's own cursor. */
function write({ buffer, starts, ends, argc }: CommandParser, { out }: Backend, cursor: bigint): void {
  out.reserve(16);
  out.position = writeHead(out.buffer, out.position, STAR, argc);
  const text = Buffer.from(String(cursor));
  for (let i = 0; i < argc; i++) {
    if (i === 1) writeBulk(out, text, 0, text.length);
    else writeBulk(out, buffer, starts[i], ends[i]);
  }
}
