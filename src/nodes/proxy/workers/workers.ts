/**
 * Workers: what the processes of one proxy ask each other, so that clients see one proxy. Each worker is a whole
 * ProxyNode, with its own connections and lease. Questions and answers are JSON; a WorkerChannel carries them.
 */
import { ascii, stringOfBytes } from '../../../base';
import { commands, resolve } from '../../../commands';
import type { Fields } from '../../../parts/metrics';
import { memoryPair } from '../../../net';
import { encodeCommand } from '../../../resp';
import type { LoadRow, SlowEntry } from '../../../parts/sessions';
import { Session } from '../clients/session';
import { HOT_WITHIN_MS } from '../reads/local-cache';
import { changeListeners } from '../commands/config';
import { OWN_HANDLERS } from '../commands/handlers';
import { LocalCall } from '../commands/local-call';
import { forgetScripts } from '../commands/scripts';
import type { Opinion } from '../discovery/card';
import { ownUsage } from '../gateway/tenants/reports';
import type { TenantUsage } from '../gateway/tenants/tenant-state';
import type { ProxyNode } from '../proxy-node';
import { summedFieldsOf } from '../reports/info';
import type { SlowRequest } from '../reports/slow-log';

/** The id of a client shows its worker. */
const IDS_PER_WORKER = 10 ** 12;

export interface WorkerQuestion {
  readonly name: string;
  readonly value: unknown;
  /** Workers that start later get it too. */
  readonly isLasting: boolean;
}

export interface WorkerChannel {
  /** The number of this worker, from 1 on. No other running worker of the proxy has it. */
  readonly number: number;
  /** Identifies this run of the proxy. It is the same in all its workers. */
  readonly proxyId?: string;
  /** Called by `start` before the node listens. */
  join(node: ProxyNode): Promise<void>;
  /** `done` gets the results of `Workers.answer` in the other workers. */
  askOthers(question: WorkerQuestion, done?: (answers: unknown[]) => void): void;
}

const ANSWERS = {
  command: runCommand,
  forgetScripts: (node: ProxyNode): void => forgetScripts(node),
  keyLoad: ({ load, localCache }: ProxyNode): { keys: LoadRow[]; cached: string[] } => ({
    keys: load.keys(HOT_WITHIN_MS),
    cached: localCache.entries.flatMap(({ database, name, value }) => (value === null ? [] : [`${database} ${name}`])),
  }),
  info: (node: ProxyNode): Fields => summedFieldsOf(node),
  invalidate: (node: ProxyNode, { id, keys }: { id: number; keys: readonly string[] | null }): boolean =>
    node.sessions.has(id) && node.tracing.tracking.deliver(id, keys),
  learnScript: (node: ProxyNode, body: string): void => void node.scripts.add(ascii(body)),
  listeners: (node: ProxyNode, pairs: readonly string[]): Promise<unknown> => changeListeners(node, pairs),
  monitorLine: (node: ProxyNode, line: string): void => node.tracing.monitors.send(line),
  monitors: (node: ProxyNode, { isOn, worker }: { isOn: boolean; worker: number }): void =>
    node.tracing.monitors.setElsewhere(worker, isOn),
  sentinel: (node: ProxyNode, opinion: Opinion): void => node.sentinel.hearWorker(opinion),
  slotRequests: (node: ProxyNode): number[] => [...node.statistics.slotRequests],
  slowLog: (node: ProxyNode, count: number): (SlowEntry & SlowRequest)[] => node.tracing.slowLog.last(count),
  tenants: (node: ProxyNode): TenantUsage[] => ownUsage(node),
};

type Name = keyof typeof ANSWERS;
type Value<N extends Name> = Parameters<(typeof ANSWERS)[N]>[1];
type Answer<N extends Name> = ReturnType<(typeof ANSWERS)[N]>;

export class Workers {
  /** Null if the proxy is a single process. Must be set before the node starts. */
  channel: WorkerChannel | null = null;

  constructor(private readonly node: ProxyNode) {}

  get number(): number {
    return this.channel?.number ?? 0;
  }

  get firstClientId(): number {
    return this.number * IDS_PER_WORKER;
  }

  /** Whether a client with this id would belong to another worker. */
  isElsewhere(id: number): boolean {
    return this.channel !== null && id > IDS_PER_WORKER && Math.floor(id / IDS_PER_WORKER) !== this.number;
  }

  /** Asks the other workers. */
  ask<N extends Name>(name: N, value: Value<N>, done?: (answers: Answer<N>[]) => void, isLasting = false): void {
    if (this.channel === null) done?.([]);
    else this.channel.askOthers({ name, value, isLasting }, done as (answers: unknown[]) => void);
  }

  /** Asks this worker too. */
  askAll<N extends Name>(name: N, value: Value<N>, done: (answers: Answer<N>[]) => void): void {
    this.ask(name, value, (others) => done([this.answer({ name, value }) as Answer<N>, ...others]));
  }

  /** Returns the answer or a promise of it; undefined for a question of a newer version. */
  answer({ name, value }: Omit<WorkerQuestion, 'isLasting'>): unknown {
    this.node.beginTurn();
    return ANSWERS[name as Name]?.(this.node, value as never);
  }
}

/** The worker of the client has checked the command. Strings have one character per byte. */
function runCommand(node: ProxyNode, words: readonly string[]): string {
  const session = new Session(0, node, memoryPair(node.world.timers)[0].connection);
  const message = encodeCommand(words.map(ascii));
  const { parser } = session;
  const call = new LocalCall(node);
  session.setAuthenticated(true);
  parser.feed(message, 0, message.length);
  parser.next();
  call.begin(session, resolve(commands, parser)!, parser);
  return stringOfBytes(call.capture(OWN_HANDLERS[call.spec.name]));
}
