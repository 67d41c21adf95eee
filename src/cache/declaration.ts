/**
 * Declaration: tells a slotcache at a URL which keys are this cache, and how large it may be (SLOTCACHE CACHE).
 *
 * The server then evicts these keys under any policy, and before all others. It keeps that across failovers and restarts, but may
 * have no disk, or may forget a cache that stays empty. So the declaration is renewed with each connection, and before writes.
 */
import { realClock, type CacheError } from '../base';
import type { CommandArgument, Reply } from '../resp';
import type { Checked } from './options';

const RENEW_EVERY_MS = 10_000;
/** A server that has refused may be upgraded, or its user may get the right. */
const ASK_AGAIN_MS = 600_000;
/** With these replies the server says that it cannot do it. After any other, the next write tries again. */
const REFUSAL = /^(?:ERR|NOPERM) /;

export class Declaration {
  /** Whether the server has taken the size that this process was opened with. Later processes may name another one. */
  private isSizeTold = false;
  private hasWarned = false;
  private dueMs = 0;

  constructor(
    private readonly head: string,
    private readonly options: Checked,
    private readonly send: (...words: CommandArgument[]) => Promise<Reply>,
  ) {}

  /** Must be called when the connection is lost. */
  forget(): void {
    this.dueMs = 0;
  }

  /** Sends the declaration if it is due. It never rejects. */
  renew(): Promise<void> | void {
    const nowMs = realClock.monotonicMs();
    if (nowMs < this.dueMs) return;
    this.dueMs = nowMs + RENEW_EVERY_MS;
    const words = [`${this.head}*`, this.options.maxmemory ?? 0, ...(this.isSizeTold ? ['NX'] : [])];
    return this.send('SLOTCACHE', 'CACHE', ...words).then(
      () => void (this.isSizeTold = true),
      (error: CacheError) => (error.code === 'REPLY' && REFUSAL.test(error.message) ? this.warn(error) : this.forget()),
    );
  }

  private warn({ message }: CacheError): void {
    const { maxmemory, name } = this.options;
    this.dueMs = realClock.monotonicMs() + ASK_AGAIN_MS;
    if (this.hasWarned || maxmemory === undefined) return;
    this.hasWarned = true;
    const cause = message.startsWith('NOPERM')
      ? `its user needs the rule +slotcache|cache, and the keys ${this.head}*`
      : message.includes('too many')
        ? 'the server has too many caches'
        : "the server is no slotcache of this version, so that server's own maxmemory counts";
    process.emitWarning(`The cache '${name}' cannot keep to its maxmemory: ${cause}`, 'SlotcacheWarning');
  }
}
