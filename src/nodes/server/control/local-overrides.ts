/**
 * Remembers which of the cluster's settings and libraries (slots/common.ts) a client has changed here, without a proxy.
 *
 * The config servers adopt such a change some seconds later. If the master or their leader changes before that, they could
 * not tell it from the contents of an old file, and would take it back. So INFO lists the versions of the entries that were
 * overwritten.
 *
 * A master also keeps them in a *mark*, which travels in its journal and snapshots. The mark has a word for each entry: the
 * version, and for a setting its value in hexadecimal too, as in `7 9=4567`. Settings are not replicated, so whoever becomes
 * master with these data sets those values then.
 */
import type { Fields } from '../../../parts/metrics';
import type { CommonEntry } from '../../../slots';
import { CHANGES_MARK } from '../../../storage';
import type { DataNode } from '../data-node';
import { writeNote } from '../moves/notes';
import type { NodeCall, NodeHandler } from '../node-call';
import { libraryName } from '../scripts/library-codes';

export function notingLibraries(handler: NodeHandler): NodeHandler {
  return (call) => {
    const { controlPlane, persistence } = call.node;
    const before = persistence.functions;
    handler(call);
    if (persistence.functions !== before) controlPlane?.localOverrides.noteLibraries(call, before);
  };
}

export class LocalOverrides {
  /** The values that have overwritten settings in this process, by the versions of their entries. */
  private readonly values = new Map<number, string>();
  private isMaster = false;

  constructor(private readonly node: DataNode) {}

  get infoFields(): Fields {
    const { entries, marked, values } = this;
    const deferred = entries.filter(
      ({ kind, version }) => kind === 'setting' && marked.has(version) && !values.has(version),
    );
    if (marked.size + values.size === 0) return {};
    return {
      slotcache_overwritten: [...new Set([...marked.keys(), ...values.keys()])].join(' '),
      ...(deferred.length > 0 && { slotcache_deferred: deferred.map(({ version }) => version).join(' ') }),
    };
  }

  noteLibraries({ database, isReplay, session }: NodeCall, before: readonly Uint8Array[]): void {
    if (isReplay || session.isOfDaemon) return;
    const { functions } = this.node.persistence;
    const codeIn = (codes: readonly Uint8Array[], name: string) => codes.find((code) => libraryName(code) === name);
    this.writeMark(database.index, (name) => codeIn(before, name) !== codeIn(functions, name));
  }

  /** @param pairs the names and values of a CONFIG SET that has succeeded */
  noteSettings({ session }: NodeCall, pairs: readonly string[]): void {
    const { settings } = this.node;
    const names = pairs.filter((_, i) => i % 2 === 0).map((name) => settings.canonicalName(name));
    for (const { kind, name, version } of this.entries) {
      const at = kind === 'setting' ? names.indexOf(settings.canonicalName(name)) : -1;
      if (at < 0) continue;
      if (session.isOfDaemon) this.values.delete(version);
      else this.values.set(version, pairs[2 * at + 1]);
    }
    this.writeMarkIfFree();
  }

  /** Must be called when the role may have changed, and now and then for a mark that had to wait. */
  review(): void {
    const { controlPlane, isReplica, suspension } = this.node;
    if (suspension.isActive) return;
    const wasMaster = this.isMaster;
    // The first view may come after the role, and its settings would replace those of the mark.
    this.isMaster = !isReplica && !controlPlane!.isPending && controlPlane!.newestView !== null;
    if (this.isMaster && !wasMaster) this.takeOver();
    this.writeMarkIfFree();
  }

  private takeOver(): void {
    const { marked, node } = this;
    for (const { kind, name, version } of this.entries) {
      const value = kind === 'setting' ? marked.get(version) : undefined;
      if (value !== undefined && node.settings.change([name, value], false) === null) this.values.set(version, value);
    }
  }

  private writeMarkIfFree(): void {
    const { isKeyspaceFrozen, isReplica, journal, persistence } = this.node;
    const hasSettings = this.values.size > 0 || persistence.changesMark.includes('=');
    if (hasSettings && this.isMaster && !isReplica && !isKeyspaceFrozen)
      this.writeMark(journal.selectedDatabase, () => false);
  }

  private writeMark(database: number, isLibraryChanged: (name: string) => boolean): void {
    const { entries, marked, values } = this;
    const { journal, persistence } = this.node;
    for (const version of values.keys())
      if (!entries.some((entry) => entry.version === version)) values.delete(version);
    const words = entries.flatMap(({ kind, name, version }) => {
      if (kind === 'library') return marked.has(version) || isLibraryChanged(name) ? String(version) : [];
      const value = (this.isMaster ? values : marked).get(version);
      return value === undefined ? [] : `${version}=${Buffer.from(value).toString('hex')}`;
    });
    const mark = words.join(' ');
    if (mark === persistence.changesMark) return;
    persistence.changesMark = mark;
    writeNote(journal, database, CHANGES_MARK, mark);
  }

  private get marked(): Map<number, string> {
    const words = this.node.persistence.changesMark.matchAll(/(\d+)=?(\w*)/g);
    return new Map(Array.from(words, ([, version, hex]) => [Number(version), Buffer.from(hex, 'hex').toString()]));
  }

  private get entries(): readonly CommonEntry[] {
    return this.node.controlPlane!.lastView?.common ?? [];
  }
}
