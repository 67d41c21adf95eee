/**
 * RunWatch: one idle connection to a data node. It yields the run id, and it closes when the process ends. The system
 * reports only the end of a child, so this is how the agent notices the end of an adopted process within milliseconds.
 * A closed connection proves nothing by itself: it is only the reason to look at the process.
 */
import type { Timers } from '../base';
import { Client, type Address } from '../net';
import { logins } from './node-requests';

/** The system closes the sockets of a process shortly before it marks the process as ended. */
const LAST_CHECK_MS = 1024;

export class RunWatch {
  private client: Promise<Client> | null = null;

  constructor(
    private readonly timers: Timers,
    private readonly checkProcess: () => void,
  ) {}

  /** Resolves with the run id; with null if a connection is open already, or if that process does not answer. */
  async open(address: Address, password: string, pid: number): Promise<string | null> {
    if (this.client !== null) return null;
    const closed = (): void => {
      if (this.client === connecting) this.client = null;
      this.checkProcess();
      for (let delayMs = 1; delayMs <= LAST_CHECK_MS; delayMs *= 2) this.timers.after(delayMs, this.checkProcess);
    };
    const connecting = (this.client = Client.connect(address, this.timers, { closed }));
    try {
      const replies = await (await connecting).pipeline([...logins([password]), ['INFO', 'server']]);
      const info = String(replies.at(-1) as Buffer | Error);
      // Another program may have the port, and its run must never be attested.
      if (info.includes(`\nprocess_id:${pid}\r`)) return /^run_id:(\w+)/m.exec(info)?.[1] ?? null;
    } catch {
      // The next call tries again.
    }
    if (this.client === connecting) this.close();
    return null;
  }

  close(): void {
    this.client?.then((client) => client.close()).catch(() => {});
    this.client = null;
  }
}
