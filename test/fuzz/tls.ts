/**
 * Fuzzes the TLS addon. In a round, a client of node:tls talks to a session in memory. Its bytes arrive in random pieces,
 * and in some rounds one of them is changed. Then the functions are called with wrong arguments of all kinds.
 */
import assert from 'node:assert/strict';
import { Duplex } from 'node:stream';
import tls from 'node:tls';
import type { Random } from '../../src/base';
import { contextOf, ENDED, FAILED, loadTlsAddon, type TlsAddon } from '../../src/net/native/tls-addon';
import { TlsCodec } from '../../src/net/native/tls-connection';
import { anyServerTls } from '../net/authority';
import { until } from '../harness/until';
import { wrongArguments } from './wrong-arguments';

const CALLS = 1000;
const SIGNATURES = [
  ['context', 'nnnnnbbbbbb'],
  ['open', 'n'],
  ['decrypt', 'nbnnbbt'],
  ['encrypt', 'nbnnb'],
  ['notifyClose', 'nb'],
  ['greet', 'nb'],
  ['failure', 'n'],
] as const;

export class TlsTrial {
  private readonly addon: TlsAddon;
  private readonly codec: TlsCodec;
  private readonly settings = anyServerTls();

  constructor(folder?: string) {
    this.addon = loadTlsAddon(folder);
    this.codec = new TlsCodec(this.addon);
  }

  async round(random: Random): Promise<void> {
    const { addon } = this;
    const context = contextOf(addon, this.settings);
    const own = [context, addon.open(context), addon.open(context)];
    if (random.below(2) === 0) addon.free(context);
    await this.echo(own[1], random);
    const next = wrongArguments(random, own, []);
    for (let i = 0; i < CALLS; i++) {
      const [name, kinds] = random.below(300) === 0 ? ['free', 'n'] : SIGNATURES[random.below(SIGNATURES.length)];
      const result: unknown = Reflect.apply(addon[name as 'open'], null, next(kinds));
      if (name === 'open' || name === 'context') own.push(result as number);
    }
    for (const id of own) addon.free(id);
  }

  /** The session must return what the client has sent; after a changed byte, only a beginning of it. */
  private async echo(session: number, random: Random): Promise<void> {
    const { addon, plain, records, counts } = this.codec;
    const sent = Buffer.from(Uint8Array.from({ length: 1 + random.below(100_000) }, () => random.below(256)));
    const isDamaged = random.below(2) === 0;
    let untilDamage = isDamaged ? random.below([400, sent.length][random.below(2)]) : Infinity;
    let state = 0;
    const reply = (count: number): unknown => count > 0 && wire.push(Buffer.from(records.subarray(0, count)));
    const wire: Duplex = new Duplex({
      read() {},
      write(chunk: Buffer, _encoding, done) {
        if (untilDamage >= 0 && untilDamage < chunk.length) chunk[untilDamage] ^= 1 + random.below(255);
        untilDamage -= chunk.length;
        for (let start = 0, end; start < chunk.length && state !== FAILED && state !== ENDED; start = end) {
          end = Math.min(chunk.length, start + 1 + random.below([9, 999, 65_536][random.below(3)]));
          state = addon.decrypt(session, chunk, start, end, plain, records, counts);
          reply(counts[1]);
          if (counts[0] > 0) reply(addon.encrypt(session, plain, 0, counts[0], records));
        }
        done();
      },
    });
    const maxVersion = random.below(2) === 0 ? 'TLSv1.2' : 'TLSv1.3';
    const client = tls.connect({ socket: wire, rejectUnauthorized: false, maxVersion });
    const chunks: Buffer[] = [];
    client.on('data', (chunk: Buffer) => chunks.push(chunk)).on('error', () => undefined);
    client.end(sent);
    // After a changed length, the session may wait for bytes that never come.
    await until(() => (isDamaged ? untilDamage < 0 : Buffer.concat(chunks).length === sent.length && state === ENDED));
    client.destroy();
    const received = Buffer.concat(chunks);
    assert.ok(received.equals(sent.subarray(0, received.length)), 'the session has returned other bytes');
  }
}
