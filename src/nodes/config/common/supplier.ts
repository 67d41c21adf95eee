/**
 * Supplier: gives one member the libraries if it is a master, and sees to its settings. A cache-server takes those from the
 * view, and only says what it has. They are sent only to stock servers.
 *
 * A *visit* reads what the server has, and sends what it lacks. It has connections of its own, because a write may have
 * to wait, and the pings of the monitor must not. Each version of an entry is given once to a process in an epoch. What
 * differs after that was changed on purpose, and keeper.ts decides about it. So was what the server lists as overwritten.
 */
import { backOffMs } from '../../../base';
import { routesOutside, type CommonEntry, type Group, type Member } from '../../../slots';
import {
  commandToGive,
  commonKeyOf,
  expectationOf,
  Inventory,
  type CommonValue,
  type SettingFault,
} from '../../../parts/views';
import { printable } from '../api/config-reply';
import { askServer } from '../ask-server';
import type { ControlHost, LinkReply, ServerDialer } from '../control-host';
import type { Monitor } from '../failover/monitor';
import { contentOf } from './changes';

const RETRY_MS_MIN = 20;
const RETRY_MS_MAX = 5000;
/** It is useless to wait for a server that gives one of these errors. */
const LASTING_ERROR = /^(?:ERR|NOPERM|OOM|MISCONF) /;

type Replies = readonly (LinkReply | Error)[];
type Failure = { readonly entry: CommonEntry; readonly error: Error };
type Due = CommonEntry & CommonValue;

export class Supplier {
  /** What the last visit has found; null while one runs, or if it has failed. */
  inventory: Inventory | null = null;
  /** The entries that the server has got, and how it showed them then: it may write a value in its own way. */
  private readonly given = new Map<string, { readonly version: number; readonly shown: string | null }>();
  /** The process and the epoch for which `given` holds. */
  tenure = '';
  /** The versions that are to be given although a client has overwritten them. */
  private readonly reset = new Set<number>();
  private occasion = '';
  private readonly waiting = new Set<() => void>();
  private isVisiting = false;
  private isDue = false;
  private isStopped = false;
  private failures = 0;
  private refusal: (CommonEntry & SettingFault) | null = null;
  /** Why the last attempt to give each version of an entry has failed. */
  private errors = new Map<number, string>();
  /** Why the last visit has got no replies; else ''. */
  private silence = '';
  /** Why the server has not stored its settings for its next start; else ''. */
  private unstored = '';
  private cancelRetry: (() => void) | null = null;

  constructor(
    private readonly host: ControlHost,
    private readonly monitor: Monitor,
    public group: Group,
    readonly member: Member,
  ) {}

  get isMaster(): boolean {
    return this.group.master?.id === this.member.id;
  }

  get isReachable(): boolean {
    return this.monitor.status(this.member.id).isReachable;
  }

  /** An entry that the server has refused, if that is still wanted. */
  get fault(): SettingFault | null {
    const { host, refusal } = this;
    return host.state.view.common.some(({ version }) => version === refusal?.version) ? refusal : null;
  }

  /** Returns null if the server has this entry, and else the reason, which is '' if it is not known yet. */
  lackOf(entry: CommonEntry): string | null {
    const isSameRun = this.tenure.startsWith(`${this.monitor.status(this.member.id).report?.runId} `);
    if (!isSameRun || this.given.get(commonKeyOf(entry))?.version !== entry.version)
      return this.silence || (this.errors.get(entry.version) ?? '');
    return this.unstored === '' ? null : `it uses the value, but cannot store it for its next start: ${this.unstored}`;
  }

  stop(): void {
    this.isStopped = true;
    this.cancelRetry?.();
  }

