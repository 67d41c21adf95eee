/**
 * The search for keys, and the screen of one key. Each request is in the audit log, so nothing here repeats by itself.
 */
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import type { FoundKeys, KeyDescription } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import { cellText, durationText } from '../../../src/parts/documents';
import { deleteKey, expireKey } from '../../actions/keys';
import { request } from '../../core/api';
import { IS_SINGLE } from '../../core/mode';
import { path } from '../../core/paths';
import { go, param, setParam } from '../../core/router';
import { counted } from '../../core/words';
import { ActionButton } from '../../dialogs/action-button';
import { useSending } from '../../dialogs/sending';
import { KeyLink } from '../../parts/key-link';
import { Block, Facts } from '../../parts/layout';
import { Empty, Loading, Refused } from '../../parts/states';
import { Table } from '../../parts/table';
import { keptScans } from './key-scans';
import { Value } from './key-value';

const TYPES: Readonly<Record<string, string>> = {
  zset: 'sorted set',
  'ReJSON-RL': 'JSON',
  'MBbloom--': 'Bloom filter',
};

const typeText = (type: string): string => TYPES[type] ?? type;
const expiryText = (ttlMs: number | null): string => (ttlMs === null ? 'never' : `in ${durationText(ttlMs)}`);

/** Changes when the address asks for other keys, or for the same ones again. */
export const inspectionId = (): string => ['find', 'database', 'read'].map(param).join(' ');

export function KeySearch({ cluster, databaseCount = 16 }: { cluster: string; databaseCount: number | undefined }) {
  const [pattern, setPattern] = useState(param('find'));
  const [database, setDatabase] = useState(param('database'));
  useLayoutEffect(() => {
    setPattern(param('find'));
    setDatabase(param('database'));
    // A link far down on this screen may have begun the search.
    if (param('find') !== '') scrollTo(0, 0);
  }, [inspectionId()]);
  const submit = (event: Event): void => {
    event.preventDefault();
    go(path`#/clusters/${cluster}/keys?find=${pattern}&database=${database}&read=${Date.now()}`);
  };
  return (
    <Block title="Find keys" note={IS_SINGLE ? '' : 'each search and each view of a value is in the audit log'}>
      <div class="stack">
        <form class="buttons start" onSubmit={submit}>
          <input
            size={44}
            aria-label="Name or pattern"
            placeholder="A name, its start, or a pattern such as user:*:cart"
            required
            spellcheck={false}
            autocapitalize="off"
            value={pattern}
            onInput={(event) => setPattern(event.currentTarget.value)}
          />
          <select aria-label="Database" value={database} onInput={(event) => setDatabase(event.currentTarget.value)}>
            <option value="">All databases</option>
            {Array.from({ length: databaseCount }, (_, each) => (
              <option value={each}>Database {each}</option>
            ))}
          </select>
          <button class="button primary">Find</button>
        </form>
        {param('find') !== '' && <Found key={inspectionId()} cluster={cluster} />}
      </div>
    </Block>
  );
}

function Found({ cluster }: { cluster: string }) {
  const [found, setFound] = useState<FoundKeys | null>(null);
  const { isBusy, refusal, run } = useSending();
  const search = async (): Promise<void> => {
    const text = param('find');
    const isName = !/[*?[]/.test(text.replace(/\\./g, ''));
    const wanted = { cluster, database: param('database') || undefined, cursor: found?.cursor ?? undefined };
    const find = (pattern: string) => request(api('POST /clusters/{cluster}/keys/find', { ...wanted, pattern }));
    // The key with that very name comes first, however many begin with it.
    const before = found?.keys ?? (isName ? (await find(text)).keys : []);
    const { cursor, keys } = await find(isName ? `${text}*` : text);
    // After a failover a part of the keys comes again.
    const all = new Map([...before, ...keys].map((each) => [`${each.database} ${each.key}`, each]));
    setFound({ cursor, keys: [...all.values()] });
  };
  useEffect(() => run(search), []);
  if (found === null) return refusal === null ? <Loading /> : <Refused refusal={refusal} />;
  return (
    <>
      <div class="buttons start">
        <span role="status">
          {counted(found.keys.length, 'key')} found{found.cursor === null ? '.' : ' so far.'}
        </span>
        {found.cursor !== null && (
          <button type="button" class="button" aria-disabled={isBusy} onClick={() => run(search)}>
            Search further
          </button>
        )}
      </div>
      {refusal && <Refused refusal={refusal} />}
      <Table
        name="found keys"
        rows={found.keys}
        shownAtFirst={10}
        empty={null}
        columns={[
          {
            title: 'Key',
            unit: 'code',
            value: ({ key }) => key,
            show: ({ database, key }) =>
              key.endsWith('…') ? key : <KeyLink cluster={cluster} name={key} database={database} />,
          },
          { title: 'Database', value: ({ database }) => database, isOptional: true },
          { title: 'Type', value: ({ type }) => typeText(type) },
          {
            title: 'Expires',
            unit: 'ms',
            value: ({ ttlMs }) => ttlMs,
            show: ({ ttlMs }) => expiryText(ttlMs),
            isOptional: true,
          },
          { title: 'Memory', unit: 'bytes', value: ({ bytes }) => bytes },
        ]}
      />
    </>
  );
}

export function KeyScreen({ cluster, name }: { cluster: string; name: string }) {
  const [shown, setShown] = useState<KeyDescription | null>(null);
  const { refusal, run } = useSending();
  const fixed = { cluster, key: shown?.key ?? name, database: param('database') || '0' };
  useEffect(() => run(() => request(api('POST /clusters/{cluster}/keys/show', fixed)).then(setShown)), []);
  useEffect(() => scrollTo(0, 0), []);
  // The tree would still list a key that has gone.
  useEffect(() => void (refusal?.code === 'not-found' && keptScans.clear()), [refusal]);
  const tools = (
    <>
      <button type="button" class="button" onClick={() => setParam('read', String(Date.now()))}>
        Read again
      </button>
      {shown && [expireKey, deleteKey].map((action) => <ActionButton action={action} fixed={fixed} />)}
    </>
  );
  return (
    <>
      <Block title="Key" tools={tools}>
        <Facts
          of={{
            Name: <code>{cellText(fixed.key, 'code')}</code>,
            Database: fixed.database,
            ...(shown && {
              Type: typeText(shown.type),
              Expires: expiryText(shown.ttlMs),
              Memory: cellText(shown.bytes, 'bytes'),
              Slot: shown.slot !== null && (
                <a href={path`#/clusters/${cluster}/slots?slots=${shown.slot}`}>{shown.slot}</a>
              ),
              Group: shown.group,
            }),
          }}
        />
      </Block>
      {shown !== null ? (
        <Value cluster={cluster} of={shown} />
      ) : refusal === null ? (
        <Loading />
      ) : refusal.code === 'not-found' ? (
        <Empty>There is no such key now. It may have been deleted or evicted, or it has expired.</Empty>
      ) : (
        <Refused refusal={refusal} />
      )}
    </>
  );
}
