/**
 * The keys of one database as a tree of prefixes.
 *
 * Each open prefix has a scan of its own, which goes further only on request, so a count says whether it is complete. The open
 * prefixes are part of the address, so they are open again when the user returns from a key.
 */
import { useEffect, useState } from 'preact/hooks';
import type { KeyLevel } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import { countText } from '../../../src/parts/documents';
import { request } from '../../core/api';
import { useRole } from '../../core/fleet';
import { param, setParam } from '../../core/router';
import { byName, counted, distinct, sum } from '../../core/words';
import { useSending } from '../../dialogs/sending';
import { KeyLink, searchAddress } from '../../parts/key-link';
import { Block } from '../../parts/layout';
import { Loading, Refused } from '../../parts/states';

/** The prefix of the root is ''. */
type Place = Readonly<{ cluster: string; database: number; prefix: string }>;

const SHOWN_AT_FIRST = 20;
const MORE_ROWS = 200;
/** However far a level is scanned, it keeps only so many prefixes, and so many keys. */
const KEPT_MAX = 1000;
/** A name has its line breaks as escapes, so this cannot be a part of one. */
const SEPARATOR = '\n';

export function KeyTree({ cluster, databaseCount = 16 }: { cluster: string; databaseCount: number | undefined }) {
  const database = Number(param('tree')) || 0;
  const [round, setRound] = useState(0);
  if (!useRole('read-keys')) return null;
  const tools = (
    <>
      <select
        aria-label="Database of the tree"
        value={database}
        onInput={(event) => setParam('tree', event.currentTarget.value)}
      >
        {Array.from({ length: databaseCount }, (_, each) => (
          <option value={each}>Database {each}</option>
        ))}
      </select>
      <button type="button" class="button" onClick={() => setRound(round + 1)}>
        Scan again
      </button>
    </>
  );
  return (
    <Block title="Keys by prefix" tools={tools}>
      <div class="tree">
        <Level key={`${database} ${round}`} cluster={cluster} database={database} prefix="" />
      </div>
    </Block>
  );
}

function Level(place: Place) {
  const { cluster, database, prefix } = place;
  const [level, setLevel] = useState<KeyLevel | null>(null);
  const [shownCount, setShownCount] = useState(SHOWN_AT_FIRST);
  const { isBusy, refusal, run } = useSending();
  const scan = async (): Promise<void> => {
    const wanted = { cluster, database, prefix: prefix || undefined, cursor: level?.cursor ?? undefined };
    setLevel(merged(level, await request(api('POST /clusters/{cluster}/keys/tree', wanted))));
  };
  useEffect(() => run(scan), []);
  if (level === null) return refusal === null ? <Loading /> : <Refused refusal={refusal} />;
  const { cursor, found, keys, lacksPrefixes, prefixes } = level;
  const isExact = cursor === null && !lacksPrefixes;
  const open = param('open').split(SEPARATOR);
  // A further scan changes the order, which must not hide a prefix that is open.
  const shownPrefixes = prefixes.filter((each, i) => i < shownCount || open.includes(each.prefix));
  const shownKeys = keys.slice(0, shownCount);
  const hiddenCount = prefixes.length + keys.length - shownPrefixes.length - shownKeys.length;
  const unlisted = found - keys.length - sum(prefixes, ({ count }) => count);
  return (
    <ul aria-label={prefix || 'Keys by prefix'}>
      <li class="buttons start">
        <span role="status" class="muted">
          {progressText(level, prefix)}
        </span>
        {cursor !== null && (
          <button type="button" class="link" aria-disabled={isBusy} onClick={() => run(scan)}>
            Scan further
          </button>
        )}
        {refusal && <Refused refusal={refusal} />}
      </li>
      {shownPrefixes.map((each) => (
        <Branch key={each.prefix} {...place} {...each} isExact={isExact} />
      ))}
      {shownKeys.map((key) => (
        <li key={`key ${key}`} class="branch">
          <KeyLink cluster={cluster} name={key} database={database} />
        </li>
      ))}
      {hiddenCount + unlisted > 0 && (
        <li class="buttons start">
          {hiddenCount > 0 && (
            <button type="button" class="link" onClick={() => setShownCount(shownCount + MORE_ROWS)}>
              Show more ({countText(hiddenCount)})
            </button>
          )}
          {unlisted > 0 && (
            <p class="muted">
              The list leaves out {counted(unlisted, 'key')}.{' '}
              <a href={searchAddress(cluster, `${prefix}…`, database)}>Find by pattern</a>
            </p>
          )}
        </li>
      )}
    </ul>
  );
}

function Branch({ count, isExact, ...place }: Place & { count: number; isExact: boolean }) {
  const { prefix } = place;
  const open = param('open').split(SEPARATOR).filter(Boolean);
  const isOpen = open.includes(prefix);
  const toggle = (): void =>
    setParam('open', (isOpen ? open.filter((each) => !each.startsWith(prefix)) : [...open, prefix]).join(SEPARATOR));
  return (
    <li>
      <div class="branch">
        <button type="button" aria-expanded={isOpen} onClick={toggle}>
          <code>{prefix}</code> {/* An open prefix shows the count of its own scan, which usually has got further. */}
          {!isOpen && <span class="muted">{`${isExact ? '' : 'at least '}${counted(count, 'key')}`}</span>}
        </button>
      </div>
      {isOpen && <Level {...place} />}
    </li>
  );
}

function progressText({ cursor, databaseKeys, found }: KeyLevel, prefix: string): string {
  if (cursor === null) return `${counted(found, 'key')} in all.`;
  if (prefix !== '') return `${counted(found, 'key')} found so far.`;
  return `${countText(found)} of ${counted(databaseKeys, 'key')} scanned, so prefixes may be missing.`;
}

/** Adds the next part of a scan. The largest prefixes come first. */
function merged(before: KeyLevel | null, next: KeyLevel): KeyLevel {
  const counts = new Map(before?.prefixes.map(({ count, prefix }) => [prefix, count]));
  for (const { count, prefix } of next.prefixes) counts.set(prefix, (counts.get(prefix) ?? 0) + count);
  return {
    ...next,
    prefixes: Array.from(counts, ([prefix, count]) => ({ prefix, count }))
      .sort((a, b) => b.count - a.count || byName(a.prefix, b.prefix))
      .slice(0, KEPT_MAX),
    keys: distinct([...(before?.keys ?? []), ...next.keys])
      .slice(0, KEPT_MAX)
      .sort(byName),
    found: (before?.found ?? 0) + next.found,
    lacksPrefixes: before?.lacksPrefixes === true || next.lacksPrefixes || counts.size > KEPT_MAX,
  };
}
