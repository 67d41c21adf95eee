/**
 * SharedSettings: applies, stores and reports the settings that the cluster keeps for its data nodes.
 *
 * The view has the wanted values. This node applies each one itself, and INFO tells the leader which it has taken or refused.
 * A client's CONFIG SET of such a setting goes to the config servers (forwarder.ts). A proxy sets a value at the members
 * first, and keeps it afterwards. If it fails between the two, the value of the view returns after some seconds.
 *
 * The settings decide which files are loaded and whether the data fit, so a start cannot wait for a config server. A file
 * beside the data has the values that are *in use*, because the data were written under those. It is synced before a change
 * is confirmed, unless the disk is so slow that readers would wait for it. It never has a secret or a path.
 *
 * What the cluster has changed meanwhile comes with the first view, as an ordinary change of a node that has its data. Only
 * then does a setting that the cluster has forgotten return to the value of the flags.
 */
import { totalmem } from 'node:os';
import * as v from 'valibot';
import {
  CacheError,
  decodeUtf8,
  isTuning,
  readJson,
  readWhole,
  replaceFile,
  replaceFileLater,
  whyNotShared,
  type Settings,
} from '../../../base';
import type { Fields } from '../../../parts/metrics';
import { storedValueOf } from '../../../parts/settings';
import { needsRestart, roomText, StoredView } from '../../../parts/views';
import type { ClusterView, CommonEntry } from '../../../slots';
import { VIEW_FILE } from '../control/identity';
import type { DataNode } from '../data-node';
import { failureOf, pathIn } from '../persistence/paths';
import { oneLine } from '../replication/info';
import { withoutIgnored } from './directives';
import { Forwarder, type Waiter } from './forwarder';

const FILE = 'slotcache-settings.json';
const FORMAT = 1;
const STORED = v.object({
  v: v.literal(FORMAT),
  version: v.number(),
  settings: v.array(v.object({ name: v.string(), value: v.string() })),
});
const RETRY_MS = 5000;
/** How long a value may differ from that of the view. A proxy gives up keeping its change before that. */
const DIFFERENT_MS_MAX = 6000;
const MACHINE_BYTES = totalmem();

interface Applied {
  readonly entry: CommonEntry;
  /** The value that the node had afterwards. It may write that in its own way. */
  readonly text: string | null;
  readonly refusal: string | null;
  differentSinceMs: number | null;
}

export class SharedSettings {
  /** Why the file lacks the present values; else ''. */
  private failure = '';
  /** The values of flags, file and defaults. */
  private readonly own = new Map<string, string>();
  /** The settings that the cluster has or had. One that cannot change while the node runs has its value for the next start. */
  private readonly kept = new Map<string, string | null>();
  /** The settings that the flags or the file name. */
  private readonly given: readonly string[];
  /** The entries of the newest view, by the names of their rows. Of two entries for one row, the later one counts. */
  private applied = new Map<string, Applied>();
  private readonly forwarder: Forwarder;
  /** The version of the newest entry that is known. */
  version = 0;
  private hasView = false;
  private written = '';
  private isWriting = false;
  private retryAtMs = -Infinity;
  /** Config servers ask for this text a dozen times a second. It is made again after each change and each review. */
  private room: string | null = null;

  constructor(private readonly node: Pick<DataNode, 'controlPlane' | 'persistence' | 'settings' | 'tasks' | 'world'>) {
    const { settings } = node;
    const names = Object.keys(settings.table).filter((name) => isTuning(settings.scopeOf(name)));
    for (const name of names) this.own.set(name, this.textOf(name));
    this.given = names.filter((name) => this.settings.sourceOf(name) !== 'default');
    this.forwarder = new Forwarder(node);
  }

  /** The first two fields are in the form of a query string. The leader sends no settings to a node that has the first. */
  get infoFields(): Fields {
    const [versions, refusals] = [new URLSearchParams(), new URLSearchParams()];
    for (const { name } of settingsIn(this.node.controlPlane!.lastView)) {
      const applied = this.applied.get(this.rowOf(name));
      versions.set(name, String(applied?.entry.version ?? 0));
      if (applied?.refusal != null) refusals.set(name, applied.refusal);
    }
    return {
      slotcache_settings_applied: String(versions),
      ...(refusals.size > 0 && { slotcache_settings_refused: String(refusals) }),
      ...(this.failure !== '' && { slotcache_settings_error: oneLine(this.failure) }),
    };
  }

  /** The settings of the cluster for which the flags or the file have other values. */
  get overridden(): string[] {
    return this.given.filter((name) => this.applied.has(name) && this.own.get(name) !== this.textOf(name));
  }

  /** Whether the flags keep files, and only settings of the cluster have turned them all off. */
  get hasEndedFiles(): boolean {
    const { kept, node, own } = this;
    const isOwnWish = own.get('appendonly') === 'no' && own.get('save') === '';
    return !node.persistence.keepsFiles && !isOwnWish && (kept.has('appendonly') || kept.has('save'));
  }

