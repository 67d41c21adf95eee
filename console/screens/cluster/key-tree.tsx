/**
 * The keys of one database as a tree of prefixes, each with its memory.
 *
 * Each open prefix has a scan of its own, which pauses in a large database, so a figure says whether it is complete. The open
 * prefixes, their filters and their pages are part of the address, and the last scans are kept. So all is as it was when the
 * user returns from a key.
 */
import type { ComponentChildren } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { bytesText, countText } from '../../../src/parts/documents';
import { useRole } from '../../core/fleet';
import { choiceParam, param, setParam } from '../../core/router';
import { byName, counted, sum } from '../../core/words';
import { KeyLink } from '../../parts/key-link';
import { Age, Block, Choices } from '../../parts/layout';
import { Meter } from '../../parts/meters';
import { Pager, SearchBox } from '../../parts/paging';
import { Loading, Refused } from '../../parts/states';
import { keptScans, useScan, type Entry, type Place, type Scan } from './key-scans';
import { IS_LOCAL } from '../../core/mode';
import { UndoButton } from './undo';

const PAGE_ROWS = 20;
/** Beyond this, only a filter goes further. */
const ENTRIES_MAX = 1_000_000;
const ORDERS = { memory: 'By memory', name: 'By name' };
/** A name has its line breaks as escapes, so this cannot be a part of one. */
const SEPARATOR = '\n';

export function KeyTree({ cluster, databaseCount = 16 }: { cluster: string; databaseCount: number | undefined }) {
  const database = Number(param('tree')) || 0;
  const [round, setRound] = useState(0);
  if (!useRole('read-keys')) return null;
  const scanAgain = (): void => {
    keptScans.clear();
    setRound(round + 1);
  };
  const tools = (
    <>
      <Choices label="Order" name="order" of={ORDERS} />
      <select
        aria-label="Database of the tree"
        value={database}
        onInput={(event) => setParam('tree', event.currentTarget.value)}
      >
        {Array.from({ length: databaseCount }, (_, each) => (
          <option value={each}>Database {each}</option>
        ))}
      </select>
      <button type="button" class="button" onClick={scanAgain}>
        Scan again
      </button>
      {!IS_LOCAL && <UndoButton cluster={cluster} />}
    </>
  );
  return (
    <Block title="Keys by prefix" tools={tools}>
      <div class="tree">
        <Level key={`${database} ${round}`} cluster={cluster} database={database} prefix="" filter="" />
      </div>
    </Block>
  );
}

/** Without a filter of its own, a level has that of the level above. */
function Level(place: Place) {
  const { prefix } = place;
  const own = param(`filter.${prefix}`);
  const filter = own || place.filter;
  const [isLong, setLong] = useState(prefix === '' || own !== '');
  const onText = (text: string): void => {
    setParam(`page.${prefix}`, '');
    setParam(`filter.${prefix}`, text);
  };
  return (
    <ul aria-label={prefix || 'Keys by prefix'}>
      {isLong && (
        <li class="buttons start">
          <SearchBox label={`Filter ${prefix || 'by a part of the name'}`} text={own} onText={onText} />
        </li>
      )}
      <Entries key={filter} {...place} filter={filter} onLong={() => setLong(true)} />
    </ul>
  );
}

function Entries({ onLong, ...place }: Place & { onLong: () => void }) {
  const { cluster, database, filter, prefix } = place;
  const { further, isBusy, refusal, scan } = useScan(place);
  const order = choiceParam('order', Object.keys(ORDERS));
  const entries = useMemo(() => sorted([...(scan?.entries.values() ?? [])], order, filter), [scan, order]);
  useEffect(() => void (entries.length > PAGE_ROWS && onLong()), [entries]);
  if (scan === null) return <li>{refusal === null ? <Loading /> : <Refused refusal={refusal} />}</li>;
  const bytes = sum(entries, (entry) => entry.bytes);
  const lastPage = Math.max(0, Math.ceil(entries.length / PAGE_ROWS) - 1);
  const page = Math.max(0, Math.min(lastPage, parseInt(param(`page.${prefix}`)) || 0));
  const shown = entries.slice(page * PAGE_ROWS, (page + 1) * PAGE_ROWS);
  const isExact = scan.cursor === null;
  const figures = (entry: Entry) => (
    <Meter share={entry.bytes / bytes}>
      {entry.isPrefix && `${isExact ? '' : 'at least '}${counted(entry.count, 'key')}, `}
      {bytesText(entry.bytes)}
    </Meter>
  );
  return (
    <>
      <li class="buttons start">
        <span role="status" class="muted">
          {progressText(scan, place, bytes)}
        </span>
        {prefix === '' && !isBusy && (
          <span class="muted">
            Read <Age sinceMs={scan.atMs} /> ago.
          </span>
        )}
        {!isExact && entries.length < ENTRIES_MAX && (
          <button type="button" class="link" aria-disabled={isBusy} onClick={further}>
            {isBusy ? 'Scanning …' : 'Scan further'}
          </button>
        )}
        {refusal && <Refused refusal={refusal} />}
      </li>
      {shown.map((entry) =>
        entry.isPrefix ? (
          <Branch key={entry.name} {...place} prefix={entry.name} isOnlyMatch={filter !== '' && entries.length === 1}>
            {figures(entry)}
          </Branch>
        ) : (
          <li key={`key ${entry.name}`} class="branch">
            <KeyLink cluster={cluster} name={entry.name} database={database} />
            {figures(entry)}
          </li>
        ),
      )}
      {lastPage > 0 && (
        <li>
          <Pager page={page} hasNext={page < lastPage} onPage={(next) => setParam(`page.${prefix}`, String(next))}>
            {page * PAGE_ROWS + 1} to {page * PAGE_ROWS + shown.length} of {countText(entries.length)}
          </Pager>
        </li>
      )}
    </>
  );
}

/** The only match of a filter is open until the user closes it. */
function Branch({ children, isOnlyMatch, ...place }: Place & { isOnlyMatch: boolean; children: ComponentChildren }) {
  const { filter, prefix } = place;
  const [wasClosed, setClosed] = useState(false);
  const open = param('open').split(SEPARATOR).filter(Boolean);
  const isOpen = open.includes(prefix) || (isOnlyMatch && !wasClosed);
  const toggle = (): void => {
    setClosed(true);
    setParam('open', (isOpen ? open.filter((each) => !each.startsWith(prefix)) : [...open, prefix]).join(SEPARATOR));
  };
  return (
    <li>
      <div class="branch">
        <button type="button" aria-expanded={isOpen} onClick={toggle}>
          <code>{prefix}</code>
        </button>
        {children}
      </div>
      {isOpen && <Level {...place} filter={prefix.includes(filter) ? '' : filter} />}
    </li>
  );
}

function progressText({ cursor, databaseKeys, found }: Scan, { filter, prefix }: Place, bytes: number): string {
  const keys = `${counted(found, filter === '' ? 'key' : 'matching key')} with ${bytesText(bytes)}`;
  if (cursor === null) return `${keys} in all.`;
  if (prefix !== '' || filter !== '') return `${keys} found so far.`;
  return `${countText(found)} of ${counted(databaseKeys, 'key')} scanned, so prefixes may be missing.`;
}

/** With a filter, the shortest names come first, because they are the closest matches. */
function sorted(entries: Entry[], order: string, filter: string): Entry[] {
  if (filter !== '') return entries.sort((a, b) => a.name.length - b.name.length || byName(a.name, b.name));
  return entries.sort((a, b) => (order === 'name' ? 0 : b.bytes - a.bytes) || byName(a.name, b.name));
}
