/**
 * The value of a key: a text that is read piece by piece, or the pages of a collection, which the data node searches.
 */
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { KeyDescription } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import { bytesText, countText, csvOfTable } from '../../../src/parts/documents';
import { Refusal, request, saveFile } from '../../core/api';
import { blobOf, decoded, indentedJson, piecesOf } from '../../core/value-text';
import { capitalized, counted, sentence, sum } from '../../core/words';
import { useSending } from '../../dialogs/sending';
import { Block } from '../../parts/layout';
import { Modal } from '../../parts/modal';
import { Pager, SEARCH_MS, SearchBox } from '../../parts/paging';
import { Loading, Notice, Refused } from '../../parts/states';
import { Table } from '../../parts/table';

type View = KeyDescription['value'];
type Read = (page: { cursor?: string | undefined; filter?: string | undefined; count?: number }) => Promise<View>;

const SAVED_ROWS_AT_ONCE = 2000;
/** A file is put together in the memory of the browser. */
const SAVED_CHARACTERS_MAX = 200_000_000;

export function Value({ cluster, of: { database, key, type, value } }: { cluster: string; of: KeyDescription }) {
  const [first, setFirst] = useState(value);
  const { refusal, run } = useSending();
  const isOpen = useRef(true);
  useEffect(() => () => void (isOpen.current = false), []);
  // A JSON document comes with its own backslashes, which `decoded` must not take for escapes.
  const escaped = (view: View): View =>
    type === 'ReJSON-RL' ? { ...view, rows: [[view.rows[0][0].replace(/\\(?:[^x]|$)/g, doubled)]] } : view;
  const read: Read = async (page) => {
    if (!isOpen.current) throw new Refusal('refused', 'the key was closed');
    const now = await request(api('POST /clusters/{cluster}/keys/show', { cluster, key, database, ...page }));
    const problem = now.type === type ? now.value.problem : 'the key has another type now; read it again';
    if (problem !== null) throw new Refusal('unavailable', problem);
    return escaped(now.value);
  };
  const { columns, cursor, length, problem } = first;
  const isText = columns[0] === 'text';
  const size = length !== null && (isText ? bytesText(length) : counted(length, 'element'));
  const anyway = cursor !== null && (
    <button type="button" class="link" onClick={() => run(() => read({ cursor }).then(setFirst))}>
      Read anyway
    </button>
  );
  return (
    <Block title="Value" note={[size, type === 'stream' && 'newest first'].filter(Boolean).join(', ')}>
      {problem !== null ? (
        <Notice tone="warning" title="Not shown" action={anyway}>
          {sentence(refusal?.message ?? problem)}
        </Notice>
      ) : isText ? (
        <Text first={escaped(first)} read={read} />
      ) : (
        <Elements first={first} read={read} />
      )}
    </Block>
  );
}

const doubled = (text: string): string => text.replaceAll('\\', '\\\\');
const textOf = ({ cursor, rows }: View): string => decoded(cursor === null ? rows[0][0] : rows[0][0].slice(0, -1));

function Marked({ text }: { text: string }) {
  return <>{piecesOf(text).map((piece, i) => (i % 2 === 0 ? piece : <mark title="Bytes">{piece}</mark>))}</>;
}

function Text({ first, read }: { first: View; read: Read }) {
  const [{ cursor, text }, setShown] = useState({ text: textOf(first), cursor: first.cursor });
  const [isRaw, setRaw] = useState(false);
  const { isBusy, refusal, run } = useSending();
  const json = useMemo(() => indentedJson(text, cursor === null), [text, cursor]);
  const more = async (): Promise<void> => {
    const next = await read({ cursor: cursor! });
    setShown({ text: text + textOf(next), cursor: next.cursor });
  };
  const save = async (): Promise<void> => saveFile('value', blobOf(text + (await restOf(read, cursor))));
  return (
    <div class="stack">
      <pre class="log value" tabIndex={0} role="group" aria-label="Value">
        <Marked text={isRaw ? text : (json ?? text)} />
      </pre>
      <div class="buttons start">
        {cursor !== null && (
          <button type="button" class="button" aria-disabled={isBusy} onClick={() => run(more)}>
            Show more
          </button>
        )}
        <button type="button" class="button" aria-disabled={isBusy} onClick={() => run(save)}>
          Save as file
        </button>
        {json !== null && (
          <label class="check">
            <input type="checkbox" checked={!isRaw} onChange={() => setRaw(!isRaw)} />
            Indent JSON
          </label>
        )}
        {cursor !== null && <span class="muted">Only the start is shown.</span>}
        <Legend texts={[text]} />
      </div>
      {refusal && <Refused refusal={refusal} />}
    </div>
  );
}

function Legend({ texts }: { texts: readonly string[] }) {
  if (texts.every((text) => piecesOf(text).length === 1)) return null;
  return <span class="muted">Bytes that are no visible text are marked, and written in hexadecimal.</span>;
}

