/**
 * MemberConnection: the permanent connection of one config server to one data node.
 *
 * It sends PING at a fixed interval, and sometimes INFO instead: four times per second (each costs a stock server 25
 * µs), when the connection opens, and when a caller asks. A lost connection is dialled again at once, because that is
 * the fastest way to find out whether the process is gone or only the connection; after that it is dialled at the
 * interval of the pings. A connection that stays silent is closed and dialled again too, because it may be half-open.
 *
 * Every reply is a sign of life, errors too: a server that is loading, busy, or wants a password is not down.
 *
 * Callers can send commands only after INFO has shown who answers on this connection. Nothing that a wrong node says is
 * kept or counts as a sign of life. Its connection is closed and dialled again, so that the name is resolved anew.
 */
import { CacheError } from '../../../base';
import type { MemberReport } from '../../../failover';
import type { Attestation } from './attestation';
import type { ControlHost, LinkReply, ServerLink } from '../control-host';
import { printable, readInfo, type NodeInfo } from './info-reader';
import { Progress } from './progress';

export const INFO_INTERVAL_MS = 250;
/** Ticks vary a little. What is due within this share of the time between pings does not wait for another tick. */
const EARLY_SHARE = 0.1;
const REDIAL_MS = 5000;
const CLAIMED_SILENCE_MS = 1000;
const ERROR_CHARS_MAX = 120;

export interface MemberConnectionEvents {
  /** A reply has arrived. */
  alive(): void;
  /** The machine refused the connection, or a wrong node answers. */
  refused(): void;
  /** Returns why the sender of this INFO is not the member; null if it may be. Without it, any server may. */
  whyWrong?(info: NodeInfo): string | null;
  informed(): void;
}

export class MemberConnection {
  /** The newest INFO; null before the first. */
  info: NodeInfo | null = null;
  /** When `info` was requested, monotonic ms. */
  askedMs = -Infinity;
  /** When the process that sent `info` was first asked for INFO, monotonic ms. */
  runSinceMs = -Infinity;
  /** The last report of the previous process at this address; null if this config server has seen only one. */
  formerReport: MemberReport | null = null;
  /** When `formerReport` was requested, monotonic ms. */
  formerAskedMs = -Infinity;
  /** The last report in which the node was connected to its master and had synchronized; null if there was none. */
  attached: { readonly report: MemberReport; readonly askedMs: number } | null = null;
  /** The last attestation that a process at this address has ended; null if there was none. */
  attestation: Attestation | null = null;
  /** When the last connection that was refused was dialled, monotonic ms. */
  refusedDialMs = -Infinity;
  isOpen = false;
  /** The server on the present connection is accepted, so commands can be sent. */
  isVerified = false;
  /** Why the process that answered last is not the member; null if it may be. */
  wrongNode: string | null = null;
  /** The version of slotcache of the process that answered last, also of a wrong one; '' for a stock server. */
  release = '';
  /** The last reply was -BUSY, or the node's watchdog has reported a long command since. */
  isBusy = false;
  /** The MISCONF error with which the node answered the last PING, as it answers writes; null if it did not. */
  diskError: string | null = null;
  /** Why the last connection was lost or could not be opened; '' if it was only silent, or an INFO has come since. */
  failure = '';
  /** The error with which the node has answered the last INFO on this connection, such as NOAUTH; else null. */
  refusal: string | null = null;
  /** Since when all reports say that the config servers give the node no lease, monotonic ms; else Infinity. */
  noLeaseSinceMs = Infinity;
  /** The same for a master whose writes too few replicas confirm. */
  noQuorumSinceMs = Infinity;
  /** When the node last renewed its lease here, or its watchdog reported, monotonic ms. */
  calledMs = -Infinity;
  /** When the node last answered after a long silence, monotonic ms. */
  returnedMs = -Infinity;
  readonly progress = new Progress();
  private link: ServerLink | null = null;
  private dialledMs = -Infinity;
  private pingedMs = -Infinity;
  private infoAskedMs = -Infinity;
  /** When the wait for the oldest unanswered command began; null if there is none. */
  private waitingSinceMs: number | null = null;
  private unanswered = 0;
  private isAsking = false;
  /** Each connection learns this anew, because another program may have the address by then. */
  private hasMemberInfo = false;
  /** `check` waits for the end of a request or a dial that began before it. */
  private isCheckDue = false;
  private isAddressInDoubt = false;
  private isEnded = false;
  /** It grows with each attempt, so that a slow resolver gets enough time in the end. */
  private claimedSilenceMs = CLAIMED_SILENCE_MS;

  constructor(
    private readonly host: ControlHost,
    readonly memberId: string,
    private readonly address: { readonly host: string; readonly port: number },
    private readonly events: MemberConnectionEvents,
  ) {}

