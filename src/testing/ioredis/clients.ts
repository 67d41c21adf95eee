/**
 * The classes that replace those of ioredis. They extend the real client, and change only how it connects.
 *
 * Suites that were written for ioredis-mock count on a command taking effect when it is called. They subscribe with one
 * client and publish with another, without waiting. So a client is ready when `connect` returns, and no step from there
 * to a reply needs a timer that a test could have faked.
 *
 * The constructor of ioredis calls `parseOptions` and `connect`, so the fields of these classes have no initializers.
 */
import type { ClusterNode } from 'ioredis';
import { CacheError } from '../../base';
import { inMicrotask, inNextTick } from '../faked-globals';
import { dataOf, storeData } from './client-data';
import { hostAt, type Host } from './host';
import type { InstantSocket } from './instant-socket';
import { Command, DataHandler, OriginalRedis, readyHandler, ReplyError } from './original';
import type { ClientData, ClusterOptions, RedisOptions } from './types';

/** An option with the address whose data a node of a cluster serves. */
const DATA_ADDRESS = 'slotcacheAddress';
const AFTER_CLOSE =
  'After quit() or disconnect(), call connect(), or use redis.data or a new client for the same data.';

export class MemoryRedis extends OriginalRedis {
  declare private instantSocket: InstantSocket | undefined;
  declare private unsentEvents: [status: string, argument: unknown][];

  static createClient(...args: unknown[]): MemoryRedis {
    return new MemoryRedis(...args);
  }

  override parseOptions(...args: unknown[]): void {
    super.parseOptions(...args);
    const { data, notifyKeyspaceEvents, ...options } = this.options;
    // NaN comes from `parseInt` of a variable that the test has not set.
    options.db ||= 0;
    // Automatic pipelines would hold commands back until a `setImmediate`, which may be faked or missing.
    this.options = { ...options, enableAutoPipelining: false };
    this.unsentEvents = [];
    const host = hostOf(this);
    if (notifyKeyspaceEvents) host.server.command('CONFIG', 'SET', 'notify-keyspace-events', notifyKeyspaceEvents);
    if (data !== undefined) storeData(host, options.db, options.keyPrefix ?? '', data);
  }

  override connect(callback?: unknown): Promise<void> {
    // The end of an earlier connection must not be taken for the end of this one.
    if (this.instantSocket?.writable === false) this.instantSocket.deliver();
    this.emitStatuses();
    this.connector = { connect: () => this.openSocket(), disconnect: () => this.instantSocket?.end() };
    return super.connect(callback);
  }

  override sendCommand(command: Command, stream?: unknown): unknown {
    if (this.status === 'wait' && !this.options.enableOfflineQueue) return this.refuseEarly(command);
    if (this.status === 'end' || (this.manuallyClosing === true && this.instantSocket?.writable === false))
      return this.answerClosed(command);
    if (this.options.commandTimeout !== undefined) this.deliverBeforeTimeout(command);
    // A listener hears 'ready' before the first reply, as it does with a real server.
    if (this.unsentEvents.length > 0 || this.status === 'wait') inMicrotask(() => this.emitStatuses());
    if (command.name === 'auth' && command.args.length > 0 && !hostOf(this).checksPasswordOf(command.args.at(-2)))
      command.args = ['default', 'any'];
    return super.sendCommand(command, stream);
  }

  duplicate(override?: object): MemoryRedis {
    return new MemoryRedis({ ...this.options, ...override });
  }

  setStatus(status: string, argument?: unknown): void {
    this.status = status;
    if (this.unsentEvents.push([status, argument]) === 1) inNextTick(() => this.emitStatuses());
  }

  get connected(): boolean {
    return this.instantSocket?.writable === true;
  }

  /** The class of an application may have a field of this name. */
  set connected(value: unknown) {
    defineFields(this, { connected: value });
  }

  get data(): ClientData {
    return dataOf(hostOf(this), this.condition?.select ?? this.options.db ?? 0, this.options.keyPrefix ?? '');
  }

  set data(value: unknown) {
    defineFields(this, { data: value });
  }

  /** Without an offline queue, the commands that make a lazy client connect fail, in ioredis and in ioredis-mock. */
  private refuseEarly(command: Command): unknown {
    inMicrotask(() => {
      if (this.status === 'wait') this.connect().catch(() => undefined);
    });
    command.reject(new Error("Stream isn't writeable and enableOfflineQueue options is false"));
    return command.promise;
  }

  /** A hook may clean up with a client that the code under test has closed. */
  private answerClosed(command: Command): unknown {
    const name = command.name.toLowerCase();
    if (name === 'flushall' || name === 'flushdb') hostOf(this).run(this.condition?.select ?? this.options.db!, [name]);
    if (name === 'flushall' || name === 'flushdb' || name === 'quit') command.resolve('OK');
    // Libraries compare the message, so the advice is its cause.
    else command.reject(new Error('Connection is closed.', { cause: new Error(AFTER_CLOSE) }));
    return command.promise;
  }

