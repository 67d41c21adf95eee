/**
 * A cluster on virtual time that has only its settings. Its data nodes are like pods: all have the same port under their
 * own names, and each run may have another address.
 */
import { expect } from 'vitest';
import { Random } from '../../../src/base';
import type { ShapeReply } from '../../../src/nodes/config';
import type { Reply } from '../../../src/resp';
import { VirtualStage } from '../moves/virtual-stage';
import { Server, type GroupLayout } from '../../sim/real-nodes/process';

const PORT = 6379;
export const KEYS = Array.from({ length: 40 }, (_, i) => `key:${i}`);

export function idOf({ settings }: Server): string {
  return `${settings['announce-host']}:${PORT}`;
}

export class Pods extends VirtualStage {
  files: GroupLayout['files'] = 'rdb';

  /** Makes a node with a new address and an empty disk. */
  pod(group: number, ordinal: number, settings: Server['settings'] = {}): Server {
    const server = new Server(this, group, this.servers.length + 1, {
      priorities: [],
      files: this.files,
      hasQuorum: false,
    });
    Object.assign(
      server.settings,
      { group, 'announce-host': `g${group}-${ordinal}`, 'replica-announce-port': PORT },
      settings,
    );
    this.servers.push(server);
    return server;
  }

  /** Starts nodes, and lets their names lead to them. */
  async run(...servers: Server[]): Promise<void> {
    for (const server of servers) if (!server.isReady) server.start();
    await this.runUntil(() => servers.every(({ isReady }) => isReady));
    const { listeners } = this.network;
    for (const server of servers) listeners.set(idOf(server), listeners.get(server.address)!);
  }

  /** Starts the nodes of the initial shape, and writes {@link KEYS}. */
  async install(): Promise<Server[]> {
    const groups = Number(this.configSettings.groups ?? 1);
    const replicas = Number(this.configSettings.replicas ?? 0);
    for (let group = 1; group <= groups; group++) for (let i = 0; i <= replicas; i++) this.pod(group, i);
    await this.run(...this.servers);
    await this.awaitMembers(...this.servers);
    await this.write('first');
    return [...this.servers];
  }

  async awaitMembers(...servers: Server[]): Promise<void> {
    const isAtWork = (server: Server): boolean => {
      const { controlPlane, gate, replication, runId } = server.node;
      const record = this.state.members.get(idOf(server));
      if (record?.runId !== runId || record.unconfirmedSince !== undefined) return false;
      return controlPlane!.duty === 'serve' ? gate === null : replication.replicaRole.isConnected;
    };
    await this.waitOut(() => (servers.every(isAtWork) ? null : 'a node is not at work'), 20_000);
  }

  /** Gives a node the files of a single server that has {@link KEYS}. */
  async fill(server: Server): Promise<void> {
    const settings = { ...server.settings };
    Object.assign(server.settings, { group: 0, 'config-servers': [] });
    await this.run(server);
    await this.tell(server, ...KEYS.map((key) => `SET ${key} alone`), 'SAVE');
    server.kill();
    Object.assign(server.settings, settings);
  }

  async write(value: string): Promise<void> {
    expect(new Set(await this.viaProxy(...KEYS.map((key) => `SET ${key} ${value}`)))).toEqual(new Set(['OK']));
    await this.runFor(20);
  }

  /** The different values of {@link KEYS}. */
  async values(): Promise<Reply[]> {
    return [...new Set(await this.viaProxy(...KEYS.map((key) => `GET ${key}`)))];
  }

  /** Why a node is still no member after a while. */
  async reasonOf(server: Server): Promise<string | undefined> {
    await this.runFor(2000);
    const { waiting } = (await this.ask('SHAPE', 'GET')) as ShapeReply;
    return waiting.find(({ id }) => id === idOf(server))?.reason;
  }

  protected override async form(): Promise<void> {
    for (const each of [...this.configs, this.proxies[0]]) each.start();
    await this.runUntil(() => this.leader !== undefined);
  }
}

export async function play(
  settings: Pods['configSettings'],
  scenario: (pods: Pods) => Promise<void>,
  seed = Number(process.env['SEED'] ?? 1),
): Promise<void> {
  const layout = { latencyMs: 0.2, clockSpread: 0, groups: [], owners: [], settings: {}, hasMirror: false };
  const pods = new Pods(new Random(seed), layout, process.env['TRACE'] ? console.log : null);
  pods.configSettings = settings;
  let played: Promise<void> | undefined;
  const { fault } = await pods.simulate(seed, () => (played = scenario(pods)));
  await played;
  expect(fault).toBeNull();
}
