/**
 * startRaft: joins a RaftNode, its DiskLog and a PeerMesh to a service.
 *
 * The directory has the folder `log`, and the file `members` with the version of the format and the ids of all members.
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  CacheError,
  checkOptions,
  demand,
  disposable,
  isPlainObject,
  MIB,
  readWhole,
  realWorld,
  replaceFile,
  silentLog,
  UINT32_MAX,
  type Files,
  type Log,
} from '../../base';
import type { TcpAddress } from '../../net';
import { parsePeerAddress, PeerMesh, peerSockets } from '../../parts/peers';
import { DiskLog, membershipOf, NOBODY, RaftNode, type Transport } from '../../raft';
import { exactJson, OnceMachine, type Machine } from './once-machine';
import { Proposer } from './proposer';

export interface RaftServiceOptions<Command, Result, State = unknown> {
  /** The id of this member in `peers`. */
  readonly id: number;
  /** All members by their ids, each as `host:port`. Addresses may change between starts, but ids may not. */
  readonly peers: Readonly<Record<number, string>>;
  /** A directory of this member alone. It is created if necessary. */
  readonly dir: string;
  readonly machine: Machine<Command, Result, State>;
  /** The members prove to each other that they know it. It is needed unless all are on this machine. */
  readonly secret?: string | undefined;
  /** Where this member listens, if that is not its address in `peers`. */
  readonly listen?: string;
  /** How long `propose` and `read` wait without progress. The default is 10 s. */
  readonly timeoutMs?: number;
  /** A snapshot replaces the log after so many entries, or 8 MiB. The default is 10,000. */
  readonly snapshotEvery?: number;
  readonly log?: Log;
}

export interface RaftService<Command, Result> extends AsyncDisposable {
  /** The id of the member that leads as far as this one knows; null during an election. */
  readonly leader: number | null;
  /**
   * Has all members apply a command of up to 1 MiB, and resolves with the result of this one. Any member takes commands.
   * Its commands are applied once each and in their order, also if the leader changes.
   * @throws CacheError UNKNOWN_OUTCOME, CLOSED, FILE_FAILED; what `apply` throws (rejects)
   */
  propose(command: Command): Promise<Result>;
  /**
   * Calls `query` when the state includes all commands that had resolved anywhere before. It costs an entry of the log.
   * @throws CacheError TIMEOUT, CLOSED, FILE_FAILED (rejects)
   */
  read<Value>(query: () => Value): Promise<Value>;
  stop(): Promise<void>;
}

/** A forwarded command is escaped once more, and must still fit into a frame. */
const COMMAND_BYTES_MAX = MIB;
const FORMAT = 'slotcache-raft 1';
const LOOPBACK = /^(?:127\.|::1$|localhost$)/;

/**
 * Starts one member of a group that replicates your state. Resolves when it listens, without waiting for the others.
 * @throws CacheError BAD_SETTING, BAD_LOG, FILE_FAILED, LISTEN_FAILED (rejects)
 */
export async function startRaft<Command, Result, State>(
  options: RaftServiceOptions<Command, Result, State>,
): Promise<RaftService<Command, Result>> {
  const address = check(options);
  const { dir, id, log = silentLog, peers, secret = '', snapshotEvery = 10_000, timeoutMs = 10_000 } = options;
  const world = realWorld({ log });
  const ids = Object.keys(peers).map(Number);
  const clusterName = `${FORMAT}: ${ids.join(' ')}`;
  claim(world.files, dir, clusterName);
  const machine = new OnceMachine(options.machine);
  const storage = new DiskLog(world.files, join(dir, 'log'), { id, random: world.random });
  const mesh = new PeerMesh(
    world,
    { id, incarnation: '', clusterName, secret, peerName: 'member' },
    peerSockets(world, null),
  );
  const transport: Transport = {
    send: (message) => mesh.send(message.to, { kind: 'raft', message }),
    onMessage() {},
    onGone() {},
  };
  const node = new RaftNode(
    world,
    { machine, storage, transport },
    { id, membership: membershipOf(ids), compactAfterEntries: snapshotEvery },
  );
  const proposer = new Proposer(world, { id, timeoutMs }, machine, wire(mesh, node, transport));
  let stopped: Promise<void> | undefined;
  const stop = (reason: Error = new CacheError('CLOSED', 'this member has stopped')): Promise<void> => {
    proposer.stop(reason);
    node.stop();
    storage.close();
    return (stopped ??= mesh.close());
  };
  node.onLeader = () => world.timers.endOfTurn(() => proposer.repeat());
  node.onFailed = (error) => {
    log('warning', `This member stops: ${error.message}`);
    void stop(error);
  };
  try {
    node.start();
    mesh.reset(id, storage.incarnation);
    await mesh.listen(address);
    mesh.follow(ids.map((each) => ({ id: each, address: peers[each], incarnation: '' })));
  } catch (error) {
    await stop();
    throw error;
  }
  return disposable({
    get leader() {
      return node.leader === NOBODY ? null : node.leader;
    },
    async propose(command: Command) {
      const json = exactJson(command, 'a command');
      if (Buffer.byteLength(json) > COMMAND_BYTES_MAX) throw new RangeError('a command has at most 1 MiB as JSON');
      return proposer.propose(json) as Promise<Result>;
    },
    read: <Value>(query: () => Value) => proposer.propose(null).then(query),
    stop: () => stop(),
  });
}

