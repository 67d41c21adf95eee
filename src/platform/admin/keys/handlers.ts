/**
 * The handlers that find, show, expire and delete keys.
 *
 * They go through a proxy, so they see what the application sees during a failover, a move of slots or an import. All are
 * POST, which keeps names out of the logs of reverse proxies. The audit log gets their whole input, which never has a value.
 */
import { closing, within, type World } from '../../../base';
import type { Client } from '../../../net';
import { Problem } from '../../../operations';
import type { Call, Handlers } from '../api/routes';
import { databaseCountOf } from '../clusters/records';
import type { Nodes, NodesOf } from '../traffic/nodes';
import { nameOf } from './names';
import { findKeys, readFacts } from './search';
import { readLevel } from './tree';
import { readValue } from './value-view';

/** This is longer than a search, and than a proxy holds a command during a failover. */
const REQUEST_MS_MAX = 20_000;

type KeyCall = Call<'POST /clusters/{cluster}/keys/delete'>;

/** By default the audit log would take the field `key` for a secret. */
const audited = (input: object): object => input;

export function keyHandlers({ clock, timers }: World, nodesFor: NodesOf) {
  async function atProxy<Answer>(nodes: Nodes, work: (client: Client) => Promise<Answer>): Promise<Answer> {
    using client = closing(await nodes.connectToProxy());
    // With `read-from nearest`, a replica could still show a key that was just deleted. A local server refuses this command.
    const working = client.pipeline([['READWRITE']]).then(() => work(client));
    return await within(timers, REQUEST_MS_MAX, 'the proxy', working);
  }

  /** `work` resolves with null if the key does not exist. */
  function withKey<Answer>(call: KeyCall, work: (client: Client, name: Buffer) => Promise<Answer | null>) {
    const { database, key } = call.input;
    return atProxy(nodesFor(call), async (client) => {
      await client.command('SELECT', database);
      const answer = await work(client, nameOf(key));
      if (answer === null) throw new Problem('not-found', `there is no such key in database ${database}`);
      return answer;
    });
  }

  return {
    'POST /clusters/{cluster}/keys/find'(call) {
      const nodes = nodesFor(call);
      const search = { ...call.input, databaseCount: databaseCountOf(nodes.cluster.spec) };
      return atProxy(nodes, (client) => findKeys(client, clock, search));
    },
    'POST /clusters/{cluster}/keys/tree': (call) =>
      atProxy(nodesFor(call), (client) => readLevel(client, clock, call.input)),
    'POST /clusters/{cluster}/keys/show': {
      audited,
      run: (call) =>
        withKey(call, async (client, name) => {
          const view = await nodesFor(call).viewInTime();
          const facts = (await readFacts(client, call.input.database, [name])).at(0);
          if (facts === undefined) return null;
          const slot = view?.slotOf(facts.database, name, 0, name.length) ?? null;
          const group = slot === null ? null : (view?.ownerOf(slot)?.id ?? null);
          return { ...facts, slot, group, value: await readValue(client, clock, facts, call.input) };
        }),
    },
    'POST /clusters/{cluster}/keys/expire': {
      audited,
      run: (call) =>
        withKey(call, async (client, name) => {
          const { seconds } = call.input;
          if (seconds !== 'never')
            return (await client.command('EXPIRE', name, seconds)) === 1 ? { ttlMs: 1000 * seconds } : null;
          await client.command('PERSIST', name);
          return (await client.command('EXISTS', name)) === 1 ? { ttlMs: null } : null;
        }),
    },
    'POST /clusters/{cluster}/keys/delete': {
      audited,
      run: (call) =>
        withKey(call, async (client, name) => ((await client.command('UNLINK', name)) === 1 ? call.input : null)),
    },
  } satisfies Partial<Handlers>;
}
