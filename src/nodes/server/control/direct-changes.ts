/**
 * Remembers which of the cluster's settings and libraries (slots/common.ts) a client has changed here, without a proxy.
 *
 * The config servers adopt such a change some seconds later. If the master or their leader changes before that, they could
 * not tell it from the contents of an old file, and would take it back. So INFO lists the versions of the entries that were
 * overwritten. Those of libraries travel with the libraries, as a note in the journal and in snapshots.
 */
import type { CommonEntry } from '../../../slots';
import { CHANGES_MARK } from '../../../storage';
import type { DataNode } from '../data-node';
import { writeNote } from '../moves/notes';
import type { NodeCall, NodeHandler } from '../node-call';
import { libraryName } from '../scripts/library-codes';

const ofSettings = new WeakMap<DataNode, string>();

export function notingLibraries(handler: NodeHandler): NodeHandler {
  return (call) => {
    const before = call.node.persistence.functions;
    handler(call);
    if (call.node.persistence.functions !== before) noteLibraryChange(call, before);
  };
}

function noteLibraryChange(call: NodeCall, before: readonly Uint8Array[]): void {
  const { journal, persistence } = call.node;
  const codeIn = (codes: readonly Uint8Array[], name: string) => codes.find((code) => libraryName(code) === name);
  const isChanged = ({ kind, name }: CommonEntry): boolean =>
    kind === 'library' && codeIn(before, name) !== codeIn(persistence.functions, name);
  const mark = markAfter(call, persistence.changesMark, isChanged);
  if (mark === persistence.changesMark) return;
  persistence.changesMark = mark;
  writeNote(journal, call.database.index, CHANGES_MARK, mark);
}

/** @param pairs the names and values of a CONFIG SET that has succeeded */
export function noteSettingChange(call: NodeCall, pairs: readonly string[]): void {
  const { node } = call;
  const names = pairs.filter((_, i) => i % 2 === 0).map((name) => node.settings.canonicalName(name));
  const isChanged = ({ kind, name }: CommonEntry): boolean =>
    kind === 'setting' && names.includes(node.settings.canonicalName(name));
  ofSettings.set(node, markAfter(call, ofSettings.get(node) ?? '', isChanged));
}

export function overwrittenVersions(node: DataNode): string {
  return `${node.persistence.changesMark} ${ofSettings.get(node) ?? ''}`.trim();
}

function markAfter(
  { isReplay, node, session }: NodeCall,
  mark: string,
  isChanged: (entry: CommonEntry) => boolean,
): string {
  if (isReplay || session.isOfDaemon) return mark;
  const versions = mark.split(' ').map(Number);
  const entries = node.controlPlane?.lastView?.common.filter(
    (each) => versions.includes(each.version) || isChanged(each),
  );
  return entries?.map(({ version }) => version).join(' ') ?? mark;
}
