/**
 * Common: a setting and a function library that clients set for all servers, each time with a new number.
 *
 * The rule `common`: when the cluster is well, no master has a number that an acknowledged request has replaced.
 */
import type { DataNode } from '../../../../src/nodes/server';
import { anyOf, GROUPS, type Cluster } from '../cluster';
import { send, type Words } from '../script';
import type { Action } from './scene';

const SETTING = 'set-max-intset-entries';

interface Kind {
  readonly name: string;
  readonly commandOf: (number: number) => Words;
  readonly numberAt: (node: DataNode) => number;
}

interface Request {
  readonly kind: Kind;
  readonly number: number;
  readonly sentMs: number;
  acknowledgedMs: number;
}

const KINDS: readonly Kind[] = [
  {
    name: 'setting',
    commandOf: (number) => ['CONFIG', 'SET', SETTING, number],
    numberAt: ({ settings }) => settings.values[SETTING],
  },
  {
    name: 'library',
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
    for (const { kind, number, sentMs } of requests.filter(({ acknowledgedMs }) => acknowledgedMs < Infinity)) {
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
      const request = { kind, number: requests.length + 1, sentMs: cluster.time.nowMs, acknowledgedMs: Infinity };
      const { name, port } = anyOf(cluster.random, cluster.proxies);
      requests.push(request);
      send(cluster.outside, port, [kind.commandOf(request.number)], ([reply]) => {
        cluster.trace(`client of ${name}: ${kind.name} ${request.number}: ${String(reply)}`);
        if (!(reply instanceof Error)) request.acknowledgedMs = cluster.time.nowMs;
      });
    }
  }
}
