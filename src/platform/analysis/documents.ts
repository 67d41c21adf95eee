/**
 * An analysis and a comparison as documents. They show the largest prefixes; the JSON has more.
 */
import type { Cell, Column, Document, Section } from '../../parts/documents';
import type { Analysis, Bucket, Comparison, LargeKey, PrefixNode } from './results';

const PREFIXES_SHOWN = 100;
const SLOTS_SHOWN = 10;
const SERVERS = { slotcache: 'cache-server', redis: 'Redis 7.0' };

const KEYS: Column = { title: 'Keys', unit: 'count' };
const MEMORY: Column = { title: 'Memory', unit: 'bytes', hasBar: true };
const SHARE: Column = { title: 'Share', unit: 'share' };
const ELEMENTS: Column = { title: 'Elements', unit: 'count' };
const text = (title: string): Column => ({ title, unit: 'text' });

/** @param subject a cluster, or the names of files */
export function analysisDocument(analysis: Analysis, subject: string): Document {
  const { options, slots, totals } = analysis;
  const share = (bytes: number): Cell => (totals.bytes === 0 ? null : bytes / totals.bytes);
  const histogram = (title: string, column: string, buckets: readonly Bucket[] | null): Section[] => {
    const rows = buckets?.filter(({ keys }) => keys > 0).map((b) => [b.label, b.keys, b.bytes, share(b.bytes)]);
    return rows === undefined ? [] : [{ title, columns: [text(column), KEYS, MEMORY, SHARE], rows }];
  };
  const usedSlots = [...slots.keys.keys()].filter((slot) => slots.keys[slot] > 0);
  return {
    title: `Analysis of ${subject}`,
    facts: [
      { title: 'Saved', value: analysis.savedAtMs, unit: 'time' },
      ...(options.prefix === ''
        ? []
        : [{ title: 'Only keys that begin with', value: options.prefix, unit: 'code' } as const]),
      { title: 'Keys', value: totals.keys, unit: 'count' },
      ...skippedFacts(analysis),
      { title: 'Keys without TTL', value: totals.keysWithoutTtl, unit: 'count' },
      { title: 'Keys already expired', value: totals.expiredKeys, unit: 'count' },
      { title: 'Memory of the keys, estimated', value: totals.bytes, unit: 'bytes' },
      { title: 'Estimated for', value: analysis.models.map((name) => SERVERS[name]).join(', '), unit: 'text' },
      { title: 'Memory that the files report', value: totals.usedMemoryBytes, unit: 'bytes' },
      { title: 'Size as RDB', value: totals.fileBytes, unit: 'bytes' },
    ],
    sections: [
      {
        title: 'Prefixes',
        note: `The ${PREFIXES_SHOWN} largest. Each includes the longer ones below it. * is an id; (other) has what was too small or too varied to list.`,
        columns: [
          { title: 'Prefix', unit: 'code' },
          KEYS,
          MEMORY,
          SHARE,
          { title: 'Average', unit: 'bytes' },
          { title: 'Without TTL', unit: 'share' },
          text('Types'),
        ],
        rows: largestPrefixes(analysis.prefixes).map(({ bytes, keys, keysWithoutTtl, prefix, types }) => [
          prefix,
          keys,
          bytes,
          share(bytes),
          Math.round(bytes / keys),
          keysWithoutTtl / keys,
          Object.keys(types).join(', '),
        ]),
      },
      {
        title: 'Types',
        columns: [text('Type'), text('Encoding'), KEYS, MEMORY, SHARE, ELEMENTS],
        rows: analysis.types.map((t) => [t.type, t.encoding, t.keys, t.bytes, share(t.bytes), t.elements]),
      },
      ...histogram('Times to live', 'TTL', analysis.ttls),
      ...histogram('Sizes of keys', 'Size', analysis.sizes),
      ...histogram('Idle times', 'Not used for', analysis.idleTimes),
      ...histogram('Frequencies of use', 'LFU counter', analysis.frequencies),
      largeKeys('Largest keys', analysis.topByBytes),
      largeKeys('Keys with the most elements', analysis.topByElements),
      {
        title: 'Largest slots',
        note: 'If all were equal, each would have 0.1 %.',
        columns: [text('Slot'), KEYS, MEMORY, SHARE],
        rows: usedSlots
          .sort((a, b) => slots.bytes[b] - slots.bytes[a])
          .slice(0, SLOTS_SHOWN)
          .map((slot) => [slot, slots.keys[slot], slots.bytes[slot], share(slots.bytes[slot])]),
      },
    ],
  };
}

function skippedFacts({ skippedKeys = {} }: Analysis): Document['facts'] {
  return Object.entries(skippedKeys).map(([type, value]) => ({
    title: `Skipped keys of type ${type}`,
    value,
    unit: 'count',
  }));
}

export function comparisonDocument({ growth, newer, older, prefixes }: Comparison, subject: string): Document {
  const bytes = (title: string): Column => ({ title, unit: 'bytes' });
  return {
    title: `Growth of ${subject}`,
    facts: [
      { title: 'From', value: older.savedAtMs, unit: 'time' },
      { title: 'To', value: newer.savedAtMs, unit: 'time' },
      { title: 'Keys now', value: newer.totals.keys, unit: 'count' },
      { title: 'Growth of keys', value: growth.keys, unit: 'count' },
      { title: 'Memory now', value: newer.totals.bytes, unit: 'bytes' },
      { title: 'Growth of memory', value: growth.bytes, unit: 'bytes' },
    ],
    sections: [
      {
        title: 'Prefixes',
        note: `The ${PREFIXES_SHOWN} largest changes. An unlisted prefix may be under (other) on one side, so its growth is the least possible.`,
        columns: [
          { title: 'Prefix', unit: 'code' },
          text('Change'),
          bytes('Before'),
          bytes('Now'),
          bytes('Growth'),
          { title: 'Growth of keys', unit: 'count' },
        ],
        rows: prefixes
          .slice(0, PREFIXES_SHOWN)
          .map((p) => [
            p.prefix,
            p.change,
            p.older?.bytes ?? null,
            p.newer?.bytes ?? null,
            p.growth.bytes,
            p.growth.keys,
          ]),
        empty: 'No listed prefix has changed.',
      },
    ],
  };
}

/** In the order of the tree. A parent is left out if it has only one child, which says the same more exactly. */
function largestPrefixes(root: PrefixNode): PrefixNode[] {
  const below = (node: PrefixNode): PrefixNode[] =>
    node.children.flatMap((child) => (child.children.length === 1 ? below(child) : [child, ...below(child)]));
  const all = below(root);
  const shown = new Set([...all].sort((a, b) => b.bytes - a.bytes).slice(0, PREFIXES_SHOWN));
  return all.filter((node) => shown.has(node));
}

function largeKeys(title: string, keys: readonly LargeKey[]): Section {
  return {
    title,
    columns: [
      { title: 'Key', unit: 'code' },
      text('Type'),
      MEMORY,
      ELEMENTS,
      { title: 'TTL', unit: 'ms' },
      text('Slot'),
      text('Database'),
    ],
    rows: keys.map((k) => [k.key, k.type, k.bytes, k.elements, k.ttlMs, k.slot, k.database]),
  };
}
