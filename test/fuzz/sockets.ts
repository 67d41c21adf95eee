/**
 * Fuzzes the native transport. One half of a round calls the addon with wrong arguments of all kinds. The other half
 * writes, pauses and closes connections at random, mostly from within handlers, and checks every byte that arrives.
 *
 * Each round also runs one of tls.ts. The seed fixes the choices; the kernel's timing may still differ between runs.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import * as net from 'node:net';
import { openAddon, Output, Random } from '../../src/base';
import type { Connection, ConnectionHandler } from '../../src/net';
import { loadAddon, type Addon } from '../../src/net/native/addon';
import type { MemoryAddon } from '../../src/net/native/memory-addon';
import { NativeNetwork } from '../../src/net/native/network';
import { until } from '../harness/until';
import { TlsTrial } from './tls';
import { wrongArguments } from './wrong-arguments';

const ANY_PORT = { host: '127.0.0.1', port: 0 };
const CALLS = 2000;
const STEPS = 400;
const PAIRS = 8;
/** Every stream repeats this. */
const PERIOD = 65_521;
const WRITE_BYTES_MAX = 1_500_000;

export class SocketTrial {
  calls = 0;
  bytes = 0;
  private readonly addon: Addon;
  private readonly memory: MemoryAddon;
  private readonly network: NativeNetwork;
  private readonly pattern = Buffer.alloc(PERIOD + WRITE_BYTES_MAX);
  private readonly tls: TlsTrial;

  /** @param folder instead of that of the prebuilt addons */
  constructor(folder?: string) {
    this.addon = loadAddon(() => undefined, folder);
    this.memory = openAddon('memory', folder);
    this.network = new NativeNetwork(folder);
    this.tls = new TlsTrial(folder);
    const random = new Random(0);
    this.pattern.fill(Uint8Array.from({ length: PERIOD }, () => random.below(256)));
  }

  /** Returns the fault, or null. */
  async round(seed: number): Promise<string | null> {
    try {
      // libuv opens a spare descriptor with its first socket.
      if (this.calls === 0) await this.converse(new Random(seed));
      const descriptors = readdirSync('/proc/self/fd');
      await this.callAtRandom(new Random(seed));
      await this.converse(new Random(seed));
      await this.tls.round(new Random(seed));
      assert.deepEqual(readdirSync('/proc/self/fd'), descriptors, 'a descriptor was left open, or closed by mistake');
      return null;
    } catch (error) {
      return (error as Error).stack!;
    }
  }

  private async callAtRandom(random: Random): Promise<void> {
    const server = net.createServer({ pauseOnConnect: true }).listen(ANY_PORT);
    await once(server, 'listening');
    const peer = net.connect((server.address() as net.AddressInfo).port, ANY_PORT.host);
    const [[accepted]] = await Promise.all([once(server, 'connection'), once(peer, 'connect')]);
    const foreign: number[] = [server, peer, accepted].map((each) => each._handle.fd);
    const own = foreign.map((fd) => this.addon.adopt(fd));
    const pick = <T>(values: readonly T[]): T => values[random.below(values.length)];
    const next = wrongArguments(random, own, foreign);
    for (let i = 0; i < CALLS; i++, this.calls++) {
      const [name, kinds] = random.below(300) === 0 ? (['close', 'n'] as const) : pick(SIGNATURES);
      const args = next(kinds);
      // Any socket of the process can be adopted, also that of its standard output.
      if (name === 'adopt' && !foreign.includes(args[0] as number)) args[0] = pick([-1, 2 ** 32 + 1]);
      const result: unknown = Reflect.apply(this.addon[name], null, args);
      if (name === 'adopt' || name === 'accept') own.push(result as number);
      if (i % 10 === 0) assert.ok(Reflect.apply(this.memory.dropPages, null, next('b')) <= 0);
      if (i % 100 === 0)
        assert.ok(Reflect.apply(this.memory.populateLater, null, [...next('b'), pick([() => 0, 0])]) <= 0);
      if (name !== 'address') assert.ok(Number.isInteger(result), `${name} returned ${String(result)}`);
    }
    for (const fd of own) this.addon.close(fd);
    for (const socket of [peer, accepted]) socket.destroy();
    await once(server.close(), 'close');
  }

