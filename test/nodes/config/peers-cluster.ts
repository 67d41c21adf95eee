/**
 * Cluster: several PeerMesh instances on a VirtualNetwork, for tests.
 */
import { expect } from 'vitest';
import { Random, type Log } from '../../../src/base';
import type { PeerMessage } from '../../../src/parts/peers';
import { PeerMesh, type PeerMeshOptions } from '../../../src/parts/peers/peer-mesh';
import type { PeerSockets } from '../../../src/parts/peers/sockets';
import { VirtualNetwork, type Host } from '../../sim/virtual-network';
import { VirtualTime } from '../../sim/virtual-time';

export const PORT = 7;
const LATENCY_MS_MAX = 2;

/** One mesh per machine, `n1`, `n2` …, with everything that they report. */
export class Cluster {
  readonly time = new VirtualTime();
  readonly network: VirtualNetwork;
  readonly hosts = new Map<number, Host>();
  readonly lines: string[] = [];
  readonly meshes = new Map<number, PeerMesh>();
  /** `to from text` */
  readonly heard: string[] = [];
  /** `at node` */
  readonly gone: string[] = [];
  /** `at node incarnation` */
  readonly incarnations: string[] = [];
  private readonly random: Random;

  constructor(seed: number) {
    this.random = new Random(seed);
    this.network = new VirtualNetwork(this.time, this.random, LATENCY_MS_MAX);
  }

  start(id: number, options: Partial<PeerMeshOptions> = {}): PeerMesh {
    const identity = { id, incarnation: `disk-${id}`, clusterName: 'north', secret: 'of the house', ...options };
    const host = this.network.newHost(id, `n${id}`);
    const { clock, timers } = host.machine;
    const log: Log = (_level, line) => this.lines.push(line);
    const sockets: PeerSockets = {
      requireCertificates: false,
      connect: host.connect,
      listen: (address, accept) => host.listen(address, {}, accept),
    };
    const mesh = new PeerMesh({ clock, timers, random: this.random, log }, identity, sockets);
    mesh.onMessage = (from, message) => this.heard.push(`${id} ${from} ${textOf(message)}`);
    mesh.onGone = (node) => this.gone.push(`${id} ${node}`);
    mesh.onIncarnation = (node, incarnation) => this.incarnations.push(`${id} ${node} ${incarnation}`);
    this.hosts.set(id, host);
    this.meshes.set(id, mesh);
    void mesh.listen({ host: `n${id}`, port: PORT });
    return mesh;
  }

  /** Starts `count` meshes at random moments within `withinMs`. Each follows all others. */
  startAll(count: number, withinMs = 0): void {
    const ids = Array.from({ length: count }, (_, i) => i + 1);
    for (const id of ids) {
      this.time.after(this.random.fraction() * withinMs, () => this.start(id).follow(peers(ids)));
    }
    this.run(withinMs);
  }

  /** Ends the process of a node. It can be started again. */
  kill(id: number): void {
    void this.meshes.get(id)!.close();
    this.hosts.get(id)!.kill('process');
    this.meshes.delete(id);
  }

  run(forMs: number): void {
    this.time.run(forMs);
  }

  mesh(id: number): PeerMesh {
    return this.meshes.get(id)!;
  }

  say(from: number, to: number, text: string): void {
    this.mesh(from).send(to, { kind: 'answer', number: 1, answer: text });
  }

  linesWith(text: string): string[] {
    return this.lines.filter((line) => line.includes(text));
  }

  /** Checks that each two nodes have exactly one connection, and that messages arrive in both directions. */
  expectWhole(): void {
    const ids = [...this.meshes.keys()].sort(upward);
    const others = (id: number): number[] => ids.filter((each) => each !== id);
    expect(ids.map((id) => [...this.mesh(id).connected].sort(upward))).toEqual(ids.map(others));
    expect(this.network.open.size).toBe(ids.length * (ids.length - 1));
    this.heard.length = 0;
    for (const from of ids) for (const to of others(from)) this.say(from, to, 'hello');
    this.run(10);
    const expected = ids.flatMap((from) => others(from).map((to) => `${to} ${from} hello`));
    expect(this.heard.sort()).toEqual(expected.sort());
  }
}

/** The argument for `follow`. */
export function peers(
  ids: readonly number[],
  incarnation = '',
): { id: number; address: string; incarnation: string }[] {
  return ids.map((id) => ({ id, address: `n${id}:${PORT}`, incarnation }));
}

function upward(a: number, b: number): number {
  return a - b;
}

function textOf(message: PeerMessage): string {
  return message.kind === 'answer' ? message.answer : message.kind === 'raft' ? message.message.type : message.kind;
}
