/**
 * TopologyWatcher: keeps the topology of an external server current, by asking regularly and on request.
 *
 * The nodes of a cluster learn of a change at different times. So one node is asked until it fails, and the topology does not
 * go back and forth. Sentinels are all asked, and the highest epoch wins: a replaced master goes on accepting writes, so
 * nothing else would tell that an answer is old.
 */
import { pause, type World } from '../../base';
import { addressOf, addressText, type Client } from '../../net';
import type { Endpoint } from './endpoint';
import { Topology } from './topology';

const ASK_EVERY_MS = { cluster: 1000, sentinel: 200 } as const;
const ROUND_GAP_MS = 20;
const ANSWER_MS_MAX = 2000;
/** If an address has not answered within this time, a round goes on without it. */
const PATIENCE_MS = 250;

export class TopologyWatcher {
  /** It is null until the first answer. */
  current: Topology | null = null;
  /** Why the last round got no answer; '' if it got one. */
  problem = '';
  private readonly clients = new Map<string, Client>();
  private readonly questions = new Map<string, Promise<void>>();
  /** The address that gave `current`. */
  private source: string | null = null;
  private lastRound: Promise<void> = Promise.resolve();
  private nextRound: Promise<void> | null = null;
  private cancelAsking: (() => void) | null = null;

  /** The kind of the endpoint's target must not change while this runs. */
  constructor(
    private readonly world: World,
    private readonly endpoint: Endpoint,
    private readonly changed: (topology: Topology) => void,
  ) {}

  /** For a server with one address, `changed` is called at once, and nothing is ever asked. */
  start(): void {
    const { target } = this.endpoint;
    if (target.kind === undefined) return this.adopt(Topology.single(target));
    this.cancelAsking = this.world.timers.every(ASK_EVERY_MS[target.kind], () => void this.refresh());
    void this.refresh();
  }

  stop(): void {
    this.cancelAsking?.();
    this.cancelAsking = null;
    this.keepClients([]);
  }

  /** Resolves after a round that has begun later than this call. It never rejects: see `problem`. */
  refresh(): Promise<void> {
    if (this.isStopped) return Promise.resolve();
    if (this.nextRound === null) {
      this.nextRound = this.lastRound.then(() => this.round());
      this.lastRound = this.nextRound.then(() => pause(this.world.timers, ROUND_GAP_MS));
    }
    return this.nextRound;
  }

  private get isStopped(): boolean {
    return this.cancelAsking === null;
  }

  private async round(): Promise<void> {
    this.nextRound = null;
    if (this.isStopped) return;
    const { target } = this.endpoint;
    const known = [this.source ?? [], this.current?.seeds ?? [], addressText(target), target.seeds ?? []];
    const addresses = [...new Set(known.flat())];
    this.keepClients(target.kind === 'sentinel' ? addresses : addresses.slice(0, 1));
    // An address that has not answered an earlier round is not waited for again, unless there is no other.
    const idle = (): string[] => addresses.filter((address) => !this.questions.has(address));
    if (idle().length === 0) await Promise.any(this.questions.values()).catch(() => undefined);
    try {
      await (target.kind === 'sentinel' ? this.askAll(idle()) : this.askInTurn(idle()));
      this.problem = '';
    } catch (error) {
      this.problem = ((error as AggregateError).errors[0] as Error | undefined)?.message ?? 'no address answers';
    }
  }

  private async askAll(addresses: readonly string[]): Promise<void> {
    const answers = addresses.map((address) => this.ask(address, ({ epoch }) => this.isNews(address, epoch)));
    await Promise.any(answers);
    await Promise.race([Promise.allSettled(answers), pause(this.world.timers, PATIENCE_MS)]);
  }

  /** An epoch falls when an operator sets the Sentinels up again. The one that gave the last answer is believed then. */
  private isNews(address: string, epoch: number): boolean {
    const { current, source } = this;
    if (current === null || address === source) return true;
    return epoch > current.epoch || (epoch === current.epoch && !this.clients.has(source!));
  }

  private async askInTurn(addresses: readonly string[]): Promise<void> {
    const answers: Promise<void>[] = [];
    let answerCount = 0;
    for (const address of addresses) {
      answers.push(this.ask(address, () => ++answerCount === 1));
      await Promise.race([answers.at(-1)!.catch(() => undefined), pause(this.world.timers, PATIENCE_MS)]);
      if (answerCount > 0 || this.isStopped) break;
    }
    await Promise.any(answers);
  }

  private ask(address: string, isWanted: (topology: Topology) => boolean): Promise<void> {
    const answer = this.read(address)
      .finally(() => this.questions.delete(address))
      .then((topology) => {
        if (this.isStopped || !isWanted(topology)) return;
        this.source = address;
        this.adopt(topology);
      });
    this.questions.set(address, answer);
    return answer;
  }

  private async read(address: string): Promise<Topology> {
    const client = this.clients.get(address) ?? (await this.endpoint.connectToSeed(addressOf(address)));
    this.clients.set(address, client);
    if (this.isStopped) this.keepClients([]);
    try {
      return await this.endpoint.readTopology(client, addressOf(address), ANSWER_MS_MAX);
    } catch (error) {
      this.clients.delete(address);
      void client.close();
      throw error;
    }
  }

  private adopt(topology: Topology): void {
    const isNew = topology.signature !== this.current?.signature;
    this.current = topology;
    if (isNew) this.changed(topology);
  }

  private keepClients(addresses: readonly string[]): void {
    for (const [address, client] of this.clients) {
      if (addresses.includes(address)) continue;
      this.clients.delete(address);
      void client.close();
    }
  }
}
