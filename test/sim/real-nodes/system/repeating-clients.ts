/**
 * Clients that send a write again after each error at which some client library does. The rule `twice` of the ledger then
 * finds an error whose code denies that the write has run. They never repeat after a lost connection, because no reply
 * would be to blame for that.
 */
import type { Reply } from '../../../../src/resp';
import { repeatersOf } from '../../../harness/client-retries';
import { anyOf } from '../cluster';
import { runScript, type Script } from '../script';
import type { System } from './system';

const REPEATS_MAX = 3;
const RETRY_MS = 100;
const PATIENCE_MS = 30_000;

export function startRepeatingClient(system: System): void {
  const { cluster } = system;
  const isDirect = cluster.layout.hasClusterClients === true && cluster.random.below(2) === 0;
  const { port } = anyOf<{ port: number }>(cluster.random, isDirect ? cluster.servers : cluster.proxies);
  const ended = (): void => void cluster.time.after(RETRY_MS, () => startRepeatingClient(system));
  runScript(cluster.outside, port, write(system, isDirect ? 1 : 2), { ended, patienceMs: PATIENCE_MS });
}

/** Like go-redis, it repeats the whole pipeline if the first reply asks for that. */
function* write({ cluster, ledgers, workload }: System, countMax: number): Script {
  const { probes, random, time } = cluster;
  const tagged = ledgers.filter(({ isWhole }) => !isWhole);
  yield [['CLIENT', 'SETINFO', 'LIB-NAME', 'go-redis']];
  yield* workload.pause();
  const chosen = Array.from({ length: 1 + random.below(countMax) }, () => anyOf(random, tagged));
  const writes = chosen.map((ledger) => ledger.begin({}, time.nowMs));
  const isRepeated = (reply: Reply): boolean =>
    reply instanceof Error &&
    repeatersOf(reply.message).some((each) => writes.length === 1 || each.startsWith('go-redis'));
  for (let repeats = 0; ; repeats++) {
    const replies = yield chosen.map(({ list }, i) => ['RPUSH', list, writes[i].id]);
    cluster.trace(
      `repeating client: ${writes.map(({ id }, i) => `${chosen[i].list},${id}`).join(' ')}: ${replies.join(' ')}`,
    );
    if (repeats === REPEATS_MAX || !workload.isWriting || !isRepeated(replies[0]))
      return writes.forEach((each, i) => workload.answered(chosen[i], each, replies[i]));
    probes.saw('writes repeated');
    yield RETRY_MS;
  }
}
