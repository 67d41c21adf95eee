/**
 * Clients of Redis Cluster, for the stage `direct`. They share the ledgers with the clients of the proxies, so all rules
 * about the data hold for them too. Each follows MOVED, and goes to any server after an error.
 *
 * The rule `stale`: a read finds every write that anybody had acknowledged before it, unless a takeover has lost that.
 */
import type { Reply } from '../../../../src/resp';
import { demand } from '../../models/violation';
import { anyOf } from '../cluster';
import { runScript, select, type Script, type Words } from '../script';
import { outcomeOf, type Ledger } from './ledger';
import type { System } from './system';

export const DIRECT_PROBES = ['direct writes', 'direct reads', 'direct jobs', 'redirected', 'blocked and redirected'];

const RETRY_MS = 100;
const PATIENCE_MS = 10_000;

/** Sends commands once, and returns the first error or the last reply. */
type Attempt = (system: System, ledger: Ledger) => Generator<readonly Words[] | number, Reply, Reply[]>;

export function startClusterClients(system: System): void {
  for (const ledger of system.ledgers)
    for (const attempt of [write, read, consume]) connect(system, ledger, attempt, null);
}

function connect(system: System, ledger: Ledger, attempt: Attempt, movedTo: number | null): void {
  const { availability, cluster } = system;
  const port = movedTo ?? anyOf(cluster.random, cluster.servers).port;
  let next: number | null = null;
  function* script(): Script {
    yield* select(ledger.database);
    for (let isFirst = true; ; isFirst = false) {
      if (attempt !== consume && (!isFirst || movedTo === null || !system.workload.isWriting))
        yield* system.workload.pause();
      const reply = yield* attempt(system, ledger);
      cluster.trace(`cluster client at ${port}: ${attempt.name} {${ledger.tag}}: ${String(reply)}`);
      if (!(reply instanceof Error)) continue;
      const server = cluster.servers.find((each) => each.port === port);
      if (reply.message.startsWith('MOVED')) {
        next = Number(reply.message.split(':').at(-1));
        cluster.probes.saw(attempt === consume && !isFirst ? 'blocked and redirected' : 'redirected');
      } else if (
        server !== undefined &&
        availability.isUndisturbed(server) &&
        !/^CLOSED|of an import/.test(reply.message)
      ) {
        availability.checkReply(cluster.proxies[0], ledger.tag, `${reply.message} at ${server.name}`, 0);
      }
      return;
    }
  }
  const ended = (): void =>
    void cluster.time.after(next === null ? RETRY_MS : 5, () => connect(system, ledger, attempt, next));
  runScript(cluster.outside, port, script(), { ended, ...(attempt !== consume && { patienceMs: PATIENCE_MS }) });
}

function* write({ cluster, workload }: System, ledger: Ledger): ReturnType<Attempt> {
  // The pause lets a lost connection end the script before it counts a command as sent.
  yield 0;
  const { list, queue, stream } = ledger;
  const each = ledger.begin({}, cluster.time.nowMs, cluster.random.below(3) === 0);
  const push = ['RPUSH', list, each.id];
  const replies = yield each.isJob
    ? [['MULTI'], push, ['RPUSH', queue.key, each.id], ['XADD', stream.key, '*', 'job', each.id], ['EXEC']]
    : [push];
  workload.answered(ledger, each, replies.at(-1)!);
  if (each.outcome === 'acknowledged') cluster.probes.saw('direct writes');
  return replies.find((reply) => reply instanceof Error) ?? each.id;
}

function* read({ cluster }: System, ledger: Ledger): ReturnType<Attempt> {
  const newest = ledger.writes.filter(({ outcome }) => outcome === 'acknowledged').at(-1)!;
  const [index] = yield [['LPOS', ledger.list, newest.id]];
  demand(
    index !== null || newest.loss !== null,
    'stale',
    () => `a cluster client does not find ${newest.id} in ${ledger.list}`,
  );
  if (typeof index === 'number') cluster.probes.saw('direct reads');
  return index;
}

function* consume({ cluster }: System, { queue, writes }: Ledger): ReturnType<Attempt> {
  const [reply] = yield [['BLPOP', queue.key, 0]];
  if (outcomeOf(reply) === 'unknown') queue.unknownReads++;
  if (reply instanceof Error) return reply;
  queue.add(writes[Number((reply as string[])[1])]);
  cluster.probes.saw('direct jobs');
  return reply;
}
