/**
 * A cluster with two groups, two proxies and a mirror in this process, and cachectl for it.
 */
import { expect, onTestFinished } from 'vitest';
import { runProgram } from '../../../src/programs/ctl/program';
import { ConfigNode, configSettings, ProxyNode, proxySettings, realWorld } from '../../../src/public';
import { MirrorNode, mirrorSettings } from '../../../src/nodes/mirror';
import { connectTo } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { startPeers, type Settings } from '../proxy/over-tcp';
import type { Peer } from '../server/replicas';

export const addressOf = ({ port }: { port: number }): string => `127.0.0.1:${port}`;

async function run<Node extends { start(): Promise<void>; stop(): Promise<void> }>(node: Node): Promise<Node> {
  await node.start();
  onTestFinished(() => node.stop());
  return node;
}

export function startMirror(given: Settings) {
  const settings = mirrorSettings();
  settings.assign({ dir: makeFolder(), ...given });
  return run(new MirrorNode(realWorld(), settings));
}

/** Returns a cachectl that resolves with the exit code and all output. */
export function ctlOf(servers: string) {
  return async (line: string): Promise<string> => {
    let text = '';
    const add = (part: string): void => void (text += part);
    const code = await runProgram(['--servers', servers, ...line.split(' ')], { out: add, err: add });
    // Whether this line is printed depends on the speed of the machine.
    return `${code} ${text.replace(/^waiting for \S+ to answer [A-Z]+\n/gm, '').trim()}`;
  };
}

/** A config server, and cachectl for it. */
export async function startControl(given: { proxy?: Settings; isPatient?: boolean } = {}) {
  const [ofConfig, configPort] = [configSettings(), freePort()];
  ofConfig.assign({ port: configPort, bind: '127.0.0.1', dir: makeFolder() });
  const config = await run(new ConfigNode(realWorld(), ofConfig));
  const follows = { 'config-servers': addressOf({ port: configPort }) };

  const ctl = ctlOf(follows['config-servers']);
  const must = async (line: string) => expect(await ctl(line)).toMatch(/^0 /);

  async function startProxy() {
    const [settings, port] = [proxySettings(), freePort()];
    settings.assign({ ...follows, port, bind: '127.0.0.1', 'enable-debug-command': 'yes', ...given.proxy });
    const node = await run(new ProxyNode(realWorld(), settings));
    const client = await connectTo(port);
    const peer: Peer = { port, say: (...words) => client.command(...words), stop: () => node.stop() };
    await peer.say('DBSIZE');
    return { ...peer, node };
  }

  // All nodes share this process, which a large workload stops for so long that a master would be replaced.
  if (given.isPatient) await must('settings set down-after-ms 10000');
  return { config, configPort, ctl, follows, must, startProxy };
}

export async function startStage(given: { mirror?: Settings; proxy?: Settings; isPatient?: boolean } = {}) {
  const { config, configPort, ctl, follows, must, startProxy } = await startControl(given);
  const show = async () => JSON.parse((await ctl('dualwrite show --json')).slice(2));
  const shows = (fields: object) => expect.poll(show).toMatchObject(fields);

  const addMirror = () => startMirror({ ...follows, ...given.mirror });

  // The third server is the replica of the first.
  const [mirror, servers] = [await addMirror(), await startPeers(3, follows)];
  for (const group of [1, 2]) await must(`groups create ${group}`);
  for (const [i, server] of servers.entries()) await must(`groups add ${1 + (i % 2)} ${addressOf(server)}`);
  await must('slots spread 1 2');
  const proxies = [await startProxy(), await startProxy()];
  for (const key of 'abcd') await proxies[0].say('DEL', key);

  async function begin(direction: 'from' | 'to', external: { port: number }): Promise<void> {
    await must(`dualwrite start --${direction} ${addressOf(external)}`);
    // On a busy machine, the copy of large values takes longer than a poll waits by default.
    await expect.poll(show, { timeout: 120_000 }).toMatchObject({ state: 'following', problem: '' });
  }
  const isVerified = async () => expect(await ctl('dualwrite verify')).toMatch(/^0 (?:.*\n)*0 differing keys of [1-9]/);
  return {
    begin,
    config,
    configPort,
    ctl,
    isVerified,
    mirror,
    must,
    proxies,
    servers,
    show,
    shows,
    startMirror: addMirror,
  };
}

/**
 * Sends writes that must not be lost, repeated or reordered. `check` stops them and compares the data with the replies.
 */
export function startWriters(proxies: readonly Peer[]) {
  let isOver = false;
  const pushed: string[] = [];
  const counts = Array.from({ length: 50 }, () => 0);
  const writers = [...proxies, ...proxies].map(async (proxy, writer) => {
    for (let i = 0; !isOver; i++) {
      const element = `${writer} ${i} ${Math.random()}${Math.random()}${Math.random()}`;
      pushed[Number(await proxy.say('RPUSH', 'log', element)) - 1] = element;
      await proxy.say('INCR', `count:${i % counts.length}`);
      counts[i % counts.length]++;
      await proxy.say('EVAL', "redis.call('set',KEYS[1]..'undeclared',ARGV[1],'ex',100)", '1', `{${i % 7}}`, element);
    }
  });
  const ended = Promise.allSettled(writers);
  onTestFinished(() => void (isOver = true));
  return {
    advance: async () => {
      const wanted = pushed.length + 500;
      await Promise.race([...writers, expect.poll(() => pushed.length, { timeout: 30_000 }).toBeGreaterThan(wanted)]);
    },
    async check(peer: Peer) {
      isOver = true;
      expect((await ended).filter(({ status }) => status === 'rejected')).toEqual([]);
      const read = () =>
        Promise.all([peer.say('LRANGE', 'log', '0', '-1'), ...counts.map((_, i) => peer.say('GET', `count:${i}`))]);
      await expect
        .poll(read, { timeout: 30_000 })
        .toEqual([pushed, ...counts.map((count) => (count === 0 ? null : String(count)))]);
    },
  };
}
