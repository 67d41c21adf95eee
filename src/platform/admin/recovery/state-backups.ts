/**
 * StateBackups: the admin's own state and audit log, as `admin/<id>.json.gz` at the destination of backups.
 *
 * One is made after each backup of a cluster. Of the clusters it has only the names, and no task that is open. So it has
 * none of their passwords, and a restore cannot do to them what is outdated.
 *
 * An id is the time and the installation, which is a random name of the state. An admin deletes only the backups of its
 * own installation, so an empty one cannot displace those that it should be restored from.
 */
import { DAY_MS, MINUTE_MS } from '../../../base';
import { destinationOf, notFound, Problem, type Destination } from '../../../operations';
import type { Sample } from '../../../parts/prometheus';
import { ACCOUNTS, TOKENS, type Account, type Token } from '../access/accounts';
import type { Audit } from '../access/audit';
import { newSecret } from '../access/secrets';
import { ANNOUNCEMENTS } from '../addresses/records';
import { ALERTS } from '../alerts/records';
import { ANALYSES } from '../analyses/records';
import type { Handlers } from '../api/routes';
import { BACKUPS } from '../backups/records';
import { REMOVALS } from '../backups/storage';
import { CLUSTERS } from '../clusters/records';
import { DRILLS } from '../drills/records';
import { DEFERRED } from '../hosts/deployer';
import { HOSTS, type HostRecord } from '../hosts/records';
import type { Platform } from '../platform';
import { REPORTS } from '../reports/records';
import { startRounds } from '../rounds';
import { Table, type Change, type Store } from '../store';
import { PLANS, TASKS } from '../tasks/engine';
import { isOpen } from '../tasks/machine';
import { AWAITED, beginEpoch, EPOCH, REVISIONS, withoutDrain } from './records';
import { packState, unpackState } from './state-file';

export interface StateBackup {
  readonly id: string;
  readonly createdAtMs: number;
  /** Whether this admin has made it, or was restored from the same installation. */
  readonly isOwn: boolean;
}

const INSTALLATION = new Table<{ readonly name: string; readonly isDue: boolean }>('installation');
/** These are about clusters or this run, or need files that a backup lacks. Backups are found by their manifests. */
const LEFT_OUT = [
  CLUSTERS,
  DEFERRED,
  ANNOUNCEMENTS,
  REVISIONS,
  EPOCH,
  INSTALLATION,
  ALERTS,
  ANALYSES,
  REPORTS,
  BACKUPS,
  REMOVALS,
];

const FOLDER = 'admin';
const FILE_NAME = /^((\d{1,15})-([\da-f]{8}))\.json\.gz$/;
const CHECK_EVERY_MS = 1000;
const NEWEST_KEPT = 5;
const DAYS_KEPT = 14;

export class StateBackups {
  private readonly destination: Destination;
  private isFailing = false;
  private notBeforeMs = 0;
  /** Counts the backups of clusters, so that one that ends while the state is being written is not missed. */
  private requests = 0;

  constructor(
    private readonly platform: Platform,
    private readonly audit: Audit,
  ) {
    const { store } = platform;
    this.destination = destinationOf(platform);
    if (store.get(INSTALLATION, '') === undefined)
      store.commit(INSTALLATION.put('', { name: newSecret().slice(0, 8), isDue: false }));
    store.extendCommits((changes) => {
      if (!changes.some(([table, , value]) => table === BACKUPS.name && value !== null)) return [];
      // A new admin finds the backups of the former one, and has nothing to save yet.
      if (store.all(CLUSTERS).length === 0) return [];
      this.requests++;
      return [INSTALLATION.put('', { name: this.installation, isDue: true })];
    });
  }

  start(): void {
    const { store, world } = this.platform;
    startRounds(this.platform, CHECK_EVERY_MS, 'back up the state', async () => {
      if (!store.get(INSTALLATION, '')!.isDue || world.clock.monotonicMs() < this.notBeforeMs) return;
      await this.create().finally(() => (this.notBeforeMs = world.clock.monotonicMs() + MINUTE_MS));
    });
  }

  *samples(): Iterable<Sample> {
    yield ['slotcache_admin_state_backup_failing', this.isFailing];
  }

  handlers() {
    return {
      'GET /state-backups': () => this.list(),
      'POST /state-backups': () => this.create(),
      'POST /state-backups/{id}/restore': ({ params }) => this.restore(params.id),
    } satisfies Partial<Handlers>;
  }

