/**
 * A cluster in this process whose groups a test chooses, with two proxies and cachectl.
 */
import { expect } from 'vitest';
import type { MoveListReply } from '../../../src/nodes/config';
import { slotOf } from '../../../src/slots';
import { addressOf, startControl } from '../../nodes/mirror/stage';
import { startPeers, type Settings } from '../../nodes/proxy/over-tcp';
import type { Peer } from '../../nodes/server/replicas';

export async function startMoveStage(proxy: Settings = {}) {
  const { config, ctl, follows, must, startProxy } = await startControl({ isPatient: true, proxy });
  const proxies: Peer[] = [];
  let groups = 0;

  /** The first group gets all slots, and then the proxies start. */
  async function addGroup<Server extends Peer>(servers: readonly Server[]): Promise<Server> {
    await must(`groups create ${++groups}`);
    for (const server of servers) await must(`groups add ${groups} ${addressOf(server)}`);
    if (groups === 1) await must('slots spread 1');
    while (proxies.length < 2) proxies.push(await startProxy());
    return servers[0];
  }

  const ours = (count = 1, settings: Settings = {}) => startPeers(count, { ...follows, ...settings });
  const list = async (): Promise<MoveListReply> => JSON.parse((await ctl('moves --json')).slice(2));
  const waitsBecause = (reason: RegExp) => expect.poll(async () => (await list()).moves[0]?.why).toMatch(reason);
  const ownerOf = (key: string) => config.plane.state.view.ownerOf(slotOf(key))!.id;
  return {
    addGroup,
    config,
    ctl,
    list,
    must,
    ours,
    ownerOf,
    proxies,
    waitsBecause,
  };
}

export async function fill(peer: Peer, count: number, prefix = 'key:', value = 'v'): Promise<void> {
  await Promise.all(Array.from({ length: count }, (_, i) => peer.say('SET', `${prefix}${i}`, value)));
}
