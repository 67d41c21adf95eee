/** Documents go to a real Valkey with its JSON module and come back, as payloads and as the commands of a transfer. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Bytes, Random, realTimers } from '../../../src/base';
import { Client } from '../../../src/net';
import { decodeReply, replyEnd } from '../../../src/resp';
import { NO_EXPIRY, SnapshotWalk, TransferFormat } from '../../../src/storage';
import { Dumps } from '../../../src/storage/rdb/dumps';
import { ROOT } from '../../../src/values/json/document/reader';
import { NamedOracleStage } from '../../compatibility/transcripts/named-oracle';
import { KEY, Modelled, openIn, randomJson, TINY } from './model';

const valkey = new NamedOracleStage(2, 'valkey-9.1 json');

describe.skipIf(valkey.skipped !== null)('with valkey-json', () => {
  let client: Client;

  beforeAll(async () => {
    await valkey.open();
    client = await Client.connect({ host: '127.0.0.1', port: valkey.port }, realTimers, {}, { binary: true });
  });
  afterAll(async () => {
    await client.close();
    await valkey.close();
  });

  test.each([
    ['a payload', Infinity],
    ['parts', 0],
  ])('a document that is sent in %s comes back unchanged', async (_what, elements) => {
    const subject = new Modelled(1, TINY);
    const { keyspace } = subject;
    const dumps = new Dumps(keyspace);
    for (let round = 0; round < 200; round++) {
      subject.set(randomJson(new Random(round), round));
      const walk = new SnapshotWalk(keyspace, new TransferFormat(keyspace), { elements, nodes: 0 });
      walk.run(() => false);
      const replies: Promise<unknown>[] = [];
      const bytes = walk.out.take();
      for (let start = 0, end; start < bytes.length; start = end) {
        end = replyEnd(bytes, start, bytes.length);
        replies.push(client.command(...(decodeReply(bytes, start, end, { binary: true }) as Buffer[])));
      }
      await Promise.all(replies);
      const payload = (await client.command('DUMP', KEY.toString())) as Buffer;
      expect(dumps.open(new Bytes(payload)) && dumps.restore(Infinity)).toBe(true);
      dumps.store(keyspace.database(0), KEY, NO_EXPIRY);
      dumps.discard();
      expect(openIn(keyspace).values.text(ROOT).toString()).toBe(subject.text);
    }
  });
});