  /** Newest first. */
  async list(): Promise<StateBackup[]> {
    const names = await this.destination.list(FOLDER, this.platform.stopping);
    const backups = names.flatMap((name) => {
      const [, id, time, installation] = FILE_NAME.exec(name) ?? [];
      return id === undefined ? [] : { id, createdAtMs: Number(time), isOwn: installation === this.installation };
    });
    return backups.sort((a, b) => b.createdAtMs - a.createdAtMs);
  }

  async create(): Promise<StateBackup> {
    const { stopping, store, world } = this.platform;
    const { audit, destination, requests } = this;
    const createdAtMs = Math.floor(world.clock.wallMs());
    const id = `${createdAtMs}-${this.installation}`;
    try {
      const epoch = store.get(EPOCH, '')!;
      await destination.write(pathOf(id), packState({ epoch, rows: savedRowsOf(store) }, audit.entries()), stopping);
      for (const old of expiredOf(await this.list())) await destination.remove(pathOf(old.id), stopping);
    } catch (error) {
      this.isFailing = true;
      throw error;
    }
    this.isFailing = false;
    store.commit(INSTALLATION.put('', { name: this.installation, isDue: this.requests !== requests }));
    return { id, createdAtMs, isOwn: true };
  }

  /** Adds what this state lacks. Resolves with the names of the clusters that will be adopted. */
  async restore(id: string): Promise<{ clusters: string[] }> {
    const { store, world } = this.platform;
    if (!(await this.list()).some((each) => each.id === id)) notFound('backup of the state', id.slice(0, 100));
    const name = id.split('-')[1];
    // That would only bring back accounts, tokens and hosts that were removed on purpose.
    if (name === this.installation) {
      const hints = ['start cache-admin with an empty directory, and restore there'];
      throw new Problem('refused', 'this admin has that state already, or a later one', { hints });
    }
    const packed = this.destination.read(pathOf(id), this.platform.stopping);
    const file = await unpackState(id, packed, (entries) => this.audit.prepend(entries));
    beginEpoch(this.platform, file.epoch);
    store.commit(INSTALLATION.put('', { name, isDue: false }), ...missingRowsOf(store, file.rows));
    world.log('notice', `The state is restored from backup ${id}`);
    return { clusters: store.all(AWAITED).map((each) => each.name) };
  }

  private get installation(): string {
    return this.platform.store.get(INSTALLATION, '')!.name;
  }
}

function pathOf(id: string): string {
  return `${FOLDER}/${id}.json.gz`;
}

function savedRowsOf(store: Store): Change[] {
  const isSaved = ([table, key]: Change): boolean => {
    if (table === TASKS.name || table === PLANS.name) return !isOpen(store.get(TASKS, key)!);
    if (table === DRILLS.name) return store.get(DRILLS, key)!.verdict !== 'running';
    return table !== HOSTS.name && !LEFT_OUT.some(({ name }) => name === table);
  };
  const awaited = store.all(CLUSTERS).map(({ spec: { business, name } }) => AWAITED.put(name, { name, business }));
  return [...store.rows().filter(isSaved), ...store.all(HOSTS).map(withoutDrain), ...awaited];
}

function missingRowsOf(store: Store, rows: readonly Change[]): Change[] {
  const rightsOf = ({ businesses, role }: Account): string => String([role, ...businesses]);
  // An old token must not get the rights of a new account that has the same name.
  const replaced = rows.flatMap(([table, name, saved]) => {
    const present = table === ACCOUNTS.name ? store.get(ACCOUNTS, name) : undefined;
    return present !== undefined && rightsOf(present) !== rightsOf(saved as Account) ? [name] : [];
  });
  return rows.flatMap((row): Change[] => {
    const [table, key, value] = row;
    if (table === TOKENS.name && replaced.includes((value as Token).account)) return [];
    if (table === AWAITED.name && store.get(CLUSTERS, key) !== undefined) return [];
    const host = table === HOSTS.name ? store.get(HOSTS, key) : undefined;
    if (host?.keyHash === '') return [HOSTS.put(key, { ...host, keyHash: (value as HostRecord).keyHash })];
    return store.get(new Table(table), key) === undefined ? [row] : [];
  });
}

/** The newest backups stay, and the last of each day. @param backups newest first */
export function expiredOf(backups: readonly StateBackup[]): StateBackup[] {
  const own = backups.filter(({ isOwn }) => isOwn);
  const dayOf = ({ createdAtMs }: StateBackup): number => Math.floor(createdAtMs / DAY_MS);
  const daily = own.filter((each, i) => i === 0 || dayOf(each) !== dayOf(own[i - 1])).slice(0, DAYS_KEPT);
  return own.slice(NEWEST_KEPT).filter((each) => !daily.includes(each));
}
