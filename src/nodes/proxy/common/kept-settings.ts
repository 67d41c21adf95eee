/**
 * KeptSettings: applies the settings that the cluster keeps for its proxies, and reports refusals. They are stored with the
 * view (`view-file`). It also remembers what the proxy's own flags and file had said.
 */
import { decodeUtf8, type Settings, type SettingsTable } from '../../../base';
import type { KeptSetting } from '../../../slots';

export class KeptSettings<Table extends SettingsTable> {
  private readonly own: ReadonlyMap<string, string | null>;
  /** The version of each entry that was applied, and why it was refused. */
  private applied = new Map<string, { readonly version: number; readonly refusal: string | null }>();

  constructor(private readonly settings: Settings<Table>) {
    const given = Object.keys(settings.table).filter((name) => settings.sourceOf(name) !== 'default');
    this.own = new Map(given.map((name) => [name, settings.getText(name)]));
  }

  /** The refusal of the newest entry that has one, which is the one that an operator may be waiting for. */
  get lastRefusal(): { name: string; reason: string } | null {
    for (const [name, { refusal }] of [...this.applied].reverse())
      if (refusal !== null) return { name, reason: refusal };
    return null;
  }

  get version(): number {
    return Math.max(0, ...Array.from(this.applied.values(), ({ version }) => version));
  }

  /** Applies each version of an entry once, so a later CONFIG SET at this proxy stays until its restart. */
  apply(entries: readonly KeptSetting[]): void {
    const { applied: before, settings } = this;
    this.applied = new Map();
    for (const { name, value, version } of entries) {
      const known = before.get(name);
      const text = decodeUtf8(value);
      const give = (): string | null => (settings.getText(name) === text ? null : settings.change([name, text], false));
      this.applied.set(name, known?.version === version ? known : { version, refusal: give() });
    }
  }

  /** The settings of the cluster for which flags or file have another value than the one in use. */
  overridden(): string[] {
    const { own, settings } = this;
    return [...this.applied.keys()].filter((name) => own.has(name) && own.get(name) !== settings.getText(name));
  }
}
