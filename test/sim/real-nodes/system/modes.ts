/**
 * The modes of databases: those that a run has from its start, and changes of mode while clients write.
 *
 * A database gets or loses a home only if no key would be out of reach. So each change takes an unused database, and
 * clients race it with the first keys. It may be refused. The rule `misplaced`: no master has a key of another group.
 */
import { demand } from '../../models/violation';
import { NO_HOME, type DatabaseMode } from '../../../../src/slots';
import { anyOf, GROUPS, type Cluster } from '../cluster';
import { valueAt, type Process } from '../process';
import { runScript, select, type Script } from '../script';
import { Ledger } from './ledger';
import type { Action, Scene } from './scene';
import type { System } from './system';

const WHOLE = 2;
const CHANGING = Array.from({ length: 13 }, (_, i) => WHOLE + 1 + i);
/** A change takes about so many messages, one after the other. */
const CHANGE_MESSAGES = 12;

const CHANGE = {
  weight: 2,
  isHarmless: true,
  causes: ['change of mode'],
  isPossible: ({ cluster, system }) => !cluster.layout.hasMirror && system.changedDatabases < CHANGING.length,
} satisfies Partial<Action>;

export const MODE_CHANGES = {
  'make whole': { ...CHANGE, begin: (scene) => race(scene, CHANGING[scene.system.changedDatabases++], 'whole') },
  'make spread': {
    ...CHANGE,
    begin(scene) {
      const database = CHANGING[scene.system.changedDatabases++];
      scene.cluster.request(['DATABASES', 'SET', database, 'whole'], () => race(scene, database, 'spread'));
    },
  },
} satisfies Record<string, Action>;

export async function setModes(cluster: Cluster): Promise<void> {
  await cluster.ask('DATABASES', 'SET', 0, 'split');
  await cluster.ask('DATABASES', 'SET', WHOLE, 'whole', 'GROUP', 2);
  await cluster.recover();
}

/** Its tag has the slot that is the home, so moves and checks treat it like any other ledger. */
export function wholeLedger(cluster: Cluster): Ledger | null {
  const home = cluster.view.databases.homeOf(WHOLE);
  if (home === NO_HOME) return null;
  for (let i = 0; ; i++) if (cluster.slotOf(`home${i}`) === home) return new Ledger(`home${i}`, WHOLE);
}

export function checkPlaces({ changedDatabases, cluster, ledgers, mayHaveStrays }: System): void {
  const { view } = cluster;
  if (mayHaveStrays) return;
  for (const database of CHANGING.slice(0, changedDatabases)) {
    for (const { tag } of ledgers) {
      const owner = view.ownerOf(view.databases.slotOf(database, cluster.slotOf(tag)))!.id;
      const other = GROUPS.find(
        (each) => each !== owner && valueAt(cluster.masterOf(each).node, database, tag) !== null,
      );
      demand(
        other === undefined,
        'misplaced',
        () => `${tag} of database ${database} is in group ${other}, not ${owner}`,
      );
    }
  }
}

function race({ availability, cluster, system }: Scene, database: number, mode: DatabaseMode): void {
  const { layout, outside, proxies, random } = cluster;
  function* write(proxy: Process, key: string): Script {
    yield* select(database);
    yield random.fraction() * CHANGE_MESSAGES * layout.latencyMs;
    const [reply] = yield [['SET', key, 0]];
    cluster.trace(`client of ${proxy.name}: SET ${key} in database ${database}: ${String(reply)}`);
    // The change needs all masters, and only a new view ends its hold.
    const hasViews =
      !availability.uninformed.has(proxy) && cluster.servers.every((each) => availability.isUndisturbed(each));
    if (reply instanceof Error && hasViews && !system.ledgers.some(({ tag }) => availability.excuses(proxy, tag)))
      availability.checkReply(proxy, key, reply.message, 0);
  }
  cluster.request(['DATABASES', 'SET', database, mode]);
  for (const proxy of proxies) runScript(outside, proxy.port, write(proxy, anyOf(random, system.ledgers).tag));
}
