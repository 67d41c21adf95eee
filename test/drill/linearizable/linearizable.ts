/**
 * The drill `linearizable`: what real clients see of three or five machines of `slotcache node` with default settings.
 *
 * Each fault gets new clients and new keys. All keys are read after the last fault, and judged like those of the
 * simulation. The drill also prints the longest time without an acknowledged write, for the clients that never give up;
 * at a frozen process they wait for its return. The victim's machine is the first Sentinel that the clients ask,
 * because that is the worst case.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { Random, sum } from '../../../src/base';
import { addressOf } from '../../../src/net';
import type { NodeListRow } from '../../../src/nodes/config';
import type { Reply } from '../../../src/resp';
import { SLOT_COUNT, slotOf } from '../../../src/slots';
import type { Violation } from '../../sim/models/violation';
import { Folder } from '../../harness/folder';
import { withMachines, type Machine } from '../../harness/machines';
import { milliseconds, skipped, type Report } from '../../harness/report';
import { insist, sleep, until } from '../../harness/until';
import { Zones, type Zone } from '../../harness/zones';
import { History } from '../../sim/real-nodes/linearizable/history';
import { DATA_PORT, open, RecordingClient, send, subscribe, type Access, type Way } from './clients';
import { Links } from './links';
import { FAULTS, SCENARIOS, type Fault, type FaultName, type Places, type Scenario } from './scenarios';
import { readsLeavingZone } from './zone-reads';

const IMPATIENT_MS = 1000;
const HASTY_MS = 300;
/** This is longer than any fault. */
const PATIENT_MS = 20_000;
const TAGS_PER_FAULT = 2;
const LEAD_MS = 500;

export interface Options {
  readonly seed: number;
  readonly checksTimes: boolean;
}

interface Round {
  readonly name: FaultName;
  readonly histories: readonly History[];
  /** For each way, the longest pause of a writer that does not give up. */
  readonly pausesMs: ReadonlyMap<Way, number>;
  readonly restartMs: number;
  readonly violations: Violation[];
}

export async function drillLinearizable(name: string, { checksTimes, seed }: Options): Promise<Report> {
  const reason = Zones.reasonAgainst();
  if (reason !== null) return skipped(reason);
  const scenario = SCENARIOS[name];
  const folder = new Folder();
  const zones = Zones.make(scenario.zones?.length ?? 3);
  const links = new Links(zones.all);
  try {
    if (scenario.delayMs !== undefined) await links.delay(scenario.delayMs);
    const play = async (machines: Machine[]): Promise<Report> => {
      const stage = new Stage(scenario, machines, zones.all, links, await accessTo(machines[0]), new Random(seed));
      const report = reportOf(await stage.play(), checksTimes);
      if (scenario.zones === undefined) return report;
      const { failures, figures } = await readsLeavingZone(machines[0], 'b');
      return { ...report, figures: `${report.figures}\n  ${figures}`, failures: [...report.failures, ...failures] };
    };
    const places = zones.all.map(({ enter, host }, i) => ({
      enter,
      host,
      flags: scenario.zones ? ['--zone', scenario.zones[i]] : [],
    }));
    const report = await withMachines(folder.path, play, scenario.flags, places);
    if (report.failures.length === 0) return report;
    folder.keep();
    return { ...report, figures: `${report.figures}\n  the logs are in ${folder.path}` };
  } finally {
    links.close();
    zones.dispose();
    folder.dispose();
  }
}

class Stage {
  private readonly ways: readonly Way[];
  private ids = 0;

  constructor(
    private readonly scenario: Scenario,
    private readonly machines: readonly Machine[],
    private readonly zones: readonly Zone[],
    private readonly links: Links,
    private readonly access: Access,
    private readonly random: Random,
  ) {
    this.ways = ['usual name', scenario.flags?.includes('--cluster-clients') ? 'cluster client' : 'direct name'];
  }

  async play(): Promise<Round[]> {
    const rounds: Round[] = [];
    for (const name of this.scenario.faults) rounds.push(await this.round(name, rounds.length));
    for (const { histories, name, violations } of rounds) {
      const { losesNoJob }: Fault = FAULTS[name];
      for (const history of histories) {
        const replies = await this.ask(...history.finalReads);
        violations.push(
          ...history.judge(replies, performance.now(), () => false, losesNoJob && ((missing) => missing)),
        );
      }
    }
    return rounds;
  }

  private async round(name: FaultName, number: number): Promise<Round> {
    const { access, machines, random, ways } = this;
    const fault: Fault = FAULTS[name];
    const places = await this.arrange(fault);
    const victim = fault.victim(places);
    const rank = (address: string): number => Number(addressOf(address).host !== victim.host);
    access.sentinels = [...access.sentinels].sort((a, b) => rank(a) - rank(b));
    const histories = this.tagsOf(number).map((tag) => new History(tag, () => ++this.ids));
    const clients = histories.flatMap((history, i) => [
      ...ways.flatMap((way) => [
        new RecordingClient(access, history, random, way, 'writer', PATIENT_MS),
        new RecordingClient(access, history, random, way, 'writer', IMPATIENT_MS),
        new RecordingClient(access, history, random, way, 'reader', IMPATIENT_MS),
      ]),
      new RecordingClient(access, history, random, 'next proxy', 'writer', HASTY_MS),
      new RecordingClient(access, history, random, ways[i % ways.length], 'consumer', IMPATIENT_MS),
    ]);
    const stops = histories.map((history) => subscribe(access, history));
    const writers = clients.filter(({ role }) => role === 'writer');
    const allWrite = (sinceMs: number): Promise<unknown> =>
      until(`all clients write (${name})`, () => writers.every(({ writtenMs }) => writtenMs.at(-1)! > sinceMs));
    try {
      await allWrite(0);
      await sleep(LEAD_MS);
      const startMs = performance.now();
      const mend = await fault.begin(victim, places);
      await sleep(fault.forMs);
      const endMs = performance.now();
      if (typeof mend === 'function') mend();
      await machines[0].untilHealthy();
      await allWrite(performance.now());
      const pauseOf = (way: Way): number => {
        const patient = writers.filter((each) => each.way === way && each.patienceMs === PATIENT_MS);
        return Math.max(...patient.map(({ writtenMs }) => longestGapMs(writtenMs, startMs, endMs)));
      };
      const pausesMs = new Map(ways.map((way) => [way, pauseOf(way)]));
      return { name, histories, pausesMs, restartMs: places.restartMs, violations: [] };
    } finally {
      for (const stop of stops) stop();
      await Promise.all(clients.map((client) => client.stop()));
    }
  }

