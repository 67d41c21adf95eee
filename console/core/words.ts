/**
 * Small pieces of sentences and sums.
 */
import type { ClusterSpec, TaskDescription } from '../../src/platform/admin';
import { bytesText, countText } from '../../src/parts/documents';

export function counted(count: number, one: string, many = `${one}s`): string {
  return `${countText(count)} ${count === 1 ? one : many}`;
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** A message of the API as a sentence. A name at its start keeps its case. */
export function sentence(text: string): string {
  const start =
    /^(the|there|this|that|no|an?|it|its|wrong|only|task|drill|group|another|too|every|all|clients|slots|add|use|lower|wait)\b(?!-)/.test(
      text,
    );
  return (start ? capitalized(text) : text).replaceAll(' %', '\u00a0%') + (/[.?]$/.test(text) ? '' : '.');
}

export function sum<Item>(items: readonly Item[], valueOf: (item: Item) => number | null | undefined): number {
  return items.reduce((total, item) => total + (valueOf(item) ?? 0), 0);
}

export function distinct<Item>(items: readonly Item[]): Item[] {
  return [...new Set(items)];
}

/** Sorts `a2` before `a10`. */
export const byName = new Intl.Collator('en', { numeric: true }).compare;

export function sizeText({ groups, maxmemory, replicas }: ClusterSpec): string {
  return `${counted(groups, 'group')}${maxmemory > 0 ? ` of ${bytesText(maxmemory)}` : ''}, ${counted(replicas, 'replica')} each`;
}

export function taskTitle({ changes, cluster, kind }: Pick<TaskDescription, 'changes' | 'cluster' | 'kind'>): string {
  const verb =
    {
      backup: 'Back up',
      move: 'Move nodes of',
      'rotate-password': 'Rotate password of',
      'rotate-secret': 'Rotate secret of',
      import: 'Begin import of',
      'end-import': 'End import of',
    }[kind as string] ?? capitalized(kind);
  const what = kind === 'change' && changes.length > 0 ? `: ${changes.join(', ').replaceAll('->', '→')}` : '';
  return `${verb} ${cluster}${what}`;
}

/** `orders-server-2` is `server-2` on the screens of its cluster. An address loses its domain. */
export function shortNode(id: string): string {
  return /[a-z]+-\d+$/.exec(id)?.[0] ?? id.replace(/^([a-z][^.]*)\.[^:]*/i, '$1');
}
