/**
 * Warm-up: makes V8 compile the hot path before the first client connects.
 *
 * Without it, the first turn of fifty pipelining clients takes 21 ms, because the code is interpreted (measured, Node
 * 20). So before a daemon listens, it sends commands to a separate node over the loopback interface: the compiled code
 * belongs to the functions and is used by all nodes. The sockets must be real, because code that was compiled for a
 * fake connection is discarded at the first real one. An embedded server has no warm-up, because its user waits for the
 * start.
 */
import { silentLog, type World } from '../../base';
import { connect, type Connection } from '../../net';
import { encodeCommand } from '../../resp';
import { RdbFormat, SnapshotFile, SnapshotWalk } from '../../storage';
import { DataNode } from './data-node';
import { LocalClient } from './local-client';
import { rdbOptions } from './persistence/snapshot-options';
import { SnapshotRun } from './persistence/snapshot-run';
import { serverSettings } from './settings';

const CONNECTIONS = 16;
const PIPELINE = 32;
const FIRST_ROUNDS = 8;
const ROUNDS = 80;
const HZ = 500;
/** On an overloaded machine all rounds took over 25 s (measured), in which a restarted node served no client. */
const DURATION_MS_MAX = 2000;
const SNAPSHOTS = 50;
const SNAPSHOT_BYTES = 64 * 1024;

/**
 * Runs string commands on a temporary node, for about 350 ms. Never fails, because the server works without a warm-up
 * too.
 */
export async function warmUp(world: World): Promise<void> {
  const endMs = world.clock.monotonicMs() + DURATION_MS_MAX;
  const settings = serverSettings();
  settings.assign({ port: 0, save: '', hz: HZ });
  const node = new DataNode({ ...world, log: silentLog }, settings);
  try {
    const address = await node.listen({ host: '127.0.0.1', port: 0 });
    const converseAll = (rounds: number): Promise<unknown> =>
      Promise.all(Array.from({ length: CONNECTIONS }, () => converse(address, world, rounds, endMs)));
    // V8 discards compiled code when a field that it uses changes for the first time, or gets its first fraction. So
    // everything else happens first: periodic work, which a connection in memory starts, closing, and snapshots.
    node.connectInMemory().connection.end();
    await converseAll(FIRST_ROUNDS);
    await new Promise<void>((resolve) => world.timers.after(2000 / HZ, resolve, true));
    warmSnapshots(node);
    // The first checksum builds the tables of CRC-64.
    new LocalClient(node).run(['FUNCTION', 'DUMP']);
    await converseAll(ROUNDS);
  } catch (error) {
    world.log('debug', `No warm-up: ${(error as Error).message}`);
  }
  await node.stop();
}

/** Begins snapshots as a save does, because the first ones take ten times as long, and writes one into memory. */
function warmSnapshots(node: DataNode): void {
  const { keyspace } = node;
  const { files } = node.world;
  for (let i = 0; i < SNAPSHOTS; i++) {
    const options = rdbOptions(node, 'rdb', false);
    new SnapshotRun(
      node,
      (done) => new SnapshotFile(keyspace, files, node.persistence.saves.temporaryPath(), options, done),
      never,
    ).abandon();
  }
  const walk = new SnapshotWalk(keyspace, new RdbFormat(keyspace, rdbOptions(node, 'rdb', false)));
  while (!walk.run(() => walk.out.length > SNAPSHOT_BYTES)) walk.out.clear();
  walk.out.clear();
}

/** An abandoned snapshot does not call this. */
function never(): void {}

/** Sends pipelines one after the other, and waits for all replies of each. After `endMs` it sends only one. */
function converse(address: Parameters<typeof connect>[0], world: World, rounds: number, endMs: number): Promise<void> {
  return new Promise((resolve, reject) => {
    let connection: Connection;
    let round = 0;
    let missing = 0;
    const send = (): void => {
      const length = round % 5 === 3 ? 1 : PIPELINE;
      const commands = Buffer.concat(Array.from({ length }, () => command(world, round)));
      // Each reply has one line. The pipeline is answered when as many lines have arrived as commands were sent.
      missing = length;
      connection.write(commands);
    };
    connect(
      address,
      {
        received(buffer, start, end) {
          for (let at = start; at < end; at++) if (buffer[at] === 10 && buffer[at - 1] === 13) missing--;
          if (missing > 0) return;
          round++;
          if (round < rounds && world.clock.monotonicMs() < endMs) send();
          else connection.end();
        },
        closed: (error) => (error === null ? resolve() : reject(error)),
      },
      (opened) => {
        connection = opened;
        send();
      },
    );
  });
}

/**
 * A command for a round. All commands of one round are of the same kind, so that each reply has the same number of
 * lines.
 */
function command(world: World, round: number): Buffer {
  // Every other key has the same hash tag, so the table of one slot grows and its pages split.
  const number = world.random.below(20_000);
  const key = number % 2 === 0 ? `{warm-up}:${number}` : `warm-up:${number}`;
  if (round % 4 === 0) return encodeCommand(['GET', key]);
  if (round % 16 === 1) return encodeCommand(['INCR', `n:${key}`]);
  if (round % 16 === 2) return encodeCommand(['SET', key, round, 'EX', 100]);
  return encodeCommand(['SET', key, 'a value of some thirty bytes'.slice(0, 20 + (round & 7))]);
}
