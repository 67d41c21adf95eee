/**
 * A node that receives slots. It runs the commands of a slot feed like those of any client, and does not expire
 * keys of these slots. Its clock is a day ahead, so all keys with an expiry have already expired.
 */
import { SlotSweep, type SlotFeedSink } from '../../../src/parts/replication';
import { SLOT_COUNT } from '../../../src/slots';
import { JournaledNode, type DirectClient } from '../../nodes/server/journaled';

const AHEAD_MS = 24 * 3600 * 1000;
const ERROR_REPLY = /(^|\r\n)-[A-Z]+ .*/;

export class SlotReceiver implements SlotFeedSink {
  readonly subject: JournaledNode;
  /** How often a copy was started. */
  copies = 0;
  private client: DirectClient;

  constructor(
    private readonly slots: readonly number[],
    settings: Readonly<Record<string, string>>,
  ) {
    this.subject = new JournaledNode(2, settings);
    this.subject.nowMs += AHEAD_MS;
    this.client = this.subject.client();
    const arriving = new Uint8Array(SLOT_COUNT);
    for (const slot of slots) arriving[slot] = 1;
    this.subject.node.keyspace.arriving = arriving;
  }

  begin(): void {
    this.copies++;
    this.client.disconnect();
    this.client = this.subject.client();
    new SlotSweep(this.subject.node.keyspace, this.slots).run(() => false);
  }

  write(bytes: Uint8Array): boolean {
    const error = ERROR_REPLY.exec(this.client.send(bytes));
    if (error !== null) throw new Error(`the receiver cannot run a command of the feed: ${error[0].trim()}`);
    return true;
  }
}