/** Passes the messages of the mesh to the node. Returns the function that brings an entry to the leader. */
function wire(mesh: PeerMesh, node: RaftNode, transport: Transport): (entry: string) => void {
  const append = (entry: string): void => node.propose(Buffer.from(entry), () => {});
  mesh.onGone = (peer) => transport.onGone(peer);
  mesh.onMessage = (_, message) => {
    if (message.kind === 'raft') transport.onMessage(message.message);
    else if (message.kind === 'request') message.request.words.forEach(append);
  };
  return (entry) => {
    if (node.isLeader) append(entry);
    else mesh.send(node.leader, { kind: 'request', number: 0, request: { words: [entry], by: '', requestId: '' } });
  };
}

/** Returns the address to listen on. */
function check(options: RaftServiceOptions<unknown, unknown>): TcpAddress {
  checkOptions('startRaft()', options, 'id peers dir machine secret listen timeoutMs snapshotEvery log'.split(' '));
  const { dir, id, listen, machine, peers, secret = '', snapshotEvery = 1, timeoutMs = 1 } = options;
  const isId = (text: string): boolean => /^[1-9]\d*$/.test(text) && Number(text) < UINT32_MAX;
  demand(isPlainObject(peers) && Object.keys(peers).every(isId), "`peers` has ids from 1 on: { 1: 'host:port', 2: … }");
  demand(typeof id === 'number' && id in peers, '`id` must be a number, and one of the ids in `peers`');
  const addresses = [listen ?? peers[id], ...Object.values(peers)].map(parsePeerAddress);
  demand(
    addresses.every((each) => each !== null),
    'the address of a member is host:port',
  );
  demand(
    secret !== '' || addresses.every(({ host }) => LOOPBACK.test(host)),
    'members on several machines need a `secret`',
  );
  demand(typeof secret === 'string' && typeof dir === 'string' && dir !== '', '`dir` and `secret` are texts');
  demand(snapshotEvery >= 1 && timeoutMs > 0, '`snapshotEvery` and `timeoutMs` are numbers above 0');
  const methods = ['apply', 'snapshot', 'restore'] as const;
  demand(
    methods.every((name) => typeof machine?.[name] === 'function'),
    '`machine` needs apply, snapshot and restore',
  );
  // The first real snapshot may be weeks away.
  exactJson(machine.snapshot(), 'a snapshot');
  return addresses[0];
}

/** With another list of members, a majority of the new list need not know what one of the old list has decided. */
function claim(files: Files, dir: string, members: string): void {
  const path = join(dir, 'members');
  makeDirectories(files, dir);
  if (files.size(path) === null) replaceFile(files, path, `${members}\n`);
  const saved = readWhole(files, path).toString().trim();
  demand(saved === members, `the ids in \`peers\` cannot change, and ${path} has '${saved}'`);
}

function makeDirectories(files: Files, dir: string): void {
  if (existsSync(dir)) return;
  makeDirectories(files, dirname(dir));
  files.makeDirectory(dir);
  files.syncDirectory(dirname(dir));
}