  /** Visits the server if it, its group or the entries have changed. */
  review(): void {
    const { members, view } = this.host.state;
    if (view.common.length === 0) return;
    const { epoch, state } = this.group;
    const { report, isReachable } = this.monitor.status(this.member.id);
    const observed = [report?.runId, report?.isLoading, members.get(this.member.id)?.runId, isReachable];
    const occasion = [...observed, epoch, state, view.common.at(-1)!.version].join();
    if (occasion === this.occasion) return;
    this.occasion = occasion;
    this.visitSoon();
  }

  /** Calls `done` after a complete visit that has begun after this call. Returns a function that ends the wait. */
  awaitVisit(done: () => void): () => void {
    this.waiting.add(done);
    this.visitSoon();
    return () => void this.waiting.delete(done);
  }

  /** Whether the server had this entry, and has something else. */
  hasChanged(entry: CommonEntry): boolean {
    if (entry.kind === 'setting' && this.inventory?.applied != null) return false;
    // A server shows `maxmemory auto` as a number, which follows its memory limit.
    if (entry.name === 'maxmemory' && entry.value === 'auto') return false;
    const given = this.given.get(commonKeyOf(entry));
    const found = this.inventory?.contentOf(entry) ?? null;
    return given?.version === entry.version && found !== null && found !== given.shown;
  }

  giveAgain(entry: CommonEntry): void {
    this.given.delete(commonKeyOf(entry));
    this.reset.add(entry.version);
    this.visitSoon();
  }

  private visitSoon(): void {
    this.failures = 0;
    this.visit();
  }

  private visit(): void {
    this.isDue = this.isVisiting;
    if (this.isVisiting || this.isStopped) return;
    const served = [...this.waiting];
    this.cancelRetry?.();
    this.isVisiting = true;
    this.inventory = null;
    this.supply((isComplete) => {
      this.isVisiting = false;
      if (this.isStopped) return;
      for (const done of isComplete ? served : []) {
        this.waiting.delete(done);
        done();
      }
      if (this.isDue) return this.visit();
      if (isComplete) return;
      const pauseMs = backOffMs(RETRY_MS_MIN, RETRY_MS_MAX, this.failures++);
      this.cancelRetry = this.host.world.timers.after(pauseMs, () => this.visit());
    });
  }

  private supply(done: (isComplete: boolean) => void): void {
    const { host, member, monitor } = this;
    if (!this.isReachable) return done(false);
    this.ask(Inventory.questions(host.state.view.common), (replies) => {
      const inventory = new Inventory(replies ?? []);
      const { report } = monitor.status(member.id);
      if (replies === null || inventory.runId !== report?.runId || replies.some(isPassingError)) return done(false);
      // A replaced leader must not hand out old entries.
      host.confirm((isConfirmed) => (isConfirmed && !this.isStopped ? this.complete(inventory, done) : done(false)));
    });
  }

  private complete(inventory: Inventory, done: (isComplete: boolean) => void): void {
    // A write would make a restarted master seem to have more data than it has.
    const isAccepted = this.host.state.members.get(this.member.id)?.runId === inventory.runId;
    const takesLibraries = this.isMaster && isAccepted && this.group.state === 'serving';
    const due = this.dueEntries(inventory, takesLibraries);
    const { hasAll, refused } = this.readApplied(inventory);
    const isComplete = hasAll && (takesLibraries || !this.isMaster);
    if (due.length === 0) {
      this.inventory = inventory;
      this.unstored = printable(inventory.unstored);
      this.noteErrors(refused);
      return done(isComplete);
    }
    // A function may have gone from one library to another, and the old version of the first is in its way.
    const obstacles = this.isConflict ? due.filter(({ kind }) => kind === 'library') : [];
    const changes = [...obstacles.map((entry) => ({ ...entry, content: '' })), ...due].map(commandToGive);
    this.ask([...changes, ...Inventory.questions(this.host.state.view.common)], (replies) => {
      if (replies === null) return done(false);
      const outcomes = replies.slice(obstacles.length, changes.length);
      const after = new Inventory(replies.slice(changes.length));
      if (after.runId !== inventory.runId) return done(false);
      this.inventory = after;
      this.unstored = printable(after.unstored);
      const failed = [...refused];
      for (const [i, entry] of due.entries()) {
        const shown = entry.kind === 'setting' ? after.contentOf(entry) : entry.content;
        this.reset.delete(entry.version);
        const outcome = outcomes[i];
        if (outcome instanceof Error) failed.push({ entry, error: outcome });
        else this.given.set(commonKeyOf(entry), { version: entry.version, shown });
      }
      this.noteErrors(failed);
      done(isComplete && !outcomes.some(isPassingError) && !(this.isConflict && obstacles.length === 0));
    });
  }

