/**
 * The verbs for analyses: of a cluster by the admin, and of RDB files by cachectl itself.
 */
import { createReadStream } from 'node:fs';
import { basename } from 'node:path';
import type { AnalysisRecord } from '../../../platform/admin';
import type { Analysis, Analyzer } from '../../../platform/analysis';
import { api } from '../../../platform/api';
import { CacheError, MIB, realTimers, sleep, systemReason, type Pieces } from '../../../base';
import { bytesText, countText } from '../../../parts/documents';
import { JOB_QUEUE_RULES, SlotRules } from '../../../slots';
import { EXIT, Failure } from '../failure';
import { progressOf, valuesOf, type VerbOptions } from '../verb';
import { FORMAT_OPTION, formatOf, printData, printRoute } from './export';
import { listing, perform, type AdminContext, type PlatformVerb } from './verb';

const POLL_MS = 250;
const CHUNK_BYTES = MIB;

const OPTIONS = [
  ['--depth <count>', 'levels of prefixes (4; at most 8)'],
  ['--delimiters <signs>', 'each of them ends a prefix (:/.)'],
  ['--top <count>', 'how many of the largest keys are listed (100; at most 1000)'],
  ['--prefix <text>', 'only keys that begin so'],
  FORMAT_OPTION,
] as const;

export const ANALYSIS_VERBS: readonly PlatformVerb[] = [
  {
    name: 'analyses list',
    description: 'the analyses of clusters, newest first',
    run: (context) => listing(context, api('GET /analyses'), rowOf),
  },
  {
    name: 'analyses run',
    syntax: '<cluster>',
    description: 'analyse the keys of a cluster, from its replicas',
    options: [
      ...OPTIONS,
      ['--groups <ids>', 'only these groups, separated by commas'],
      ['--allow-master', 'read from the master if a group has no replica in sync'],
      ['--no-wait', 'do not wait for the result'],
    ],
    run: analyseCluster,
  },
  {
    name: 'analyses file',
    syntax: '<rdb-files...>',
    description: 'analyse RDB files or a dump as one data set; needs no admin',
    options: [
      ...OPTIONS,
      ['--model <slotcache|redis>', 'the server whose memory is estimated (the one that saved the file)'],
      ['--slot-rules <rules>', `those of the cluster, separated by blanks (${JOB_QUEUE_RULES.join(' ')})`],
    ],
    run: analyseFiles,
  },
  {
    name: 'analyses show',
    syntax: '<id>',
    description: 'the result of an analysis',
    options: [FORMAT_OPTION],
    run: (context, [id], options) => printRoute(context, api('GET /analyses/{id}', { id }), options),
  },
  {
    name: 'analyses compare',
    syntax: '<id> <older>',
    description: 'which prefixes have grown or shrunk since an older analysis',
    options: [FORMAT_OPTION],
    run: (context, [id, older], options) =>
      printRoute(context, api('GET /analyses/{id}/compare/{older}', { id, older }), options),
  },
  {
    name: 'analyses cancel',
    syntax: '<id>',
    description: 'stop an analysis that is queued or running',
    run: (context, [id]) => perform(context, api('POST /analyses/{id}/cancel', { id }), `analysis ${id}: cancelled`),
  },
  {
    name: 'analyses delete',
    syntax: '<id>',
    description: 'remove an analysis with its result',
    run: (context, [id]) => perform(context, api('DELETE /analyses/{id}', { id }), `analysis ${id}: deleted`),
  },
];

function rowOf({ cluster, createdAtMs, createdBy, error, id, isPartial, state, totals }: AnalysisRecord) {
  const [keys, memory] = totals === null ? [null, null] : [countText(totals.keys), bytesText(totals.bytes)];
  const began = new Date(createdAtMs).toISOString();
  return { id, cluster, state, keys, memory, by: createdBy, began, note: error || (isPartial ? 'partial' : '') };
}

export function optionsOf(options: VerbOptions) {
  const { delimiters, depth, prefix, top } = valuesOf(options);
  // The check refuses 0, and names the range.
  const count = (text?: string): number | undefined =>
    text === undefined ? text : /^\d{1,9}$/.test(text) ? Number(text) : 0;
  return { delimiters, depth: count(depth), prefix, top: count(top) };
}