  /** See views/room.ts. */
  get roomText(): string {
    const { memory } = this.node.world;
    const sizes = [memory === undefined ? 0 : MACHINE_BYTES, memory?.limitBytes ?? 0] as const;
    return (this.room ??= roomText(
      ...sizes,
      (name) => this.textOf(name),
      (name) => this.own.get(name)!,
    ));
  }

  /** Applies the stored values. The node must count as loading, so that no change begins to write a file. */
  restore(): void {
    const { persistence, settings, world } = this.node;
    // The stored view stands in if the file is damaged, or if version 0.4.0, which does not write it, ran last.
    const entries = settingsIn(new StoredView(world, pathIn(settings.values['dir'], VIEW_FILE)).read());
    const stored = this.read();
    const isCurrent = stored !== null && entries.every(({ version }) => version <= stored.version);
    const values = isCurrent ? stored.values : entries.map(({ name, value }) => [name, decodeUtf8(value)] as const);
    if (values.length === 0 || !this.ownsDirectory()) return;
    this.version = stored?.version ?? 0;
    for (const [name, text] of values) if (this.keep(name, text)) this.give(name, storedValueOf(name, text), true);
    if (!persistence.usesDirectory) persistence.directoryLock.drop();
    world.log('notice', `These settings have the values of the cluster: ${[...this.kept.keys()].join(', ')}`);
  }

  /** Must be called with each newer view. No setting changes in the middle of a script. */
  follow(): void {
    this.node.tasks.outsideScripts(this.followNow);
  }

  private readonly followNow = (): void => {
    const view = this.node.controlPlane!.newestView;
    if (view === null) return;
    this.apply(view);
    const before = [...this.kept];
    this.kept.clear();
    for (const { name, value, version } of settingsIn(view)) {
      this.keep(name, decodeUtf8(value));
      this.version = Math.max(this.version, version);
    }
    for (const [name, startText] of before) {
      if (this.kept.has(name) || startText !== null) continue;
      if (this.hasView) this.kept.set(name, null);
      else this.give(name, this.own.get(name)!, false);
    }
    this.hasView = true;
    this.store();
    this.forwarder.review();
  };

  /** Must be called after a daemon's CONFIG SET. Its change may come before the view that has it. */
  noteOfDaemon(pairs: readonly string[]): void {
    for (let i = 0; i < pairs.length; i += 2)
      if (this.settings.scopeOf(pairs[i]) === 'cluster') this.keep(pairs[i], pairs[i + 1]);
    this.store();
  }

  /**
   * Must be called after a client's CONFIG SET. Forwards the settings that the cluster keeps, and returns the waiters of each.
   * @param forwardsAll whether the cluster is to keep the other settings too
   */
  noteOfClient(names: readonly string[], forwardsAll: boolean): Set<Waiter>[] {
    this.store();
    return [...new Set(names.map((name) => this.rowOf(name)))].flatMap((row) => {
      const applied = this.applied.get(row);
      const name = applied?.entry.name ?? row;
      const isShared = this.settings.scopeOf(row) === 'cluster' && (forwardsAll || this.keeps(row));
      if (!isShared) return [];
      // Applications repeat their settings at each start, also while the config servers are down.
      const isRepeated = applied?.refusal === null && applied.text === this.textOf(row) && !this.forwarder.has(name);
      return isRepeated ? [] : this.forwarder.forward(name, this.textOf(row));
    });
  }

  /** Whether the last view that this node knows has the setting. */
  keeps(name: string): boolean {
    return settingsIn(this.node.controlPlane!.lastView).some((entry) => this.rowOf(entry.name) === this.rowOf(name));
  }

  /** Must be called now and then, because the node may get a directory, or room on its disk, at any time. */
  review(): void {
    if (this.applied.size > 0) this.node.tasks.outsideScripts(this.applyAgain);
    this.forwarder.review();
    if (this.node.world.clock.monotonicMs() >= this.retryAtMs) this.store();
  }

  private readonly applyAgain = (): void => {
    const view = this.node.controlPlane!.newestView;
    if (view !== null) this.apply(view);
  };

  private apply(view: ClusterView): void {
    const entries = new Map(settingsIn(view).map((entry) => [this.rowOf(entry.name), entry]));
    const before = this.applied;
    this.applied = new Map();
    for (const [name, entry] of entries) {
      const known = before.get(name);
      const isSame = known?.entry.version === entry.version && known.entry.value === entry.value;
      if (isSame && !this.isDueAgain(name, known)) {
        this.applied.set(name, known);
        continue;
      }
      const refusal = this.take(name, storedValueOf(name, decodeUtf8(entry.value)));
      if (isSame && known.refusal === null)
        this.node.world.log('warning', `${name} has the value of the cluster again: the change here was not kept`);
      const text = this.own.has(name) ? this.textOf(name) : null;
      this.applied.set(name, { entry, text, refusal, differentSinceMs: null });
    }
  }

