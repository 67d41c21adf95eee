/**
 * Remembers which of the cluster's libraries (slots/common.ts) a client has changed here, without a proxy.
 *
 * The config servers adopt such a change some seconds later. If the master or their leader changes before that, they could
 * not tell it from the contents of an old file, and would take it back. So INFO lists the versions of the entries that were
 * overwritten. A master keeps them in a *mark*, as in `7 9`, which travels in its journal and snapshots.
 *
 * The mark of a master of 0.5.0 can also have settings, with their values in hexadecimal, as in `7 9=4567`. Whoever becomes
 * master with such data takes those values as it takes a client's CONFIG SET.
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
  private isMaster = false;

  constructor(private readonly node: DataNode) {}

  get infoFields(): Fields {
    const { marked } = this;
    return marked.size === 0 ? {} : { slotcache_overwritten: [...marked.keys()].join(' ') };
  }

  noteLibraries({ database, isReplay, session }: NodeCall, before: readonly Uint8Array[]): void {
    if (isReplay || session.isOfDaemon) return;
    const { entries, marked } = this;
    const { journal, persistence } = this.node;
    const codeIn = (codes: readonly Uint8Array[], name: string) => codes.find((code) => libraryName(code) === name);
    const isChanged = (name: string): boolean => codeIn(before, name) !== codeIn(persistence.functions, name);
    const mark = entries
      .filter(({ kind, name, version }) => kind === 'library' && (marked.has(version) || isChanged(name)))
      .map(({ version }) => version)
      .join(' ');
    if (mark === persistence.changesMark) return;
    persistence.changesMark = mark;
    writeNote(journal, database.index, CHANGES_MARK, mark);
  }

  /** Must be called when the role may have changed. */
  review(): void {
    const { controlPlane, isReplica, suspension } = this.node;
    if (suspension.isActive) return;
    const wasMaster = this.isMaster;
    // The first view may come after the role, and its settings would replace those of the mark.
    this.isMaster = !isReplica && !controlPlane!.isPending && controlPlane!.newestView !== null;
    if (this.isMaster && !wasMaster) this.takeMarkedSettings();
  }

  private takeMarkedSettings(): void {
    const { marked, node } = this;
    for (const { kind, name, version } of this.entries) {
      const value = kind === 'setting' ? marked.get(version) : undefined;
      if (value !== undefined && node.settings.change([name, value], false) === null)
        node.controlPlane!.sharedSettings.noteOfClient([name], false);
    }
  }

  private get marked(): Map<number, string> {
    const words = this.node.persistence.changesMark.matchAll(/(\d+)=?(\w*)/g);
    return new Map(Array.from(words, ([, version, hex]) => [Number(version), Buffer.from(hex, 'hex').toString()]));
  }

  private get entries(): readonly CommonEntry[] {
    return this.node.controlPlane!.lastView?.common ?? [];
  }
}
