/**
 * The check of both sides before a dual write begins.
 */
import { CacheError } from '../../base';
import { addressText } from '../../net';
import type { Mirror } from './mirror';
import { allEnded } from './servers/server-client';
import { findingText, surveyMove } from './survey/survey';

const SAMPLE_MS = 200;

/** Rejects if a dual write must not begin. A wrong address or direction would otherwise delete data. */
export async function checkSides({ dualWrite, endpoint, node, own, topology, view }: Mirror): Promise<void> {
  const masters = await allEnded(
    own.servers.map(async ({ client }) => {
      const [setting] = await client.send([['CONFIG', 'GET', 'databases']]);
      const databases = (Array.isArray(setting) && Number(setting[1])) || null;
      return { id: client.member.id, info: await client.info('all'), databases };
    }),
  );
  const findings = await surveyMove(node.world, endpoint, {
    ...dualWrite,
    address: addressText(dualWrite),
    topology: topology!,
    view,
    masters,
    proxyRunIds: await node.proxyRunIds(),
    sampleMs: SAMPLE_MS,
  });
  const obstacles = findings.filter(({ level }) => level === 'obstacle');
  if (obstacles.length > 0) throw new CacheError('REPLY', obstacles.map(findingText).join('. Also, '));
  for (const finding of findings) if (finding.level === 'warning') node.world.log('warning', findingText(finding));
}
