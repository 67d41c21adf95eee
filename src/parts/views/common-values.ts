/**
 * How common settings and libraries (slots/common.ts) are read from a server and given to it. Config servers do that, and
 * so do proxies with fixed groups. All texts have one character per byte.
 */
import { createHash } from 'node:crypto';
import { infoField } from '../metrics';
import type { ClusterView, CommonEntry, CommonKind } from '../../slots';

export interface CommonName {
  readonly kind: CommonKind;
  readonly name: string;
}

export interface CommonValue extends CommonName {
  /** The value of a setting, or the code of a library. It is '' for a deleted library. */
  readonly content: string;
}

/** A library must fit into one request to a config server, and each view carries the settings. */
export const COMMON_BYTES_MAX = { setting: 1024, library: 512 * 1024 } satisfies Record<CommonKind, number>;

export function isLibraryName(name: string): boolean {
  return /^\w{1,200}$/.test(name);
}

export function commonKeyOf({ kind, name }: CommonName): string {
  return `${kind} ${name}`;
}

export function commonEntryOf(view: ClusterView, { kind, name }: CommonName): CommonEntry | null {
  return view.common.find((entry) => entry.kind === kind && entry.name === name) ?? null;
}

/** What stands for this content in the entry of a view. */
export function entryValueOf({ content, kind }: CommonValue): string {
  return kind === 'setting' || content === '' ? content : createHash('sha1').update(content, 'latin1').digest('hex');
}

export function commandToGive({ content, kind, name }: CommonValue): string[] {
  if (kind === 'setting') return ['CONFIG', 'SET', name, content];
  return content === '' ? ['FUNCTION', 'DELETE', name] : ['FUNCTION', 'LOAD', 'REPLACE', content];
}

/** Whether a daemon has refused a setting only because it runs. */
export function needsRestart(reason: string): boolean {
  return /can't set immutable config$|needs a restart$/.test(reason);
}

/** What a data node says in INFO about the settings of the view, which it applies itself. */
export interface AppliedSettings {
  /** For the name of each entry, the version that it has tried; 0 for none. */
  readonly versions: URLSearchParams;
  readonly refusals: URLSearchParams;
}

/** Returns null for a stock server, which must be sent its settings. */
export function appliedSettingsIn(info: string): AppliedSettings | null {
  const versions = infoField(info, 'slotcache_settings_applied');
  const refusals = infoField(info, 'slotcache_settings_refused') ?? '';
  return versions === null
    ? null
    : { versions: new URLSearchParams(versions), refusals: new URLSearchParams(refusals) };
}

/** What one process has: some of its settings, and all its libraries. */
export class Inventory {
  /** It is '' if the server has not said it. */
  readonly runId: string;
  /** The code of each library by its name; null if the server has not listed them. */
  readonly libraries: ReadonlyMap<string, string> | null;
  /** The versions of the entries over which a client has written its own. Only a cache-server tells. */
  readonly overwritten: readonly number[];
  /** Why it could not store its settings for its next start; else ''. */
  readonly unstored: string;
  readonly applied: AppliedSettings | null;
  private readonly settings: ReadonlyMap<string, string>;

  static questions(names: readonly CommonName[]): string[][] {
    const settings = names.filter(({ kind }) => kind === 'setting').map(({ name }) => ['CONFIG', 'GET', name]);
    return [['INFO', 'server'], ['FUNCTION', 'LIST', 'WITHCODE'], ...settings];
  }

  /** Takes the replies to the questions in RESP2, with strings as texts or Buffers. Any of them may be an error. */
  constructor([info, list, ...settings]: readonly unknown[]) {
    this.runId = infoField(textOf(info), 'run_id') ?? '';
    this.overwritten = infoField(textOf(info), 'slotcache_overwritten')?.split(' ').map(Number) ?? [];
    this.unstored = infoField(textOf(info), 'slotcache_settings_error') ?? '';
    this.applied = appliedSettingsIn(textOf(info));
    this.libraries = Array.isArray(list) ? new Map(list.map(nameAndCodeOf)) : null;
    this.settings = new Map(settings.flatMap(pairsOf));
  }

  /** Returns null if the server has not said it. */
  contentOf({ kind, name }: CommonName): string | null {
    if (kind === 'setting') return this.settings.get(name) ?? null;
    return this.libraries === null ? null : (this.libraries.get(name) ?? '');
  }

  get libraryValues(): CommonValue[] {
    return Array.from(this.libraries ?? [], ([name, content]) => ({ kind: 'library', name, content }));
  }
}

function nameAndCodeOf(library: unknown): [string, string] {
  const fields = new Map(pairsOf(library));
  return [fields.get('library_name') ?? '', fields.get('library_code') ?? ''];
}

/** The names and values of a map in RESP2; none for another reply. */
export function pairsOf(reply: unknown): [string, string][] {
  if (!Array.isArray(reply)) return [];
  return Array.from({ length: reply.length >> 1 }, (_, i) => [textOf(reply[2 * i]), textOf(reply[2 * i + 1])]);
}

function textOf(reply: unknown): string {
  if (Buffer.isBuffer(reply)) return reply.toString('latin1');
  return typeof reply === 'string' ? reply : '';
}
