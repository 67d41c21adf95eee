/**
 * `slotcache keys largest`: analyses a snapshot of each group while it arrives. A replica spares the master, and nothing is stored.
 */
import { realClock } from '../../../base';
import { backUp, snapshotOf } from '../../../operations';
import { bytesText } from '../../../parts/documents';
import { analysisDocument, analysisOptions, Analyzer, merge, type Analysis } from '../../../platform/analysis';
import { ClusterView } from '../../../slots';
import { EXIT, Failure } from '../failure';
import { checkedAddress, serverAccessOf } from '../login';
import { optionsOf } from '../platform/analysis-verbs';
import { documentText } from '../platform/export';
import { operationOf, type VerbContext, type VerbOptions } from '../verb';

const SHOWN_SECTIONS = ['Largest keys', 'Prefixes'];
const ROWS = 20;

export async function showLargestKeys(context: VerbContext, options: VerbOptions): Promise<void> {
  const { control, login, managed } = context;
  if (login === null)
    throw new Failure(EXIT.usage, `for a cluster of cache-admin, run 'slotcache analyses run ${managed?.name}'`);
  const chosen = analysisOptions(optionsOf({ top: String(ROWS), ...options }));
  const operation = operationOf(context);
  const isLocal = login.socket !== undefined;
  const access = serverAccessOf(login, options, isLocal ? null : await control.read('DUALWRITE FACTS'));
  const loginAt = (member: string) => ({ ...checkedAddress(member), ...access });
  const { snapshots, view } = isLocal
    ? {
        snapshots: [{ pieces: snapshotOf(operation.world, loginAt(String(options.standalone)), operation.signal) }],
        view: ClusterView.empty,
      }
    : await backUp({ ...operation, loginAt, prefersReplicas: true });
  const parts: Analysis[] = [];
  let bytes = 0;
  for await (const { pieces } of snapshots) {
    const analyzer = new Analyzer({ nowMs: realClock.wallMs(), model: undefined, rules: view.rules }, chosen);
    for await (const piece of pieces) {
      analyzer.feed(piece);
      bytes += piece.length;
      operation.report(`${bytesText(bytes)} read`);
    }
    parts.push(analyzer.finish());
  }
  const analysis = parts.reduce((sum, part) => merge(sum, part));
  const { facts, sections, title } = analysisDocument(analysis, isLocal ? 'the local server' : 'the cluster');
  const shown = SHOWN_SECTIONS.map((name) => sections.find((section) => section.title === name)!);
  const cut = shown.map((section) => ({
    title: section.title,
    columns: section.columns,
    rows: section.rows.slice(0, chosen.top),
  }));
  context.show(analysis, documentText({ facts, sections: cut, title }).trimEnd());
}