  private get isConflict(): boolean {
    return this.refusal?.reason.endsWith('already exists') === true;
  }

  /** Returns the entries that must be sent, and counts the others as given. */
  private dueEntries(inventory: Inventory, takesLibraries: boolean): Due[] {
    const { state } = this.host;
    const tenure = `${inventory.runId} ${this.group.epoch}`;
    const known = new Map(tenure === this.tenure ? this.given : []);
    const due: Due[] = [];
    this.tenure = tenure;
    this.given.clear();
    for (const entry of state.view.common) {
      const key = commonKeyOf(entry);
      const content = contentOf(state, entry);
      if (known.get(key)?.version === entry.version) {
        this.given.set(key, known.get(key)!);
      } else if (entry.kind === 'setting' ? inventory.applied === null : takesLibraries) {
        const isMirrored = entry.kind === 'library' && routesOutside(state.view.dualWrite);
        const isNewer = inventory.overwritten.includes(entry.version) && !this.reset.has(entry.version);
        if (content !== null && !isMirrored && !isNewer && content !== inventory.contentOf(entry))
          due.push({ ...entry, content });
        else this.given.set(key, { version: entry.version, shown: content });
      }
    }
    return due;
  }

  /** Counts the settings as given that the server has taken from the view. `hasAll`: it has tried each of them. */
  private readApplied({ applied }: Inventory): { hasAll: boolean; refused: Failure[] } {
    const refused: Failure[] = [];
    if (applied === null) return { hasAll: true, refused };
    const entries = this.host.state.view.common.filter(({ kind }) => kind === 'setting');
    const tried = entries.filter(({ name, version }) => Number(applied.versions.get(name)) >= version);
    for (const entry of tried) {
      const reason = applied.refusals.get(entry.name);
      if (reason === null) this.given.set(commonKeyOf(entry), { version: entry.version, shown: entry.value });
      else refused.push({ entry, error: new Error(reason) });
    }
    return { hasAll: tried.length === entries.length, refused };
  }

  private noteErrors(failures: readonly Failure[]): void {
    this.errors = new Map(failures.map(({ entry, error }) => [entry.version, printable(error.message)]));
    // A conflict between libraries must be seen even if a setting is refused too.
    const lasting = failures.filter(({ error }) => !isPassingError(error));
    const first = lasting.find(({ entry }) => entry.kind === 'library') ?? lasting.at(0);
    const refusal = first === undefined ? null : { ...first.entry, reason: printable(first.error.message) };
    if (refusal !== null && refusal.reason !== this.refusal?.reason)
      this.host.world.log('warning', `${this.member.id} refuses the ${commonKeyOf(refusal)}: ${refusal.reason}`);
    this.refusal = refusal;
  }

  private ask(commands: readonly string[][], done: (replies: Replies | null) => void): void {
    const { host, member } = this;
    const dial: ServerDialer = (address, events) => host.dial(address, events, 'latin1');
    const [first = ['INFO', 'server']] = expectationOf(host.state.view, member.id);
    askServer({ dial, world: host.world }, member, [first, ...commands], (replies) => {
      this.silence = typeof replies === 'string' ? printable(`it ${replies}`) : '';
      done(typeof replies === 'string' ? null : replies.slice(1));
    });
  }
}

function isPassingError(reply: LinkReply | Error): boolean {
  return reply instanceof Error && !LASTING_ERROR.test(reply.message);
}