  /**
   * Does what is due: dials, pings, asks for INFO, or closes a silent connection. Must be called often.
   * @param pingIntervalMs time between pings
   * @param silenceMsMax how long a silent connection is kept
   * @param stretch the factor by which questions are rarer than usual. A dial costs far more, so it gets the square
   */
  tick(nowMs: number, pingIntervalMs: number, silenceMsMax: number, stretch = 1): void {
    const soonMs = nowMs + pingIntervalMs * EARLY_SHARE;
    if (this.link === null) {
      const dialIntervalMs = this.wrongNode === null ? pingIntervalMs : INFO_INTERVAL_MS;
      if (soonMs - this.dialledMs >= dialIntervalMs * stretch ** 2) this.dial();
      return;
    }
    const silentSinceMs = this.isOpen ? this.waitingSinceMs : this.dialledMs;
    const isRedialDue = this.isAddressInDoubt && this.unanswered === 0 && nowMs - this.dialledMs >= REDIAL_MS;
    if (isRedialDue || (silentSinceMs !== null && nowMs - silentSinceMs >= silenceMsMax)) {
      this.failure = '';
      this.disconnect();
      this.dial();
      return;
    }
    if (!this.isOpen) return;
    if (soonMs - this.infoAskedMs >= INFO_INTERVAL_MS * stretch) this.ask();
    // A node that does not answer gets no more pings.
    if (soonMs - this.pingedMs >= pingIntervalMs * stretch && this.unanswered < 2) {
      this.pingedMs = nowMs;
      this.send(['PING'], (reply) => {
        const isRefused = reply instanceof Error && reply.message.startsWith('MISCONF ');
        this.diskError = isRefused ? printable(reply.message.split('. ')[0].slice(0, ERROR_CHARS_MAX)) : null;
      });
    }
  }

  /** Whether the node has answered everything, and its last report shows nothing that could change soon. */
  get isCalm(): boolean {
    const { info } = this;
    if (!this.isVerified || info === null || this.unanswered > 0 || this.isBusy || this.refusal !== null) return false;
    const { isLinkUp, isLoading, isPending, role } = info.report;
    const isAtWork = !isLoading && !isPending && info.isStopping !== true && (role === 'master' || isLinkUp);
    const hasGoodDisk = this.diskError === null && info.failedSave === undefined;
    return isAtWork && hasGoodDisk && Math.min(this.noLeaseSinceMs, this.noQuorumSinceMs) === Infinity;
  }

  /** Leaves out the ping that is due now, and returns whether it does. Only a cache-server shows every trouble in INFO. */
  skipPing(nowMs: number): boolean {
    if (!this.hasMemberInfo || this.unanswered > 0) return false;
    this.pingedMs = nowMs;
    return true;
  }

  /** The same for the request of INFO. */
  skipInfo(nowMs: number): boolean {
    const isSkipped = this.skipPing(nowMs);
    if (isSkipped) this.infoAskedMs = nowMs;
    return isSkipped;
  }

  /** The silence so far has a known cause, and is no reason to close the connection. */
  excuseSilence(nowMs: number): void {
    if (this.waitingSinceMs !== null) this.waitingSinceMs = nowMs;
  }

  /** Has the connection replaced soon, because its address may lead elsewhere by now. */
  doubtAddress(): void {
    this.isAddressInDoubt = true;
  }

  /** A new process has the member's name, so a silent connection probably leads to an address that is gone. */
  redialIfSilent(): void {
    const silentSinceMs = this.isOpen ? this.waitingSinceMs : this.dialledMs;
    if (silentSinceMs === null || this.nowMs - silentSinceMs < this.claimedSilenceMs) return;
    this.claimedSilenceMs += CLAIMED_SILENCE_MS / 4;
    this.disconnect();
    this.dial();
  }

  /** Asks for INFO now, unless a request for it is unanswered. */
  ask(): void {
    if (!this.isOpen || this.isAsking) return;
    this.isAsking = true;
    this.isCheckDue = false;
    const askedMs = this.nowMs;
    this.infoAskedMs = askedMs;
    // INFO replaces the next ping.
    this.pingedMs = askedMs;
    const { link } = this;
    // The first INFO of a connection is whole, because only that has the version of the server.
    this.send(this.isVerified && this.hasMemberInfo ? ['INFO', 'member'] : ['INFO'], (reply) => {
      if (link !== this.link) return;
      this.isAsking = false;
      const isRefused = reply instanceof CacheError && reply.code === 'REPLY' && !this.isBusy;
      this.refusal = isRefused ? printable(reply.message.slice(0, ERROR_CHARS_MAX)) : null;
      if (typeof reply === 'string') this.informed(reply, askedMs);
      if (this.isCheckDue) this.ask();
    });
  }