  private async converse(random: Random): Promise<void> {
    const ends: Stream[] = [];
    let steps = 0;
    let connecting = 0;
    const open = (connection: Connection, stream = new Stream(this.pattern, step)): Stream => {
      ends.push(stream.attach(connection));
      return stream;
    };
    const listener = await this.network.listen(ANY_PORT, {}, open);
    const dial = (): void => {
      const stream = new Stream(this.pattern, step);
      connecting++;
      this.network.connect(listener.address, stream, (connection) => (connecting--, open(connection, stream)));
    };
    function step(): void {
      if (ends.length === 0 || steps++ >= STEPS) return;
      const end = ends[ends.length - 1 - random.below(Math.min(ends.length, 2 * PAIRS))];
      const choice = random.below(100);
      if (choice < 60) end.send(1 + random.below([10, 5000, 70_000, WRITE_BYTES_MAX][choice % 4]), choice < 40);
      else if (choice < 75) end.connection.pauseReading();
      else if (choice < 94) end.connection.resumeReading();
      else if (choice < 97) dial();
      else end.close((['end', 'finish', 'destroy'] as const)[choice - 97]);
      if (choice % 3 === 0) step();
    }
    for (let i = 0; i < PAIRS; i++) dial();
    await until(() => (step(), steps >= STEPS && connecting === 0 && ends.length % 2 === 0));
    for (const end of ends) end.connection.resumeReading();
    const peerOf = (end: Stream) =>
      ends.find(
        ({ localAddress, connection }) =>
          localAddress === end.connection.remoteAddress && connection.remoteAddress === end.localAddress,
      );
    await until(() =>
      ends.every((end) => end.isOver || (peerOf(end)?.isOver === false && peerOf(end)?.sent === end.got)),
    );
    for (const end of ends) end.close('destroy');
    await listener.close();
    await until(() => ends.every((end) => end.closings > 0));
    for (const end of ends) {
      assert.deepEqual([end.faults, end.closings, end.keptWrites], [[], 1, 0]);
      this.bytes += end.got;
    }
  }
}

const SIGNATURES = [
  ['adopt', 'n'],
  ['accept', 'n'],
  ['collect', 'tb'],
  ['receive', 'nb'],
  ['send', 'nbnn'],
  ['send', 'nbnn'],
  ['sendAll', 'ntb'],
  ['watch', 'nn'],
  ['tune', 'nn'],
  ['address', 'nx'],
  ['shutDown', 'x'],
] as const;

/** One end of a connection. Both directions carry the pattern. */
class Stream implements ConnectionHandler {
  connection!: Connection;
  localAddress = '';
  sent = 0;
  got = 0;
  keptWrites = 0;
  closings = 0;
  isOver = false;
  readonly faults: string[] = [];

  constructor(
    private readonly pattern: Buffer,
    private readonly step: () => void,
  ) {}

  attach(connection: Connection): this {
    return Object.assign(this, { connection, localAddress: connection.localAddress });
  }

  send(length: number, usesOutput: boolean): void {
    const bytes = this.pattern.subarray(this.sent % PERIOD, (this.sent % PERIOD) + length);
    this.sent += length;
    if (usesOutput) {
      const out = new Output();
      out.constant(bytes);
      out.flush(this.connection);
    } else if (!this.connection.write(bytes, () => this.keptWrites--)) {
      this.keptWrites++;
    }
  }

  close(how: 'end' | 'finish' | 'destroy'): void {
    this.isOver = true;
    this.connection[how]();
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    const at = this.got % PERIOD;
    if (this.pattern.compare(buffer, start, end, at, at + end - start) !== 0) this.faults.push(`bytes at ${this.got}`);
    if (this.closings > 0) this.faults.push('bytes after the end');
    this.got += end - start;
    this.step();
  }

  drained(): void {
    this.step();
  }

  closed(): void {
    this.isOver = true;
    this.closings++;
    this.step();
  }
}
