/**
 * A connector for ioredis whose sockets are connections in memory.
 */
import { Duplex } from 'node:stream';
import { CacheError } from '../base';
import type { MemoryEnd } from '../net';

/** The base class that ioredis declares has private members, so no other type can be assigned to it. */
export type ConnectorClass = new (options: unknown) => never;

class MemorySocket extends Duplex {
  constructor(private readonly memory: MemoryEnd) {
    super({ allowHalfOpen: false });
    memory.attach({
      received: (buffer, start, end) => this.push(buffer.subarray(start, end)),
      closed: () => this.push(null),
    });
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.memory.connection.write(chunk);
    done();
  }

  override _final(done: () => void): void {
    this.memory.connection.end();
    this.resume();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.memory.connection.destroy();
    done(error);
  }

  setNoDelay(): void {}
  setKeepAlive(): void {}

  ref(): void {}
  unref(): void {}
}

/** A client ends with its server instead of reconnecting, so that a forgotten one keeps no test running. */
export function connectorClass(open: () => MemoryEnd, isRunning: () => boolean): ConnectorClass {
  return class MemoryConnector {
    private socket: MemorySocket | null = null;

    /** @param options those that the client uses */
    constructor(private readonly options: { retryStrategy: unknown }) {}

    check(): boolean {
      return true;
    }

    async connect(): Promise<MemorySocket> {
      if (!isRunning()) throw new CacheError('CONNECT_FAILED', 'the server has stopped');
      this.socket = new MemorySocket(open());
      return this.socket.once('close', () => {
        if (!isRunning()) this.options.retryStrategy = null;
      });
    }

    disconnect(): void {
      this.socket?.end();
    }
  } as unknown as ConnectorClass;
}
