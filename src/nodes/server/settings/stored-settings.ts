/**
 * StoredSettings: lets a data node start with the values that the settings of its cluster had when it ended.
 *
 * They decide which files are loaded and whether the data fit, so they cannot wait for a config server. The file lies
 * beside the data, and has the values that are *in use*, because the data were written under those. It is synced before
 * a change is confirmed, unless the disk is so slow that readers would wait for it. It never has a secret or a path, because a cluster keeps none.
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
  type Settings,
} from '../../../base';
import type { Fields } from '../../../parts/metrics';
import { roomText, StoredView } from '../../../parts/views';
import type { ClusterView, CommonEntry } from '../../../slots';
import { VIEW_FILE } from '../control/identity';
import type { DataNode } from '../data-node';
import { failureOf, pathIn } from '../persistence/paths';
import { oneLine } from '../replication/info';

const FILE = 'slotcache-settings.json';
const FORMAT = 1;
const STORED = v.object({
  v: v.literal(FORMAT),
  version: v.number(),
  settings: v.array(v.object({ name: v.string(), value: v.string() })),
});
const RETRY_MS = 5000;
const MACHINE_BYTES = totalmem();

export class StoredSettings {
  /** Why the file lacks the present values; else ''. */
  private failure = '';
  /** The values of flags, file and defaults. */
  private readonly own = new Map<string, string>();
  /** The settings that the cluster has or had. One that cannot change while the node runs has its value for the next start. */
  private readonly kept = new Map<string, string | null>();
  /** The version of the newest entry that is known. */
  version = 0;
  private hasView = false;
  private written = '';
  private isWriting = false;
  private retryAtMs = -Infinity;
  /** Config servers ask for this text a dozen times a second. It is made again after each change and each review. */
  private room: string | null = null;

  constructor(private readonly node: Pick<DataNode, 'persistence' | 'settings' | 'world'>) {
    for (const name of Object.keys(node.settings.table))
      if (isTuning(node.settings.scopeOf(name))) this.own.set(name, this.textOf(name));
  }

  get infoFields(): Fields {
    return this.failure === '' ? {} : { slotcache_settings_error: oneLine(this.failure) };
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
    for (const [name, text] of values) if (this.keep(name, text)) this.give(name, text, true);
    if (!persistence.usesDirectory) persistence.directoryLock.drop();
    world.log('notice', `These settings have the values of the cluster: ${[...this.kept.keys()].join(', ')}`);
  }

  /** Must be called with each newer view, after its settings were applied. */
  follow(view: ClusterView): void {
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
  }

  /** Must be called after a CONFIG SET. A daemon's change may come before the view that has it. */
  noteChange(pairs: readonly string[], isOfDaemon: boolean): void {
    for (let i = 0; isOfDaemon && i < pairs.length; i += 2) this.keep(pairs[i], pairs[i + 1]);
    this.store();
  }

  /** Must be called now and then, because the node may get a directory, or room on its disk, at any time. */
  review(): void {
    if (this.node.world.clock.monotonicMs() >= this.retryAtMs) this.store();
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
    this.kept.set(name, this.table[name].traits.immutable === true ? text : null);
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
    const settings = this.node.settings as unknown as Settings;
    return this.table[name].format(settings.given(name));
  }

  private get table(): Settings['table'] {
    return this.node.settings.table;
  }
}

function settingsIn(view: ClusterView | null): CommonEntry[] {
  return view?.common.filter(({ kind }) => kind === 'setting') ?? [];
}