  /** With several groups, each has one of the tags. */
  private tagsOf(number: number): string[] {
    const tags = Array.from({ length: 100 }, (_, i) => `${number}.${i}`);
    if (this.scenario.zones === undefined) return tags.slice(0, TAGS_PER_FAULT);
    return [0, 1, 2].map((third) =>
      tags.find((tag) => Math.abs(slotOf(tag) - (third + 0.5) * (SLOT_COUNT / 3)) < SLOT_COUNT / 8)!,
    );
  }

  private async arrange({ masterAt }: Fault): Promise<Places> {
    const places = await this.places();
    const wanted = masterAt?.(places) ?? places.master;
    if (wanted === places.master) return places;
    await wanted.cachectl('groups', 'switch', '1', '--to', `${wanted.host}:${DATA_PORT}`);
    await wanted.untilHealthy();
    return this.places();
  }

  private async places(): Promise<Places> {
    const { links, machines, zones } = this;
    const rows = JSON.parse(await machines[0].cachectl('nodes', '--json')) as NodeListRow[];
    const withRole = (role: string): Machine[] =>
      machines.filter(({ host }) => rows.some((row) => row.role === role && addressOf(row.id).host === host));
    const zoneOf = (machine: Machine): Zone => zones[machines.indexOf(machine)];
    const [named] = await this.ask(['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster']);
    return {
      all: machines,
      restartMs: 0,
      master: withRole('master')[0],
      replicas: withRole('replica'),
      proxy: machines.find(({ host }) => host === (named as string[])[0])!,
      isolate: (machine, from) => links.isolate(zoneOf(machine), from?.map(zoneOf)),
    };
  }

  private ask(...commands: History['finalReads']): Promise<Reply[]> {
    const attempt = async (): Promise<Reply[]> => {
      const connection = open(this.access, 'usual name');
      try {
        await connection.connect();
        return await Promise.all(commands.map((words) => send(connection, [words])));
      } finally {
        connection.disconnect();
      }
    };
    return insist('a proxy answers', attempt);
  }
}

async function accessTo(machine: Machine): Promise<Access> {
  const printed = parseEnv(await machine.cachectl('url', '--sentinel')) as Record<string, string>;
  return {
    sentinels: printed['CACHE_SENTINELS'].split(','),
    password: printed['CACHE_PASSWORD'],
    ca: readFileSync(join(machine.dir, 'authorities.pem')),
  };
}

/** The longest time between two neighbours that overlaps the fault. */
function longestGapMs(timesMs: readonly number[], startMs: number, endMs: number): number {
  const gaps = timesMs.map((atMs, i) => (atMs > startMs && timesMs[i - 1] < endMs ? atMs - timesMs[i - 1] : 0));
  return Math.max(...gaps);
}

function reportOf(rounds: readonly Round[], checksTimes: boolean): Report {
  const countsOf = (some: readonly Round[]) => {
    const calls = some.flatMap(({ histories }) => histories.flatMap((history) => history.calls));
    const broken = (rule: string): number =>
      sum(some, ({ violations }) => sum(violations, (each) => Number(each.rule === rule)));
    return {
      writes: sum(calls, ({ isAcknowledged, isRead }) => Number(isAcknowledged && !isRead)),
      lost: broken('lost'),
      'not linearizable': broken('linearizable'),
      late: broken('late'),
      jobs: sum(calls, ({ kind, seen }) => Number(kind === 'pop' && seen !== null)),
      messages: sum(some, ({ histories }) => sum(histories, ({ heard }) => heard.size)),
    };
  };
  const textOf = (some: readonly Round[]): string =>
    Object.entries(countsOf(some))
      .map(([name, count]) => `${count} ${name}`)
      .join(', ');
  const lines = rounds.map((round) => {
    const pauses = [...round.pausesMs].map(([way, pauseMs]) => `${milliseconds(pauseMs)} (${way})`);
    const restart = round.restartMs === 0 ? '' : `; restart ${milliseconds(round.restartMs)}`;
    return `${round.name}: ${textOf([round])}; pause ${pauses.join(', ')}${restart}`;
  });
  const failures = rounds.flatMap(({ name, pausesMs, restartMs, violations }) => {
    const { pauseMsMax = Infinity }: Fault = FAULTS[name];
    const isSlow = checksTimes && Math.max(...pausesMs.values()) > pauseMsMax + restartMs;
    const texts = violations.map(({ message }) => message);
    return [...texts, ...(isSlow ? [`the pause is longer than ${pauseMsMax} ms`] : [])].map(
      (text) => `${name}: ${text}`,
    );
  });
  return { figures: [textOf(rounds), ...lines].join('\n  '), values: countsOf(rounds), failures };
}
