/**
 * PUBLISH counts clients and not proxies, wherever it is sent.
 */
import { expect, onTestFinished, test } from 'vitest';
import { startGateway } from 'slotcache';
import { startServer } from 'slotcache/testing';
import { until } from '../../../harness/until';
import { connect } from '../../server/direct/cluster';

test('each way to publish counts the subscribers of all gateways', async () => {
  const server = await startServer();
  const gateways = await Promise.all([0, 1].map(() => startGateway({ servers: [server.url] })));
  onTestFinished(() => Promise.all(gateways.map((gateway) => gateway.stop())).then(() => server.stop()));
  const subscribers = await Promise.all([0, 0, 0, 1, 1].map((i) => connect(gateways[i])));
  for (const { subscribe } of subscribers) {
    for (const command of ['SUBSCRIBE', 'SSUBSCRIBE']) await subscribe(command, 'news');
    await subscribe('PSUBSCRIBE', 'n*');
  }
  const publishers = await Promise.all([...gateways, server].map((place) => connect(place)));
  const expectCounts = async (count: number) => {
    for (const { ask } of publishers) {
      expect(await ask('PUBLISH news x')).toBe(2 * count);
      expect(await ask('SPUBLISH news x')).toBe(count);
      expect(await ask('PUBSUB NUMSUB news')).toEqual(['news', count]);
      expect(await ask('PUBSUB SHARDNUMSUB news')).toEqual(['news', count]);
      expect(await ask("EVAL return(redis.call('PUBLISH','news','x')) 0")).toBe(2 * count);
      expect((await Promise.all(['MULTI', 'PUBLISH news x', 'EXEC'].map(ask)))[2]).toEqual([2 * count]);
    }
  };
  await expectCounts(5);
  for (const i of [0, 3]) await subscribers[i].client.close();
  await until(async () => (await publishers[2].ask('PUBLISH news x')) === 6);
  await expectCounts(3);
});
