/**
 * One analysis: its progress, its result, or its comparison with an older one.
 */
import { useState } from 'preact/hooks';
import type { Analysis, AnalysisRecord, Bucket, LargeKey, PrefixNode } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import { bytesText, cellText, countText, percentText } from '../../src/parts/documents';
import { cancelAnalysis, deleteAnalysis } from '../actions/insight';
import { path } from '../core/paths';
import { OFTEN_MS, ONCE_MS, useResource } from '../core/resources';
import { choiceParam, param } from '../core/router';
import { sentence } from '../core/words';
import { ActionButton } from '../dialogs/action-button';
import { Comparing, DocumentAt, Exports } from '../parts/document';
import { KeyLink } from '../parts/key-link';
import { Block, Choices, Heading, KeyFigures, Time } from '../parts/layout';
import { Meter } from '../parts/meters';
import { Empty, Loaded, Notice } from '../parts/states';
import { State } from '../parts/status';
import { Table } from '../parts/table';
import { useAnalyses } from './analyses';

export function AnalysisScreen({ id }: { id: string }) {
  const all = useAnalyses().data ?? [];
  const isDone = all.some((each) => each.id === id && each.state === 'done');
  const analysis = useResource(api('GET /analyses/{id}', { id }), isDone ? ONCE_MS : OFTEN_MS);
  const { data } = analysis;
  const older = all.filter(
    ({ cluster, createdAtMs, state }) =>
      state === 'done' && cluster === data?.cluster && createdAtMs < data.createdAtMs,
  );
  const shown =
    param('older') === ''
      ? api('GET /analyses/{id}', { id })
      : api('GET /analyses/{id}/compare/{older}', { id, older: param('older') });
  const note = data && (
    <span role="status">
      <State of={data.state} />{' '}
      <span class="muted">
        · <Time atMs={data.createdAtMs} />
      </span>
    </span>
  );
  return (
    <>
      <Heading parent="Analyses" title={data ? `Keys of ${data.cluster}` : id} note={note}>
        {data?.result && <Comparing older={older} />}
        {data?.result && <Exports name={`analysis-${id}`} of={shown} />}
        {data && (
          <ActionButton action={data.endedAtMs === 0 ? cancelAnalysis : deleteAnalysis} fixed={{ analysis: id }} />
        )}
      </Heading>
      <Loaded of={analysis}>
        {(each) =>
          each.result === null ? (
            <Unfinished {...each} />
          ) : param('older') ? (
            <DocumentAt of={shown} />
          ) : (
            <Result cluster={each.cluster} result={each.result} />
          )
        }
      </Loaded>
    </>
  );
}

function Unfinished({ error, groups, progress: { bytesRead, groupsDone }, state }: AnalysisRecord) {
  if (state === 'failed')
    return (
      <Notice tone="critical" title="Failed">
        {sentence(error)}
      </Notice>
    );
  if (state === 'cancelled') return <Empty>It was cancelled, and has no result.</Empty>;
  if (state === 'queued') return <Empty>It waits for another analysis to end.</Empty>;
  return (
    <div>
      <Meter kind="progress" share={groupsDone / groups.length}>
        {groupsDone} of {groups.length} groups, {bytesText(bytesRead)} read
      </Meter>
    </div>
  );
}

function Result({ cluster, result }: { cluster: string; result: Analysis }) {
  const { frequencies, idleTimes, options, prefixes, sizes, totals, ttls, types } = result;
  if (totals.keys === 0)
    return <Empty>There were no keys{options.prefix && ` that begin with ${options.prefix}`}.</Empty>;
  const histograms = { 'Time to live': ttls, Size: sizes, 'Idle time': idleTimes, 'Use (LFU)': frequencies };
  return (
    <>
      <KeyFigures
        of={[
          [countText(totals.keys), options.prefix ? `keys that begin with ${options.prefix}` : 'keys'],
          [bytesText(totals.bytes), 'of memory, estimated'],
          [percentText(totals.keysWithoutTtl / totals.keys), 'of the keys never expire'],
          [<a href={path`#/clusters/${cluster}/slots?show=bytes`}>Slot map</a>, 'with the bytes of each slot'],
        ]}
      />
      <PrefixTree root={prefixes} />
      <LargeKeys cluster={cluster} result={result} />
      <div class="columns">
        <Block title="Types">
          <Table
            name="types"
            isPlain
            rows={types}
            columns={[
              { title: 'Type', value: ({ encoding, type }) => `${type}, ${encoding}` },
              { title: 'Keys', unit: 'count', value: ({ keys }) => keys },
              { title: 'Memory', unit: 'bytes', value: ({ bytes }) => bytes, hasBar: true },
            ]}
          />
        </Block>
        {Object.entries(histograms).map(([title, buckets]) => buckets && <Histogram title={title} buckets={buckets} />)}
      </div>
    </>
  );
}

