/**
 * Common: a setting and a function library that clients set for all servers, each time with a new number.
 *
 * The rule `common`: when the cluster is well, no master has a number that an acknowledged request has replaced.
 * A proxy that is cut off from the config servers accepts a new name and tells them later. If it ends before that, the value
 * is only as durable as a key, so the rule does not apply to it.
 */
import type { DataNode } from '../../../../src/nodes/server';
import { commonEntryOf, type CommonName } from '../../../../src/parts/views';
import { anyOf, GROUPS, type Cluster } from '../cluster';
import { send, type Words } from '../script';
import type { Action } from './scene';

const SETTING = 'set-max-intset-entries';

interface Kind {
  readonly name: CommonName['kind'];
  readonly entry: string;
  readonly commandOf: (number: number) => Words;
  readonly numberAt: (node: DataNode) => number;
}

interface Request {
  readonly kind: Kind;
  readonly number: number;
  readonly sentMs: number;
  acknowledgedMs: number;
  /** Whether its proxy has ended, and may not have told the config servers. */
  mayBeUnsent: () => boolean;
}

const KINDS: readonly Kind[] = [
  {
    name: 'setting',
    entry: SETTING,
    commandOf: (number) => ['CONFIG', 'SET', SETTING, number],
    numberAt: ({ settings }) => settings.values[SETTING],
  },
  {
    name: 'library',
    entry: 'common',
    commandOf: (number) => [
      'FUNCTION',
      'LOAD',
      'REPLACE',
      `#!lua name=common\nredis.register_function('number', function() return ${number} end)`,
    ],
    numberAt: ({ persistence }) => Number(/\d+/.exec(String(Buffer.concat(persistence.functions)))),
  },
];

export const SET_FOR_ALL = {
  'set for all': { weight: 4, isHarmless: true, begin: ({ system }) => system.common.change() },
} satisfies Record<string, Action>;

export class Common {
  private readonly requests: Request[] = [];

  constructor(private readonly cluster: Cluster) {}

  /** Names a master that is behind; null if there is none. */
  get difference(): string | null {
    const { cluster, requests } = this;
    const binding = requests.filter(({ acknowledgedMs, mayBeUnsent }) => acknowledgedMs < Infinity && !mayBeUnsent());
    for (const { kind, number, sentMs } of binding) {
      for (const { name, node } of GROUPS.map((group) => cluster.masterOf(group))) {
        const found = kind.numberAt(node);
        if (!requests.some((each) => each.number === found && each.acknowledgedMs >= sentMs))
          return `${name} has the ${kind.name} ${found}, not ${number}`;
      }
    }
    return null;
  }

  change(): void {
    const { cluster, requests } = this;
    for (const kind of KINDS) {
      const request: Request = {
        kind,
        number: requests.length + 1,
        sentMs: cluster.time.nowMs,
        acknowledgedMs: Infinity,
        mayBeUnsent: () => false,
      };
      const proxy = anyOf(cluster.random, cluster.proxies);
      const { name, node, port } = proxy;
      const isKept = (): boolean => commonEntryOf(cluster.view, { kind: kind.name, name: kind.entry }) !== null;
      requests.push(request);
      send(cluster.outside, port, [kind.commandOf(request.number)], ([reply]) => {
        cluster.trace(`client of ${name}: ${kind.name} ${request.number}: ${String(reply)}`);
        if (reply instanceof Error) return;
        request.acknowledgedMs = cluster.time.nowMs;
        if (!isKept()) request.mayBeUnsent = () => proxy.node !== node && !isKept();
      });
    }
  }
}