  /** Asks for INFO or dials. If that is under way already, it is repeated afterwards, because its result may be old. */
  check(): void {
    this.isCheckDue = true;
    if (this.link === null) this.dial();
    else this.ask();
  }

  /** Sends a command. `done` gets an error CLOSED if no reply can arrive. */
  command(words: readonly string[], done: (reply: LinkReply | Error) => void): void {
    if (this.isVerified) this.send(words, done);
    else done(new CacheError('CLOSED', `there is no connection to ${this.memberId}`));
  }

  private send(words: readonly string[], done: (reply: LinkReply | Error) => void): void {
    const link = this.link!;
    this.unanswered++;
    this.waitingSinceMs ??= this.nowMs;
    link.command(words, (reply) => {
      if (link === this.link) this.answered(reply);
      done(reply);
    });
  }

  end(): void {
    this.isEnded = true;
    this.disconnect();
  }

  private answered(reply: LinkReply | Error): void {
    if (reply instanceof CacheError && reply.code !== 'REPLY') return;
    this.isBusy = reply instanceof Error && reply.message.startsWith('BUSY ');
    this.unanswered--;
    this.waitingSinceMs = this.unanswered === 0 ? null : this.nowMs;
    // The first INFO of a connection counts only when it has been judged.
    if (this.isVerified || (this.wrongNode === null && !this.isAsking)) this.events.alive();
  }

  private informed(text: string, askedMs: number): void {
    const info = readInfo(text);
    if (info === null || askedMs < this.askedMs) return;
    // The short INFO has no version.
    if (!this.hasMemberInfo) this.release = info.release ?? '';
    const wrongNode = this.events.whyWrong?.(info) ?? null;
    if (wrongNode !== null) return this.reject(wrongNode);
    this.wrongNode = null;
    this.failure = '';
    this.isVerified = true;
    this.hasMemberInfo = info.capabilities !== undefined;
    this.claimedSilenceMs = CLAIMED_SILENCE_MS;
    this.noLeaseSinceMs = this.lacksLease(info) ? Math.min(this.noLeaseSinceMs, this.nowMs) : Infinity;
    this.noQuorumSinceMs = info.lacksQuorum ? Math.min(this.noQuorumSinceMs, this.nowMs) : Infinity;
    if (this.info !== null && this.info.report.runId !== info.report.runId) {
      this.formerReport = this.info.report;
      this.formerAskedMs = this.askedMs;
    }
    const { report } = info;
    if (this.info?.report.runId !== report.runId) this.runSinceMs = askedMs;
    if (report.role === 'replica' && report.isLinkUp && !report.isSyncing) this.attached = { report, askedMs };
    this.info = info;
    this.askedMs = askedMs;
    this.events.alive();
    this.events.informed();
  }

  private lacksLease({ duty, leaseSource, renewedMsAgo, report }: NodeInfo): boolean {
    if (report.isLoading) return false;
    if (duty === 'serve' && (leaseSource === 'group' || leaseSource === 'none')) return true;
    return renewedMsAgo > Math.max(this.host.state.settings['lease-ms'], INFO_INTERVAL_MS);
  }

  private reject(wrongNode: string): void {
    if (wrongNode !== this.wrongNode) this.host.world.log('warning', `${wrongNode} It gets no role.`);
    this.wrongNode = wrongNode;
    this.disconnect();
    this.events.refused();
  }

  private get nowMs(): number {
    return this.host.world.clock.monotonicMs();
  }

  private dial(): void {
    this.isAddressInDoubt = false;
    this.isCheckDue = false;
    this.dialledMs = this.nowMs;
    // The events come later, never during this call.
    const link = this.host.dial(this.address, {
      opened: () => {
        if (this.link === link) this.opened();
      },
      closed: (isRefused, reason) => {
        if (this.link === link) this.closed(isRefused, reason);
      },
    });
    this.link = link;
  }

  private opened(): void {
    this.isOpen = true;
    this.isVerified = this.events.whyWrong === undefined;
    this.ask();
  }

  private closed(isRefused: boolean, reason: string): void {
    const wasOpen = this.isOpen;
    this.failure = isRefused ? 'ECONNREFUSED' : reason;
    this.disconnect();
    if (this.isEnded) return;
    if (isRefused) {
      this.refusedDialMs = this.dialledMs;
      this.wrongNode = null;
      this.events.refused();
    }
    if (this.link === null && (wasOpen || this.isCheckDue)) this.dial();
  }

  private disconnect(): void {
    const { link } = this;
    this.link = null;
    this.isOpen = false;
    this.isVerified = false;
    this.hasMemberInfo = false;
    this.diskError = null;
    this.refusal = null;
    this.isAsking = false;
    this.unanswered = 0;
    this.waitingSinceMs = null;
    link?.close();
  }
}