function Elements({ first, read }: { first: View; read: Read }) {
  const [filter, setFilter] = useState('');
  const { isBusy, refusal, run } = useSending();
  const readMatching: Read = (page) => read({ ...page, filter: doubled(filter) || undefined });
  return (
    <div class="stack">
      <div class="buttons start">
        <SearchBox label="Search all elements" text={filter} onText={setFilter} />
        <button type="button" class="button" aria-disabled={isBusy} onClick={() => run(() => saveCsv(readMatching))}>
          {isBusy ? 'Reading …' : `Save ${filter === '' ? 'all' : 'the matches'} as CSV`}
        </button>
      </div>
      {refusal && <Refused refusal={refusal} />}
      <Pages key={filter} first={filter === '' ? first : null} read={readMatching} />
    </div>
  );
}

function Pages({ first, read }: { first: View | null; read: Read }) {
  const [pages, setPages] = useState(first === null ? [] : [first]);
  const [index, setIndex] = useState(0);
  const [opened, setOpened] = useState<View | null>(null);
  const { isBusy, refusal, run } = useSending();
  const turn = async (wanted: number): Promise<void> => {
    if (wanted === pages.length) {
      const untilMs = Date.now() + SEARCH_MS;
      let next = await read({ cursor: pages.at(-1)?.cursor ?? ',0,,0' });
      while (next.rows.length === 0 && next.cursor !== null && Date.now() < untilMs)
        next = await read({ cursor: next.cursor });
      setPages([...pages, next]);
    }
    setIndex(wanted);
  };
  useEffect(() => run(() => turn(0)), []);
  if (pages.length === 0) return refusal === null ? <Loading /> : <Refused refusal={refusal} />;
  const { columns, cursor, cuts, rows } = pages[index];
  const before = sum(pages.slice(0, index), (page) => page.rows.length);
  const cell = (row: number, column: number) => {
    const cut = cuts.find((each) => each.row === row && each.column === column);
    const text = decoded(rows[row][column]);
    const whole: View = { ...pages[index], rows: [[rows[row][column]]], cursor: null };
    const open = async (): Promise<void> => setOpened(cut ? await read({ cursor: cut.cursor }) : whole);
    return (
      <>
        <span class="value">
          <Marked text={text} />
        </span>{' '}
        {(cut || indentedJson(text, true) !== null) && (
          <button type="button" class="link" onClick={() => run(open)}>
            Open{cut && ` (${bytesText(cut.bytes)})`}
          </button>
        )}
      </>
    );
  };
  return (
    <>
      <Pager page={index} hasNext={cursor !== null} onPage={(wanted) => run(() => turn(wanted))}>
        {isBusy ? 'Reading …' : rows.length > 0 && `Rows ${before + 1} to ${before + rows.length}`}
      </Pager>
      {refusal && <Refused refusal={refusal} />}
      <Table<number>
        name="value"
        isPlain
        rows={rows.map((_, row) => row)}
        shownAtFirst={rows.length}
        empty={cursor !== null ? 'None so far. Next searches further.' : index > 0 ? 'No more.' : 'None.'}
        columns={columns.map((title, column) => ({
          title: capitalized(title),
          unit: 'code',
          value: (row) => rows[row][column],
          show: (row) => cell(row, column),
        }))}
      />
      <Legend texts={rows.flat().map(decoded)} />
      {opened && (
        <Modal title="Element" kind="wide" onClose={() => setOpened(null)}>
          <Text first={opened} read={read} />
          <div class="buttons">
            <button type="button" class="button" onClick={() => setOpened(null)}>
              Close
            </button>
          </div>
        </Modal>
      )}
    </>
  );
}

async function restOf(read: Read, first: string | null): Promise<string> {
  let text = '';
  for (let cursor = first; cursor !== null;) {
    const view = await read({ cursor });
    text += textOf(view);
    refuseLargeFile(text.length);
    cursor = view.cursor;
  }
  return text;
}

async function saveCsv(read: Read): Promise<void> {
  const lines: string[][] = [];
  let characters = 0;
  let view: View | undefined;
  do {
    view = await read({ cursor: view?.cursor ?? ',0,,0', count: SAVED_ROWS_AT_ONCE });
    const rows = view.rows.map((row) => row.map(decoded));
    for (const { column, cursor, row } of view.cuts) rows[row][column] = await restOf(read, cursor);
    characters += sum(rows.flat(), ({ length }) => length);
    refuseLargeFile(characters);
    lines.push(...rows.map((row) => row.map(withEscapedBytes)));
  } while (view.cursor !== null);
  const columns = view.columns.map((title) => ({ title: capitalized(title), unit: 'code' as const }));
  saveFile('value.csv', csvOfTable(columns, lines));
}

function withEscapedBytes(text: string): string {
  return piecesOf(text)
    .map((piece, i) => (i % 2 === 0 ? piece : piece.replace(/ ?(\w\w)/g, '\\x$1')))
    .join('');
}

function refuseLargeFile(characters: number): void {
  if (characters > SAVED_CHARACTERS_MAX)
    throw new Refusal('refused', `the file would have over ${countText(SAVED_CHARACTERS_MAX)} characters`);
}
