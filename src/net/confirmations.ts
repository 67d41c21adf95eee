/**
 * SUBSCRIBE and its relatives break the rule of one reply per command: each channel is confirmed by a message of its own.
 * RESP3 sends these as pushes, so the command has no reply at all. RESP2 sends them, and published messages too, as if
 * they were replies. This file finds the confirmation that stands for the reply.
 */
import { PushReply, type CommandArgument, type Reply } from '../resp';

const SUBSCRIPTION = /^[ps]?(un)?subscribe$/i;
const MESSAGE = /^[ps]?message$/;

const nameOf = (word: Reply | CommandArgument | undefined): string =>
  typeof word === 'string' ? word : ArrayBuffer.isView(word) && word.length < 16 ? Buffer.from(word).toString() : '';

export const isSubscription = (command: readonly CommandArgument[]): boolean => SUBSCRIPTION.test(nameOf(command[0]));

export class Confirmations {
  private readonly awaited = new Map<unknown, { readonly name: string; left: number }>();
  /** The numbers of ordinary and of sharded subscriptions in RESP2. While there are some, no command returns data. */
  private readonly counts = [0, 0];

  /** Without channels, the number of confirmations is unknown, so the first one counts. */
  expect(request: unknown, command: readonly CommandArgument[]): void {
    this.awaited.set(request, { name: nameOf(command[0]).toLowerCase(), left: Math.max(command.length - 1, 1) });
  }

  /** Returns the reply to the oldest request, or undefined if this is none. Messages and confirmations go to `pushed`. */
  sort(reply: Reply, oldest: unknown, pushed: (message: PushReply) => void): Reply | undefined {
    const awaited = this.awaited.get(oldest);
    const push = reply instanceof PushReply ? reply : this.pushOfResp2(reply, awaited !== undefined);
    if (push !== null) {
      pushed(push);
      if (awaited?.name !== nameOf(push.values[0])) return undefined;
      awaited.left--;
      if (awaited.left > 0) return undefined;
    }
    this.awaited.delete(oldest);
    return push === null ? reply : [...push.values];
  }

  private pushOfResp2(reply: Reply, isAwaited: boolean): PushReply | null {
    if (nameOf(reply) === 'RESET') this.counts.fill(0);
    if (!Array.isArray(reply) || !(isAwaited || this.counts.some((count) => count > 0))) return null;
    const name = nameOf(reply[0]);
    if (SUBSCRIPTION.test(name)) this.counts[/^s(un)?sub/.test(name) ? 1 : 0] = Number(reply[2]);
    else if (!MESSAGE.test(name)) return null;
    return new PushReply(reply);
  }
}
