/**
 * A real redis-server as our replica over TLS: after a lost connection it gets the rest of the stream, not a snapshot.
 */
import { afterEach, describe, expect, it } from 'vitest';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { until } from '../../harness/until';
import { Authority, hasOpenssl } from '../../net/authority';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { digestOf, infoOf, stopLater, OwnPeer, RedisPeer, stopAll, untilEqual, untilLinked } from './replicas';

const CUTS = Number(process.env.CUTS ?? 4);

afterEach(stopAll);

describe.skipIf(oracleVersion === null || !hasOpenssl)('a redis-server that replicates from us over TLS', () => {
  it(
    'synchronizes partially after each cut',
    async () => {
      const folder = makeFolder();
      const authority = new Authority(folder, 'authority');
      const { cert, key } = authority.issue('node');
      const files = { 'tls-cert-file': cert, 'tls-key-file': key, 'tls-ca-cert-file': authority.cert };
      const tlsPort = freePort();
      const master = stopLater(await OwnPeer.start({ ...files, 'tls-port': String(tlsPort) }));
      const words = Object.entries(files).flatMap(([name, path]) => [`--${name}`, path]);
      const replica = stopLater(await RedisPeer.start(['--tls-replication', 'yes', ...words]));
      await replica.say('REPLICAOF', '127.0.0.1', String(tlsPort));
      await untilLinked(replica);
      for (let cut = 1; cut <= CUTS; cut++) {
        for (const session of master.node.sessions.values()) if (session.isReplica) session.kill();
        await master.say('SET', `key ${cut}`, 'x'.repeat(5000));
        await until(`partial sync ${cut}`, async () => Number(await infoOf(master, 'sync_partial_ok')) >= cut);
      }
      await untilEqual(master, replica);
      expect(await digestOf(replica)).toBe(await digestOf(master));
      expect(await infoOf(master, 'sync_full')).toBe('1');
    },
    20_000 + 3000 * CUTS,
  );
});