  /** A test can advance its timers before the reply has had its microtask. */
  private deliverBeforeTimeout(command: Command): void {
    const { reject } = command;
    command.reject = (error) => {
      if (error.message === 'Command timed out') this.instantSocket?.deliver();
      reject(error);
    };
  }

  private emitStatuses(): void {
    while (this.unsentEvents.length > 0) this.emit(...this.unsentEvents.shift()!);
  }

  /** ioredis calls `then` of the result. Unlike that of a promise, it hands the socket over at once. */
  private openSocket(): { then(use: (socket: InstantSocket) => void): unknown } {
    const host = hostOf(this);
    const { password, username } = this.options;
    const login = password && host.checksPasswordOf(username) ? [username || 'default', password] : null;
    try {
      if (login !== null) host.checkLogin(login[0], login[1]);
    } catch (error) {
      return Promise.reject(new ReplyError((error as Error).message));
    }
    const socket = host.connect(() => this.commandQueue.length > 0);
    socket.once('close', () => {
      if (host.hasStopped) this.disconnect();
    });
    this.instantSocket = socket;
    return {
      // oxlint-disable-next-line unicorn/no-thenable
      then: (use) => {
        use(socket);
        this.shakeHands(login);
      },
    };
  }

  /** This takes the place of the handshake of ioredis, which waits for its replies. */
  private shakeHands(login: string[] | null): void {
    const { connectionName, stringNumbers } = this.options;
    const { protocol, replyMapping, select } = this.condition!;
    const send = (name: string, ...args: (string | number)[]): void => {
      const command = new Command(name, args);
      command.promise.catch((error) => this.silentEmit('error', error));
      this.deliverBeforeTimeout(command);
      void super.sendCommand(command);
    };
    this.resetCommandQueue();
    void new DataHandler(this, { stringNumbers, replyMapping });
    this.setStatus('connect');
    this.status = 'ready';
    if (login !== null) send('auth', ...login);
    if (protocol === 3) send('hello', protocol);
    if (select) send('select', select);
    // Redis refuses other names, and ioredis ignores the refusal.
    if (connectionName && /^[!-~]+$/.test(connectionName)) send('client', 'setname', connectionName);
    readyHandler(this, () => this.flushOfflineQueue())();
  }
}

/** One server has all keys. As in ioredis-mock it is that of `new Redis()`, with which suites remove their keys. */
export class MemoryCluster extends MemoryRedis {
  declare private members: MemoryRedis[];

  constructor(
    private readonly startupNodes: readonly ClusterNode[],
    options: ClusterOptions = {},
  ) {
    if (!Array.isArray(startupNodes)) throw new CacheError('BAD_SETTING', 'a Cluster takes a list of nodes');
    const { data, ...redisOptions } = options.redisOptions ?? {};
    super({ data, ...redisOptions, ...options, redisOptions });
    this.isCluster = true;
    const ofMembers = { lazyConnect: true, [DATA_ADDRESS]: addressOf(this.options) };
    this.members = startupNodes.map((node) => new MemoryRedis(ofMembers, node, redisOptions));
  }

  /** The first node counts as the master, so that a scan of all masters finds each key once. */
  nodes(role = 'all'): MemoryRedis[] {
    const { members } = this;
    const found = { all: [...members], master: members.slice(0, 1), slave: members.slice(1) }[role];
    if (found === undefined) throw new Error(`Invalid role "${role}". Expected "all", "master" or "slave"`);
    return found;
  }

  override duplicate(nodes: readonly ClusterNode[] = [], override: ClusterOptions = {}): MemoryCluster {
    const options = { ...this.options, ...override.redisOptions, ...override } as ClusterOptions;
    return new MemoryCluster(nodes.length > 0 ? nodes : this.startupNodes, options);
  }

  refreshSlotsCache(callback?: () => void): void {
    if (callback !== undefined) inMicrotask(callback);
  }

  /** The pipeline of a cluster would look for the node of its slot. */
  override pipeline(...args: unknown[]): object {
    return Object.assign(super.pipeline(...args), { isCluster: false });
  }

  override multi(...args: unknown[]): object {
    return Object.assign(super.multi(...args), { isCluster: false });
  }
}

export function hostOf(client: { readonly options: object }): Host {
  return hostAt(addressOf(client.options));
}

function addressOf(options: RedisOptions & { [DATA_ADDRESS]?: string }): string {
  return options[DATA_ADDRESS] ?? (options.path || `${options.host || 'localhost'}:${options.port || 6379}`);
}

/** Unlike an assignment, this also works where the target inherits a getter. */
export function defineFields<Target>(target: Target, fields: object): Target {
  return Object.defineProperties(target, Object.getOwnPropertyDescriptors(fields));
}