async function analyseCluster(
  context: AdminContext,
  [cluster]: readonly string[],
  options: VerbOptions,
): Promise<void> {
  formatOf(context, options);
  const groups = typeof options.groups === 'string' ? options.groups.split(',').map((id) => id.trim()) : undefined;
  const body = { ...optionsOf(options), groups, allowMaster: options.allowMaster === true || undefined };
  let record = await context.call('POST /clusters/{cluster}/analyses', { cluster, ...body });
  const { id } = record;
  if (options.wait === false) return context.show(record, `analysis ${id}: ${record.state}`);
  context.say(`Analysis ${id} goes on without this command; 'analyses cancel ${id}' ends it.`);
  const sayProgress = progressOf(context);
  while (record.endedAtMs === 0) {
    const { bytesRead, groupsDone } = record.progress;
    const done = `${groupsDone} of ${record.groups.length} groups done, ${bytesText(bytesRead)} read`;
    sayProgress(record.state === 'queued' ? 'waits for another analysis' : done);
    await sleep(realTimers, POLL_MS);
    record = await context.call('GET /analyses/{id}', { id });
  }
  if (record.state !== 'done') throw new Failure(EXIT.refused, `analysis ${id}: ${record.error || record.state}`);
  await printRoute(context, api('GET /analyses/{id}', { id }), options);
}

async function analyseFiles(context: AdminContext, paths: readonly string[], options: VerbOptions): Promise<void> {
  formatOf(context, options);
  // It loads the storage engine, which no other verb needs.
  const { analysisDocument, analysisOptions, Analyzer, merge } = await import('../../../platform/analysis');
  const chosen = analysisOptions(optionsOf(options));
  const model = (['slotcache', 'redis'] as const).find((name) => name === options.model);
  if (model !== options.model) throw new Failure(EXIT.usage, '--model must be slotcache or redis');
  const { slotRules } = options;
  const rules = new SlotRules(typeof slotRules === 'string' ? (slotRules.match(/\S+/g) ?? []) : JOB_QUEUE_RULES);
  const sayProgress = progressOf(context);
  let sum: Analysis | null = null;
  for (const path of paths) {
    const parts = analyseFile(path, () => new Analyzer({ nowMs: Date.now(), model, rules }, chosen), sayProgress);
    for await (const part of parts) sum = sum === null ? part : merge(sum, part);
  }
  const subject = paths.length > 3 ? `${paths.length} files` : paths.map((path) => basename(path)).join(', ');
  printData(context, sum!, (analysis) => analysisDocument(analysis, subject), options);
}

/** Yields one analysis for an RDB file, and one for each group of a dump. `-` is standard input. */
async function* analyseFile(
  path: string,
  begin: () => Analyzer,
  sayProgress: (line: string) => void,
): AsyncIterable<Analysis> {
  const { Problem, readManifest, recognize, unpack } = await import('../../../operations');
  let bytes = 0;
  const analyse = async (pieces: Pieces): Promise<Analysis> => {
    const analyzer = begin();
    for await (const piece of pieces) {
      analyzer.feed(piece);
      bytes += piece.length;
      sayProgress(`${path}: ${bytesText(bytes)} read`);
    }
    return analyzer.finish();
  };
  try {
    const { all, kind } = await recognize(
      path === '-' ? process.stdin : createReadStream(path, { highWaterMark: CHUNK_BYTES }),
    );
    // The analyzer says best what else a file is.
    if (kind !== 'archive') return yield await analyse(all);
    let isManifest = true;
    for await (const pieces of unpack(all)) {
      if (isManifest) await readManifest(pieces);
      else yield await analyse(pieces);
      isManifest = false;
    }
  } catch (error) {
    if (error instanceof CacheError || error instanceof Problem)
      throw new Failure(EXIT.refused, `${path}: ${error.message}`);
    throw new Failure(EXIT.usage, `cannot read '${path}': ${systemReason(error)}`);
  }
}
