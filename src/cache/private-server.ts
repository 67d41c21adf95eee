/**
 * PrivateServer: the server of a cache with `private: true`. It is one of the test kit, runs in this process, and follows the clock of the test.
 * All opens of one project and name share it, and it ends with the last of them. Only this process knows its password.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { createServer, type AddressInfo } from 'node:net';
import { pipeline, type Duplex } from 'node:stream';
import { CacheError, ignore, KIB, MIB, packagePath, realTimers, testBeds, type TestBedLink } from '../base';
import type { Server } from '../parts/external/connect';
import type { Checked } from './options';

const HOST = '127.0.0.1';
const DEFAULT_BYTES = 256 * MIB;

/** What this file uses of a `TestServer`. The kit is loaded by its path, so that no bundle of an application gets it. */
interface Kit extends TestBedLink {
  command(...words: unknown[]): unknown;
  connector(): new (options: object) => { connect(): Promise<Duplex> };
  unref(): void;
  stop(): Promise<void>;
}

const running = new Map<string, { readonly started: ReturnType<typeof start>; users: number; maxBytes: number }>();

export class PrivateServer {
  server: Server = { address: { host: HOST, port: 0 }, database: 0, user: '', password: '', usesTls: false };
  private readonly id: string;
  private readonly shared;

  constructor(private readonly options: Checked) {
    this.id = `${options.name} ${options.project}`;
    this.shared = running.get(this.id) ?? { started: start(), users: 0, maxBytes: DEFAULT_BYTES };
    this.shared.users++;
    this.shared.maxBytes = options.maxmemory ?? this.shared.maxBytes;
    running.set(this.id, this.shared);
  }

  get maxBytes(): number {
    return this.shared.maxBytes;
  }

  async reach<Result>(connect: () => Promise<Result>): Promise<Result> {
    const { maxBytes, options } = this;
    const { kit, password, port } = await this.shared.started;
    const compression =
      options.compression === undefined ? [] : ['value-compression', options.compression ? 'yes' : 'no'];
    kit.command(
      'CONFIG',
      'SET',
      'maxmemory',
      maxBytes,
      'tracking-table-max-keys',
      Math.ceil(maxBytes / KIB),
      ...compression,
    );
    this.server = { ...this.server, address: { host: HOST, port }, password };
    return connect();
  }

  close(): void {
    this.shared.users--;
    if (this.shared.users > 0) return;
    running.delete(this.id);
    this.shared.started.then(({ stop }) => stop()).catch(ignore);
  }
}

/** Its timers keep the process alive, because a loader that hangs may be all that the process waits for. */
export function awaitedClockOf(clock: TestBedLink['clock']): TestBedLink['clock'] {
  const after = (delayMs: number, task: () => void): (() => void) => {
    const cancels = [clock.after(delayMs, task), realTimers.after(delayMs + 100, ignore, true)];
    return () => cancels.forEach((cancel) => cancel());
  };
  return { wallMs: () => clock.wallMs(), after };
}

/** A standalone build may have only those files of the package that its application imports. */
function loadKit(): { startServer: (options: object) => Promise<Kit> } {
  try {
    const path = packagePath('dist/testing/index.cjs');
    return createRequire(path)(path) as ReturnType<typeof loadKit>;
  } catch (cause) {
    const needs = 'a private cache needs the whole package slotcache';
    throw new CacheError('FILE_FAILED', `${needs}: deploy that, or give private: false`, { cause });
  }
}

/** A port of the kit would keep the process alive, so this one passes its connections on. */
async function start() {
  const { startServer } = loadKit();
  const password = randomUUID();
  const settings = { port: 0, requirepass: password, 'maxmemory-policy': 'allkeys-s3fifo', followFakeTimers: true };
  const kit = await startServer(settings);
  const Connector = kit.connector();
  kit.unref();
  const listener = createServer({ noDelay: true }, (socket) => {
    socket.unref().on('error', ignore);
    new Connector({}).connect().then(
      (end) => pipeline(socket, end, socket, ignore),
      () => socket.destroy(),
    );
  });
  await once(listener.listen(0, HOST).unref(), 'listening');
  const { port } = listener.address() as AddressInfo;
  testBeds().set(port, { clock: awaitedClockOf(kit.clock), resetListeners: new Set() });
  const stop = (): Promise<void> => {
    testBeds().delete(port);
    listener.close();
    return kit.stop();
  };
  return { kit, password, port, stop };
}
