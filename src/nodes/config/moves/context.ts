/**
 * MoveContext: what the leader knows about the servers and proxies that moves depend on, and how it reaches them.
 */
import { addressOf } from '../../../net';
import type { ControlHost, LinkReply } from '../control-host';
import type { NodeInfo } from '../failover/info-reader';
import type { LeaseManager } from '../leases/lease-manager';
import { MemberConnection } from '../failover/member-connection';
import type { Monitor } from '../failover/monitor';
import type { MoveCommand } from './records';

/** For so many times `down-after-ms` after a failover, the replicas of a group may be busy with their new master. */
const CALM_FACTOR = 3;
const RELAY_PING_MS = 100;

/** `take` is called if the node answers in time and without an error. */
export type Question = readonly [node: string, words: readonly string[], take: (reply: LinkReply) => void];

export class MoveContext {
  /** How often the limit of a hold has been doubled. The next move inherits it, because the machines are as slow. */
  holdDoublings = 0;
  /** The connections to relays, by address. A relay is in no group, so the monitor does not watch it. */
  private readonly relays = new Map<string, MemberConnection>();

  constructor(
    readonly host: ControlHost,
    readonly monitor: Monitor,
    readonly leases: LeaseManager,
  ) {}

  get nowMs(): number {
    return this.host.world.clock.monotonicMs();
  }

  /** Keeps connections to these relays. Must be called regularly. */
  keepRelaysConnected(addresses: readonly string[]): void {
    const { host, relays } = this;
    const ignore = (): void => undefined;
    for (const [address, connection] of relays)
      if (!addresses.includes(address) && relays.delete(address)) connection.end();
    for (const address of addresses) {
      if (!relays.has(address))
        relays.set(
          address,
          new MemberConnection(host, address, addressOf(address), { alive: ignore, refused: ignore, informed: ignore }),
        );
      relays.get(address)!.tick(this.nowMs, RELAY_PING_MS, host.state.settings['down-after-ms']);
    }
  }

  /** Returns null if the relay does not answer. */
  relayInfo(address: string): NodeInfo | null {
    const connection = this.relays.get(address);
    return connection?.isOpen === true ? connection.info : null;
  }

  /** Sends a command to a member or a relay. */
  ask(address: string, words: readonly (string | number)[], done: (reply: LinkReply | Error) => void): void {
    const relay = this.relays.get(address);
    if (relay === undefined) this.monitor.command(address, words.map(String), done);
    else relay.command(words.map(String), done);
  }

  /** `done` is called once: when all have answered, or after `limitMs`. */
  askAll(questions: readonly Question[], limitMs: number, done: () => void): void {
    let missing = questions.length;
    if (missing === 0) return done();
    const end = (): void => {
      missing = 0;
      cancel();
      done();
    };
    const cancel = this.host.world.timers.after(limitMs, end);
    for (const [node, words, take] of questions)
      this.ask(node, words, (reply) => {
        if (missing === 0) return;
        if (!(reply instanceof Error)) take(reply);
        missing--;
        if (missing === 0) end();
      });
  }

  propose(command: MoveCommand, done: () => void): void {
    this.host.propose(command, `config server ${this.host.id}`, done);
  }

  /** Why nothing may begin or be held in this group, because failovers come first; else ''. */
  groupBlocker(id: number): string {
    const { state } = this.host;
    const group = state.view.group(id)!;
    const endedAtMs = state.reports.filter((report) => report.group === id).at(-1)?.endedAtMs ?? 0;
    if (group.state !== 'serving') return `group ${id} is ${group.state}`;
    if (!this.monitor.status(group.master!.id).isReachable) return `the master of group ${id} does not answer`;
    // Another leader may have ended the change, so only the stored time tells its age.
    const ageMs = Math.abs(this.monitor.clocks.datingMs - endedAtMs);
    return ageMs < CALM_FACTOR * state.settings['down-after-ms'] ? `group ${id} has just changed its master` : '';
  }

  /** Why keys may not pass between these groups now; else ''. */
  pairBlocker(source: number, target: number): string {
    const masterOf = (id: number): string => this.host.state.view.group(id)!.master!.id;
    const blocker = this.groupBlocker(source) || this.groupBlocker(target);
    return blocker || (this.monitor.clocks.whyEarlier(masterOf(target), masterOf(source)) ?? '');
  }

  /** Why not all proxies act by this version of the view; else ''. */
  proxyBlocker(version: number): string {
    const { host, leases } = this;
    if (leases.proxiesBehind(version) === 0) return '';
    const late = [...host.state.proxies.values()].find(({ runId }) => {
      const lease = leases.describe(runId);
      return Number(lease['lease-left-ms']) > 0 && Number(lease['version']) < version;
    });
    return late ? `proxy ${late.address} has not taken the view` : 'a proxy may still have an older view';
  }
}
