/**
 * Shows a document of the API (a report, an analysis), and saves it as a file.
 */
import { useState } from 'preact/hooks';
import { inFormat, type ApiRequest } from '../../src/platform/api';
import { cellText, type Document, type Section } from '../../src/parts/documents';
import { saveFile, send, type Refusal } from '../core/api';
import { ONCE_MS, useResource } from '../core/resources';
import { param, setParam } from '../core/router';
import { shortTime } from '../core/time';
import { Block, KeyFigures, Time } from './layout';
import { Loaded, Refused } from './states';
import { Table } from './table';

export function DocumentAt({ of }: { of: ApiRequest }) {
  return (
    <Loaded of={useResource(inFormat(of, 'document'), ONCE_MS)}>{(document) => <DocumentView of={document} />}</Loaded>
  );
}

/** Chooses the parameter `older` of the address. */
export function Comparing({ older }: { older: readonly { id: string; createdAtMs: number }[] }) {
  if (older.length === 0) return null;
  return (
    <select
      aria-label="Compare with"
      value={param('older')}
      onInput={(event) => setParam('older', event.currentTarget.value)}
    >
      <option value="">No comparison</option>
      {older.map(({ createdAtMs, id }) => (
        <option value={id}>Compare with {shortTime(createdAtMs)}</option>
      ))}
    </select>
  );
}

function DocumentView({ of: { facts, sections } }: { of: Document }) {
  const shown = facts.map(
    ({ title, unit, value }) =>
      [unit === 'time' && typeof value === 'number' ? <Time atMs={value} /> : cellText(value, unit), title] as const,
  );
  return (
    <>
      <KeyFigures of={shown} />
      {sections.map((section) => (
        <SectionView of={section} />
      ))}
    </>
  );
}

function SectionView({ of: { columns, empty, note, rows, title } }: { of: Section }) {
  return (
    <Block title={title} note={rows.length > 0 && note}>
      <Table
        name={title}
        rows={rows}
        columns={columns.map((column, i) => ({ ...column, value: (row: Section['rows'][number]) => row[i] }))}
        empty={empty ?? 'None.'}
        shownAtFirst={20}
        isPlain={rows.length <= 20}
      />
    </Block>
  );
}

export function SaveButton({ children, file, of }: { file: string; of: ApiRequest; children: string }) {
  const [refusal, setRefusal] = useState<Refusal | null>(null);
  const save = async (): Promise<void> => {
    setRefusal(null);
    saveFile(file, await (await send(of)).blob());
  };
  return (
    <>
      <button type="button" class="button" onClick={() => void save().catch(setRefusal)}>
        {children}
      </button>
      {refusal && <Refused refusal={refusal} />}
    </>
  );
}

/** @param name of the file, without its ending */
export function Exports({ name, of }: { name: string; of: ApiRequest }) {
  return (
    <>
      {(['html', 'csv', 'json'] as const).map((format) => (
        <SaveButton file={`${name}.${format}`} of={inFormat(of, format)}>
          {`Save ${format.toUpperCase()}`}
        </SaveButton>
      ))}
    </>
  );
}