  /** A refused value is tried again too, because the reason may have gone. */
  private isDueAgain(name: string, applied: Applied): boolean {
    const { entry, refusal, text } = applied;
    const nowMs = this.node.world.clock.monotonicMs();
    const isDifferent = refusal === null ? text !== null && text !== this.textOf(name) : !needsRestart(refusal);
    applied.differentSinceMs =
      isDifferent && !this.forwarder.has(entry.name) ? (applied.differentSinceMs ?? nowMs) : null;
    return nowMs - (applied.differentSinceMs ?? nowMs) >= DIFFERENT_MS_MAX;
  }

  /** Returns null, or the error with which CONFIG SET would refuse the value. */
  private take(name: string, text: string): string | null {
    const { settings } = this;
    if (withoutIgnored([name, text], () => undefined).length === 0) return null;
    if (!this.own.has(name)) return `ERR ${whyNotShared(name, settings.scopeOf(name))}`;
    const isInUse = settings.getText(name) === text && this.textOf(name) === text;
    return isInUse ? null : settings.change([name, text], false);
  }

  /** Writes the file if it differs, and waits for the disk. A failure undoes no change, which may be the remedy for a full disk. */
  store(): void {
    const { persistence, world } = this.node;
    this.room = null;
    if (!persistence.directoryLock.isHeld || this.kept.size + this.version + this.written.length === 0) return;
    const settings = Array.from(this.kept, ([name, startText]) => ({ name, value: startText ?? this.textOf(name) }));
    const text = `${JSON.stringify({ v: FORMAT, version: this.version, settings })}\n`;
    if (this.isWriting) return;
    if (this.written !== this.path + text && persistence.appendOnly.isDiskSlow) return void this.storeLater(text);
    try {
      if (this.written !== this.path + text) replaceFile(world.files, this.path, text);
      this.written = this.path + text;
      this.failure = '';
    } catch (error) {
      this.noteFailure(error);
    }
  }

  private async storeLater(text: string): Promise<void> {
    const { path } = this;
    this.isWriting = true;
    try {
      await replaceFileLater(this.node.world.files, path, [Buffer.from(text)]);
      this.written = path + text;
    } catch (error) {
      this.noteFailure(error);
    }
    this.isWriting = false;
    this.review();
  }

  private noteFailure(error: unknown): void {
    const { world } = this.node;
    if (!(error instanceof CacheError)) throw error;
    if (this.failure === '') world.log('warning', `The settings of the cluster are not stored yet: ${error.message}`);
    this.failure = error.message;
    this.retryAtMs = world.clock.monotonicMs() + RETRY_MS;
  }

  private get path(): string {
    return pathIn(this.node.settings.values['dir'], FILE);
  }

  private read(): { version: number; values: (readonly [string, string])[] } | null {
    const { files, log } = this.node.world;
    try {
      if (files.size(this.path) === null) return null;
      const { settings, version } = readJson(STORED, readWhole(files, this.path).toString(), 'it', 'FILE_FAILED');
      return { version, values: settings.map(({ name, value }) => [name, value]) };
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      log('warning', `${this.path} is ignored, and the settings are taken from the stored view: ${error.message}`);
      return null;
    }
  }

  /** The files may be those of another process, whose settings are not those of this one. */
  private ownsDirectory(): boolean {
    return failureOf(() => this.node.persistence.lockDirectory()) === null;
  }

  /** Returns false for a name that must not be stored, or that this version does not know. */
  private keep(given: string, text: string): boolean {
    const name = this.node.settings.canonicalName(given);
    if (name === null || !this.own.has(name)) return false;
    this.kept.set(name, this.settings.table[name].traits.immutable === true ? text : null);
    return true;
  }

  /** A value that this machine refuses must not keep the node from starting. */
  private give(name: string, text: string, isAtStart: boolean): void {
    const { settings, world } = this.node;
    const error = this.textOf(name) === text ? null : settings.change([name, text], false, isAtStart ? [name] : []);
    if (error !== null) world.log('warning', `${name} stays '${this.textOf(name)}' instead of '${text}': ${error}`);
  }

  /** The value as it was given, so that `maxmemory auto` follows the machine. */
  private textOf(name: string): string {
    return this.settings.table[name].format(this.settings.given(name));
  }

  /** An entry may have any name of its setting, or one that this version does not know. */
  private rowOf(name: string): string {
    return this.settings.canonicalName(name) ?? name;
  }

  private get settings(): Settings {
    return this.node.settings as unknown as Settings;
  }
}

function settingsIn(view: ClusterView | null): CommonEntry[] {
  return view?.common.filter(({ kind }) => kind === 'setting') ?? [];
}