function PrefixTree({ root }: { root: PrefixNode }) {
  const [toggled, setToggled] = useState<readonly PrefixNode[]>([]);
  type Row = { node: PrefixNode; depth: number; isOpen: boolean };
  const rowsOf = (node: PrefixNode, depth: number): Row[] => {
    if (node.children.length === 1) return rowsOf(node.children[0], depth);
    // What has a large part of the memory is open at first.
    const isOpen =
      node.bytes > root.bytes / 4 && node.children.length <= 8 ? !toggled.includes(node) : toggled.includes(node);
    return [{ node, depth, isOpen }, ...(isOpen ? node.children.flatMap((child) => rowsOf(child, depth + 1)) : [])];
  };
  const toggle = (node: PrefixNode): void =>
    setToggled(toggled.includes(node) ? toggled.filter((each) => each !== node) : [...toggled, node]);
  const nameOf = ({ depth, isOpen, node }: Row) => (
    <span class="branch" style={{ '--depth': String(depth) }}>
      {node.children.length === 0 ? (
        <span>{cellText(node.prefix, 'code')}</span>
      ) : (
        <button type="button" aria-expanded={isOpen} onClick={() => toggle(node)}>
          {cellText(node.prefix, 'code')}
        </button>
      )}
    </span>
  );
  return (
    <Block title="Prefixes" note="* stands for numbers and ids">
      <Table
        name="prefixes"
        isPlain
        shownAtFirst={25}
        rows={root.children.flatMap((child) => rowsOf(child, 0))}
        columns={[
          { title: 'Prefix', unit: 'code', value: ({ node }) => node.prefix, show: nameOf },
          { title: 'Types', value: ({ node }) => Object.keys(node.types).join(', '), isOptional: true },
          { title: 'Keys', unit: 'count', value: ({ node }) => node.keys },
          {
            title: 'Never expire',
            unit: 'share',
            value: ({ node }) => node.keysWithoutTtl / node.keys,
            isOptional: true,
          },
          { title: 'Average', unit: 'bytes', value: ({ node }) => node.bytes / node.keys, isOptional: true },
          { title: 'Memory', unit: 'bytes', value: ({ node }) => node.bytes, hasBar: true },
        ]}
      />
    </Block>
  );
}

function LargeKeys({ cluster, result }: { cluster: string; result: Analysis }) {
  const isByBytes = choiceParam('top', ['bytes', 'elements']) === 'bytes';
  return (
    <Block
      title="Largest keys"
      tools={<Choices label="Largest by" name="top" of={{ bytes: 'Memory', elements: 'Elements' }} />}
    >
      <Table<LargeKey>
        name="largest keys"
        rows={isByBytes ? result.topByBytes : result.topByElements}
        shownAtFirst={10}
        empty="There are only strings."
        columns={[
          {
            title: 'Key',
            unit: 'code',
            value: ({ key }) => key,
            show: ({ database, key }) => <KeyLink cluster={cluster} name={key} database={database} />,
          },
          { title: 'Type', value: ({ type }) => type, isOptional: true },
          { title: 'Slot', value: ({ slot }) => slot, isOptional: true },
          { title: 'Expires in', unit: 'ms', value: ({ ttlMs }) => ttlMs, isOptional: true },
          { title: 'Elements', unit: 'count', value: ({ elements }) => elements, hasBar: !isByBytes },
          { title: 'Memory', unit: 'bytes', value: ({ bytes }) => bytes, hasBar: isByBytes },
        ]}
      />
    </Block>
  );
}

function Histogram({ buckets, title }: { title: string; buckets: readonly Bucket[] }) {
  // An empty bucket such as `under 512 B` stays, because it tells where the next one begins.
  const used = buckets.flatMap(({ keys }, i) => (keys > 0 ? [i] : []));
  return (
    <Block title={title}>
      <Table
        name={title}
        isPlain
        rows={buckets
          .slice(used[0], used.at(-1)! + 1)
          .filter(({ keys, label }) => keys > 0 || label.startsWith('under'))}
        columns={[
          { title, value: ({ label }) => label },
          { title: 'Keys', unit: 'count', value: ({ keys }) => keys },
          { title: 'Memory', unit: 'bytes', value: ({ bytes }) => bytes, hasBar: true },
        ]}
      />
    </Block>
  );
}
