/**
 * StockTarget: a stock Redis or Valkey as the receiver of slots. To it, the feed is an ordinary client.
 *
 * It cannot hide the keys that arrive, so it may flush or evict them. Its statistics show that, and each confirmation
 * compares them with those at the beginning.
 */
import { isFailpointOn, type Clock } from '../../../base';
import { modulesOfVersion, REDIS_7_4, type Release } from '../../../parts/replication';
import type { Reply } from '../../../resp';
import type { ClusterView, SlotId } from '../../../slots';
import { syncLimitMs } from './importer';
import { claim, fieldOf, scanAll, textOf, type ViewSource } from './stock-server';
import type { Target, TargetConnection } from './target-connection';

export const CLOCK_DIFFERENCE_MS_MAX = 500;
const VERSION_MIN = 7;
const INFO = ['INFO', 'server', 'replication', 'stats', 'commandstats'];
const FLUSHES = ['flushall', 'flushdb', 'swapdb'];
/** A plan has many moves, and the search for keys reads the whole server. So its result is used for a while. */
const SURVEY_MS_MAX = 10 * 60_000;

/** Which slots had keys at a server. */
export interface Survey {
  readonly runId: string;
  readonly atMs: number;
  readonly occupied: Set<number>;
}

export interface StockTargetHost extends ViewSource {
  readonly clock: Clock;
  readonly view: ClusterView;
  /** The key is the id of a group. */
  readonly surveys: Map<number, Survey>;
}

export class StockTarget implements Target {
  private before: Reply = null;
  private latest: Reply = null;
  private lateSyncs = 0;

  constructor(
    private readonly connection: TargetConnection,
    private readonly host: StockTargetHost,
    private readonly slots: readonly SlotId[],
    private readonly runId: string,
  ) {}

  prepare(ready: (release: Release) => void): void {
    const { connection } = this;
    claim(connection, this.host, this.runId, () =>
      connection.request(['INFO', 'server'], (server) => {
        const version = fieldOf(server, 'redis_version');
        if (!(Number.parseInt(version) >= VERSION_MIN))
          return connection.fail(`it has version ${version}, and a target needs ${VERSION_MIN}.0 or later`, true);
        this.checkClock();
        connection.request(INFO, (info) => {
          this.before = this.latest = info;
          this.checkEmpty(() => ready({ ...REDIS_7_4, modules: modulesOfVersion(version) }));
        });
      }),
    );
  }

  mark(_isUrgent: boolean, done: () => void): void {
    this.connection.request(['PING'], done);
  }

  confirm(_hold: number, done: (isReplicated: boolean) => void): void {
    const { connection } = this;
    const members = this.host.view.group(connection.group.id)!.members.length - 1;
    // WAIT also counts a relay, which can never become master.
    const needed = members === 0 ? 0 : 1 + Math.max(0, Number(fieldOf(this.latest, 'connected_slaves')) - members);
    let count: Reply = 0;
    connection.request(['WAIT', needed, syncLimitMs(this.lateSyncs)], (reply) => (count = reply));
    connection.request(INFO, (info) => {
      const differs = (name: string): boolean =>
        fieldOf(info, name).split(',')[0] !== fieldOf(this.before, name).split(',')[0];
      this.latest = info;
      if (Number(count) < needed) this.lateSyncs++;
      if (differs('evicted_keys'))
        connection.fail('it evicts keys, and may evict those that arrive; raise its maxmemory', true);
      else if (FLUSHES.some((name) => differs(`cmdstat_${name}`)) && !isFailpointOn('flush-reaches-arriving'))
        connection.fail('a database was flushed');
      else done(Number(count) >= needed);
    });
  }

  private checkClock(): void {
    const { clock } = this.host;
    const sentMs = clock.wallMs();
    this.connection.request(['TIME'], (reply) => {
      const [seconds, microseconds] = (Array.isArray(reply) ? reply : []).map((part) => Number(textOf(part)));
      const itsMs = seconds * 1000 + microseconds / 1000;
      const differenceMs = Math.round(Math.max(sentMs - itsMs, itsMs - clock.wallMs()));
      if (!(differenceMs <= CLOCK_DIFFERENCE_MS_MAX))
        this.connection.fail(
          `its clock differs by ${differenceMs} ms, and ${CLOCK_DIFFERENCE_MS_MAX} are allowed`,
          true,
        );
    });
  }

  private checkEmpty(ready: () => void): void {
    const { connection, slots } = this;
    const { clock, surveys, view } = this.host;
    const [runId, atMs] = [fieldOf(this.before, 'run_id'), clock.monotonicMs()];
    const judge = (survey: Survey): void => {
      const slot = slots.find((each) => survey.occupied.has(each));
      if (slot !== undefined) return connection.fail(`it has keys in slot ${slot} already; --clear removes them`, true);
      surveys.set(connection.group.id, survey);
      for (const each of slots) survey.occupied.add(each);
      ready();
    };
    const known = surveys.get(connection.group.id);
    if (known?.runId === runId && atMs - known.atMs < SURVEY_MS_MAX && !slots.some((slot) => known.occupied.has(slot)))
      return judge(known);
    const occupied = new Set<number>();
    scanAll(
      connection,
      view,
      (keys) => keys.forEach(({ slot }) => occupied.add(slot)),
      () => judge({ runId, atMs, occupied }),
    );
  }
}
