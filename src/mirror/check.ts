/**
 * The check of both sides before a dual write begins.
 */
import { CacheError } from '../base';
import { addressText } from '../net';
import type { Mirror } from './mirror';
import { allEnded, databasesIn } from './servers/server-client';

/** Rejects if a dual write must not begin. A wrong address or direction would otherwise delete data. */
export async function checkSides({ dualWrite, external, node, own, secondary }: Mirror): Promise<void> {
  const [{ client }] = external.servers;
  const info = await client.info();
  const ownInfos = await allEnded(own.servers.map((server) => server.client.info()));
  const ownRuns = [...ownInfos.map((each) => each.get('run_id')), ...(await node.proxyRunIds())];
  if (ownRuns.includes(info.get('run_id'))) throw client.failure('it belongs to this cluster');
  if (info.get('role') === 'slave') throw client.failure('it is a replica');
  const hasKeys = (secondary === own ? ownInfos : [info]).some((each) => databasesIn(each).length > 0);
  if (hasKeys && !dualWrite.isForced) {
    const target = secondary === own ? 'this cluster' : addressText(dualWrite);
    throw new CacheError(
      'REPLY',
      `${target} has keys, which would be replaced by those of the source; FORCE does it anyway`,
    );
  }
}
