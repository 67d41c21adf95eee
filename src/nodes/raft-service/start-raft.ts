/**
 * startRaft: checks the options, and gives a program the calls of a Member.
 */
import {
  checkOptions,
  demand,
  disposable,
  isPlainObject,
  MIB,
  realWorld,
  silentLog,
  UINT32_MAX,
  type Log,
  type World,
} from '../../base';
import type { TcpAddress } from '../../net';
import { parsePeerAddress } from '../../parts/peers';
import { Member } from './member';
import { exactJson, type Machine } from './once-machine';

export interface RaftServiceOptions<Command, Result, State = unknown> {
  /** The id of this member. */
  readonly id: number;
  /** The founders by their ids, each as `host:port`. Addresses may change between starts, but ids may not. */
  readonly peers: Readonly<Record<number, string>>;
  /** The own address of a member that is no founder. It waits until `addMember` names it. */
  readonly join?: string;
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
  /** Called when `leader` has changed. */
  readonly onLeader?: (leader: number | null) => void;
  /** Called if members differ (DIVERGED), a snapshot fails, or this member stops because of its disk. The default prints the error. */
  readonly onError?: (error: Error) => void;
}

export interface RaftService<Command, Result> extends AsyncDisposable {
  /** The id of the member that leads as far as this one knows; null during an election. */
  readonly leader: number | null;
  /** The members, as far as this one knows. A new one `votes` when it has caught up. */
  readonly members: readonly { id: number; address: string; votes: boolean; isConnected: boolean }[];
  /**
   * Has all members apply a command of up to 1 MiB, and resolves with the result of this one. Any member takes commands.
   * Its commands are applied once each and in their order, also if the leader changes.
   * A command with the `id` of one of the last 10,000 is not applied again, and gets the first result.
   * @throws CacheError UNKNOWN_OUTCOME, APPLIED_BEFORE, DIVERGED, CLOSED, FILE_FAILED; what `apply` throws (rejects)
   */
  propose(command: Command, options?: { readonly id?: string }): Promise<Result>;
  /**
   * Calls `query` when the state includes all commands that had resolved anywhere before. It costs an entry of the log.
   * @throws CacheError TIMEOUT, DIVERGED, CLOSED, FILE_FAILED (rejects)
   */
  read<Value>(query: () => Value): Promise<Value>;
  /** Lets the member join that starts with this `id`, this address as `join`, and an empty directory. It is safe to repeat. */
  addMember(id: number, address: string): Promise<void>;
  /** It is refused if no majority would be left running. It is safe to repeat. */
  removeMember(id: number): Promise<void>;
  stop(): Promise<void>;
}

/** A forwarded command is escaped once more, and must still fit into a frame. */
const COMMAND_BYTES_MAX = MIB;
const ID_CHARS_MAX = 200;
const LOOPBACK = /^(?:127\.|::1$|localhost$)/;

/**
 * Starts one member of a group that replicates your state. Resolves when it listens, without waiting for the others.
 * @throws CacheError BAD_SETTING, BAD_LOG, FILE_FAILED, LISTEN_FAILED (rejects)
 */
export async function startRaft<Command, Result, State>(
  options: RaftServiceOptions<Command, Result, State>,
): Promise<RaftService<Command, Result>> {
  const onError = options?.onError ?? ((error: Error) => options.log === undefined && console.error(error));
  return startService(realWorld({ log: options?.log ?? silentLog }), { ...options, onError });
}

export async function startService<Command, Result, State>(
  world: World,
  options: RaftServiceOptions<Command, Result, State>,
): Promise<RaftService<Command, Result>> {
  const address = check(options);
  const member = new Member(world, options);
  const { agreement, proposer } = member;
  await member.start(address).catch(async (error: unknown) => {
    await member.stop();
    throw error;
  });
  return disposable({
    get leader() {
      return member.leader;
    },
    get members() {
      return member.members;
    },
    async propose(command: Command, { id }: { readonly id?: string } = {}) {
      const json = exactJson(command, 'a command');
      if (Buffer.byteLength(json) > COMMAND_BYTES_MAX) throw new RangeError('a command has at most 1 MiB as JSON');
      demand(
        id === undefined || (typeof id === 'string' && id.length <= ID_CHARS_MAX),
        `the id of a command is a text of up to ${ID_CHARS_MAX} characters`,
      );
      if (agreement.difference !== null) throw agreement.difference;
      // A refusal counts only if the others refuse too.
      return proposer.propose(json, id === undefined ? undefined : { id }).catch(async (error: unknown) => {
        await agreement.confirm();
        throw error;
      }) as Promise<Result>;
    },
    async read<Value>(query: () => Value) {
      await proposer.propose(null);
      await agreement.confirm();
      return query();
    },
    async addMember(id: number, address: string) {
      demand(typeof id === 'number' && isId(String(id)), 'the id of a member is a whole number from 1 on');
      demand([address, undefined].includes(options.peers[id]), `member ${id} has another address in \`peers\``);
      checkAddresses([address], options.secret);
      await proposer.propose('null', { change: { kind: 'add', id, address } });
    },
    async removeMember(id: number) {
      await proposer.propose(null);
      const voters = member.members.filter((each) => each.votes && each.id !== id);
      const connected = voters.filter(({ isConnected }) => isConnected);
      demand(2 * connected.length > voters.length, `without member ${id}, no majority would be running`);
      await proposer.propose('null', { change: { kind: 'remove', id } });
    },
    stop: () => member.stop(),
  });
}

/** Returns the address to listen on. */
function check(options: RaftServiceOptions<unknown, unknown>): TcpAddress {
  checkOptions(
    'startRaft()',
    options,
    'id peers join dir machine secret listen timeoutMs snapshotEvery log onLeader onError'.split(' '),
  );
  const { dir, id, join, listen, machine, peers, secret = '', snapshotEvery = 1, timeoutMs = 1 } = options;
  demand(isPlainObject(peers) && Object.keys(peers).every(isId), "`peers` has ids from 1 on: { 1: 'host:port', 2: … }");
  demand(
    typeof id === 'number' && isId(String(id)) && id in peers === (join === undefined),
    '`id` must be a number: one of the ids in `peers`, or another one together with `join`',
  );
  const addresses = checkAddresses([listen ?? join ?? peers[id], join ?? peers[id], ...Object.values(peers)], secret);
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

function isId(text: string): boolean {
  return /^[1-9]\d*$/.test(text) && Number(text) < UINT32_MAX;
}

function checkAddresses(texts: readonly string[], secret = ''): TcpAddress[] {
  const addresses = texts.map(parsePeerAddress);
  demand(
    addresses.every((each) => each !== null),
    'the address of a member is host:port',
  );
  demand(
    secret !== '' || addresses.every(({ host }) => LOOPBACK.test(host)),
    'members on several machines need a `secret`',
  );
  return addresses;
}
