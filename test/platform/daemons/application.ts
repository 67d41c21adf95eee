/**
 * An application that writes through the entrance of a cluster while a test changes it, and the check that a cluster is
 * as its records say.
 */
import { mkdirSync, readdirSync, readlinkSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { Redis, type RedisOptions } from 'ioredis';
import { expect } from 'vitest';
import { until } from '../../harness/until';
import type { Testbed } from './testbed';

const trusted: string[] = [];

/** Lets the clients that are made from now on trust the present authority of a cluster with TLS, and returns it. */
export async function trust(testbed: Testbed, cluster: string): Promise<string> {
  const authority = await testbed.cachectl(`certificates authority ${cluster}`);
  trusted.push(authority);
  return authority;
}

/** Under TLS it checks the chain and the address, as an application does. */
export function clientOf(url: string, options: Omit<RedisOptions, 'replyMapping'> = {}): Redis {
  return new Redis(url.trim(), { ...(url.startsWith('rediss:') && { tls: { ca: [...trusted] } }), ...options });
}

/** It uses ioredis with its defaults: after a lost connection, that sends the unanswered commands again. */
export class Application {
  readonly errors: string[] = [];
  private readonly client: Redis;
  private readonly writing: Promise<void>;
  private isStopping = false;

  /** @param written the keys `key:0` up to this one, exclusive, were acknowledged */
  constructor(
    url: string,
    public written = 0,
  ) {
    this.client = clientOf(url).on('error', () => undefined);
    this.writing = this.write();
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    await this.writing;
    this.client.disconnect();
  }

  private async write(): Promise<void> {
    while (!this.isStopping) {
      await this.client.set(`key:${this.written}`, this.written).then(
        () => this.written++,
        (error: Error) => this.errors.push(error.message),
      );
      await setTimeout(10);
    }
  }
}

export async function expectKeys(url: string, count: number): Promise<void> {
  const client = clientOf(url);
  const numbers = Array.from({ length: count }, (_, i) => String(i));
  const values = await client.mget(numbers.map((i) => `key:${i}`)).finally(() => client.disconnect());
  expect(numbers.filter((number, i) => values[i] !== number)).toEqual([]);
}

/** Processes, directories and the config servers' lists have the nodes of the records, and no others. */
export async function expectNothingLeftOver(testbed: Testbed): Promise<void> {
  const names = (await testbed.call('GET /clusters')).map(({ spec }) => spec.name);
  const clusters = await Promise.all(names.map((name) => testbed.cluster(name)));
  const expected = clusters.flatMap(({ nodes }) => nodes.map(({ host, id }) => join(host, 'nodes', id))).sort();
  const hosts = [...testbed.children.keys()].filter((name) => name !== 'admin');
  const folders = hosts.flatMap((host) =>
    readdirSync(join(testbed.directory, host, 'nodes')).map((id) => join(host, 'nodes', id)),
  );
  expect(folders.sort()).toEqual(expected);
  expect(processesOf(testbed).sort()).toEqual(expected);
  for (const { nodes, spec } of clusters) {
    const listed = async (noun: string, field: string): Promise<string[]> => {
      const rows = JSON.parse(await testbed.cachectl(`--cluster ${spec.name} --json ${noun}`)) as Record<
        string,
        string
      >[];
      return rows.map((row) => row[field]).sort();
    };
    const recorded = (kind: string): string[] =>
      nodes.flatMap((node) => (node.kind === kind ? [`${node.address}:${node.port}`] : [])).sort();
    expect(await listed('nodes', 'id')).toEqual(recorded('server'));
    expect(await listed('proxies', 'id')).toEqual(recorded('proxy'));
    expect(await listed('configs', 'address')).toEqual(recorded('config'));
    expect(await listed('groups', 'id')).toHaveLength(spec.groups);
    await until('no problems', async () => (await testbed.cluster(spec.name)).problems.length === 0, 10_000);
  }
}

/** The working directories of all nodes that run. */
function processesOf({ directory }: Testbed): string[] {
  return readdirSync('/proc').flatMap((pid) => {
    try {
      const folder = /^\d+$/.test(pid) ? readlinkSync(`/proc/${pid}/cwd`) : '';
      return folder.startsWith(directory) && folder.includes('/nodes/') ? [folder.slice(directory.length + 1)] : [];
    } catch {
      return [];
    }
  });
}

/** Lets the agents offer a package, by default this build, as another release. */
export async function installRelease(testbed: Testbed, name: string, target = resolve('.')): Promise<void> {
  for (const host of [...testbed.children.keys()].filter((each) => each !== 'admin')) {
    const folder = join(testbed.directory, host, 'releases', name, 'node_modules');
    mkdirSync(folder, { recursive: true });
    symlinkSync(target, join(folder, 'slotcache'));
  }
  await until(`release ${name}`, async () =>
    (await testbed.call('GET /hosts')).every(({ releases }) => releases.includes(name)),
  );
}
