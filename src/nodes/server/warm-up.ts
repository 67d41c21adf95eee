/**
 * Warm-up: makes V8 compile the hot path before the first client connects.
 *
 * Without it, the first turn of fifty pipelining clients takes 21 ms, because the code is interpreted (measured, Node
 * 20). So before a daemon listens, it sends commands to a separate node over the loopback interface: the compiled code
 * belongs to the functions and is used by all nodes. An embedded server has no warm-up, because its user waits for the start.
 */
import { silentLog, type Files, type World } from '../../base';
import { Rehearsal } from '../../parts/sessions';
import { SnapshotFile } from '../../storage';
import { DataNode } from './data-node';
import { rdbOptions } from './persistence/snapshot-options';
import { SnapshotRun } from './persistence/snapshot-run';
import { serverSettings, type ServerSettings } from './settings';

/** A member of a cluster gets fewer: its commands take other branches too, and its group may be waiting for it. */
const ROUNDS = { first: 10, ofMember: 30, ofLoneNode: 250 };
const HZ = 500;
/** The keys of the rehearsal need more than this. */
const EVICTING_BYTES = 100 * 1024;

/**
 * Runs string commands on a temporary node, for about 350 ms. Never fails, because the server works without a warm-up
 * too.
 * @param planned the settings of the node that is going to serve
 */
export async function warmUp(world: World, planned: ServerSettings = serverSettings()): Promise<void> {
  const { 'config-servers': configServers, 'maxmemory-policy': policy } = planned.values;
  const rehearsal = new Rehearsal(world);
  // V8 discards compiled code when a field that it uses changes for the first time, or when it meets the functions of a
  // second node. So a first node goes through its whole life before any code is hot.
  for (const rounds of [0, configServers.length > 0 ? ROUNDS.ofMember : ROUNDS.ofLoneNode]) {
    const settings = serverSettings();
    settings.assign({ port: 0, save: '', hz: HZ, requirepass: rehearsal.password, 'maxmemory-policy': policy });
    if (policy !== 'noeviction') settings.assign({ maxmemory: EVICTING_BYTES });
    const node = new DataNode({ ...world, log: silentLog }, settings);
    try {
      const address = await node.listen({ host: '127.0.0.1', port: 0 });
      // A connection in memory starts the periodic work.
      node.connectInMemory().connection.end();
      await rehearsal.run(address, ROUNDS.first);
      await Promise.all([saveToNowhere(node), rehearsal.run(address, ROUNDS.first + rounds)]);
    } catch (error) {
      world.log('debug', `No warm-up: ${(error as Error).message}`);
    }
    await node.stop();
  }
}

/** Goes through the steps of a save, into a file that keeps nothing. */
function saveToNowhere(node: DataNode): Promise<unknown> {
  const { timers } = node.world;
  const file = {
    size: 0,
    writeLater(bytes: Uint8Array, done: (error: null) => void) {
      file.size += bytes.length;
      timers.endOfTurn(() => done(null));
    },
    syncLater: (done: (error: null) => void) => timers.endOfTurn(() => done(null)),
    close: () => undefined,
  };
  const files = { create: () => file, removeLater: () => undefined } as unknown as Files;
  const options = rdbOptions(node, 'rdb', false);
  return new Promise(
    (resolve) => new SnapshotRun(node, (done) => new SnapshotFile(node.keyspace, files, '', options, done), resolve),
  );
}
