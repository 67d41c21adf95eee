/**
 * The modes of databases with fixed groups: the setting `database-mode`, and the check that it hides no keys.
 *
 * Nothing moves keys between fixed groups. So a proxy does not start if a whole database has keys in another group. A
 * group that does not answer then is asked until it does. If it has such keys, the database is refused until they are gone.
 */
import { CacheError, Refusal, type Setting, type Traits } from '../../../base';
import { infoField } from '../../../parts/metrics';
import {
  DATABASE_MODES,
  DATABASES_WITH_MODE_MAX,
  type ClusterView,
  type DatabaseEntry,
  type DatabaseMode,
  type Group,
  type SlotId,
} from '../../../slots';
import type { ProxyNode } from '../proxy-node';
import { contentOf, isError } from '../servers/replies';

const ASK_EVERY_MS = 1000;
const START_WAIT_MS = 2000;
/** A number before a mode is the next database, and not a group. */
const LINE = /(\d+) ([a-z]+)(?: (\d+)\b(?! [a-z]))?(?: |$)/gy;
const USAGE = `argument must be a database below ${DATABASES_WITH_MODE_MAX} and spread, split or whole; a group may follow whole`;

/** The lines add up, and each value is one line, such as `1 whole 2`. */
export function databaseModeSetting(traits: Traits): Setting<readonly string[]> {
  return {
    initial: [],
    traits,
    takesWords: true,
    parse: (given, before, repeated) => {
      const text = given.join(' ').trim().toLowerCase().replaceAll(/ +/g, ' ');
      const lines = (text.match(LINE) ?? []).map((line) => line.trim());
      if (lines.join(' ') !== text || !lines.every(isValid)) return new Refusal(USAGE);
      return repeated ? [...before, ...lines] : lines;
    },
    format: (lines) => lines.join(' '),
    lines: (lines) => lines.map((words) => ({ words, forced: true })),
  };
}

function partsOf(line: string): { database: number; mode: DatabaseMode; group: number | null } {
  const [database, mode, group] = line.split(' ');
  return { database: Number(database), mode: mode as DatabaseMode, group: group === undefined ? null : Number(group) };
}

function isValid(line: string): boolean {
  const { database, group, mode } = partsOf(line);
  return database < DATABASES_WITH_MODE_MAX && DATABASE_MODES.includes(mode) && (group === null || mode === 'whole');
}

export class FixedModes {
  /** Why a database is refused, by its number, with the group that has keys of it. */
  readonly faults = new Map<number, { readonly group: Group; readonly reason: string }>();
  private isStopped = false;

  constructor(private readonly node: ProxyNode) {}

  /**
   * Lets the proxy route by the view with these modes.
   * @param view that of the `group` lines; null if there are none
   * @throws CacheError BAD_SETTING, BAD_VIEW (rejects)
   */
  async start(view: ClusterView | null, lines: readonly string[]): Promise<void> {
    const { node } = this;
    if (view === null || node.isFollower)
      refuse("it needs fixed groups; with config servers use 'slotcache databases set'");
    const databases = lines.map((line) => this.entryOf(view, line));
    node.acceptView(view.with({ version: view.version, databases }));
    await new Promise<void>((resolve) => {
      const cancel = node.world.timers.after(START_WAIT_MS, resolve, true);
      const answers = view.groups.map((group) => new Promise<void>((done) => this.check(group, done)));
      void Promise.all(answers).then(cancel).then(resolve);
    });
    const [fault] = this.faults.values();
    if (fault === undefined) return;
    await node.stop();
    refuse(fault.reason);
  }

  stop(): void {
    this.isStopped = true;
  }

  private entryOf(view: ClusterView, line: string): DatabaseEntry {
    const { database, group, mode } = partsOf(line);
    if (database >= this.node.settings.values['databases']) refuse(`there is no database ${database}`);
    if (mode !== 'whole') return { database, mode };
    if (group !== null && view.group(group) === null) refuse(`there is no group ${group}`);
    // Slot 0 stays with the first `group` line when lines are added.
    return { database, mode, home: group === null ? 0 : view.slotsOf(group)[0] };
  }

  private check(group: Group, done?: () => void): void {
    const { dispatch, router, sideLinks, world } = this.node;
    const foreign = router.view.databases.entries
      .filter(({ home }) => home !== undefined && router.groupOf(home as SlotId)!.id !== group.id)
      .map(({ database }) => database);
    if (foreign.length === 0 || this.isStopped) return done?.();
    sideLinks.controlOf(group.master!).request(['INFO'], (reply) => {
      const info = String(contentOf(reply));
      const isKnown = !isError(reply) && infoField(info, 'loading') !== '1';
      const hidden = foreign.filter((database) => infoField(info, `db${database}`) != null);
      for (const [database, fault] of this.faults) if (isKnown && fault.group === group) this.faults.delete(database);
      for (const database of hidden) this.faults.set(database, { group, reason: hiddenKeys(database, group) });
      dispatch.review();
      if (!isKnown || hidden.length > 0) world.timers.after(ASK_EVERY_MS, () => this.check(group));
      done?.();
    });
  }
}

function hiddenKeys(database: number, { id, master }: Group): string {
  return (
    `database ${database} is declared whole, but group ${id} has keys of it that would be hidden. If it has all of them, ` +
    `use database-mode "${database} whole ${id}"; else choose an empty database, or empty this one at ${master!.id}`
  );
}

function refuse(reason: string): never {
  throw new CacheError('BAD_SETTING', `database-mode: ${reason}`);
}
