/**
 * A cluster on virtual time for scenarios of moves. Group 1 owns all slots at first.
 */
import { expect } from 'vitest';
import { Random } from '../../../src/base';
import { ReplyError, type Reply } from '../../../src/resp';
import { slotOf } from '../../../src/slots';
import { Cluster, type Layout } from '../../sim/real-nodes/cluster';
import type { GroupLayout, Server } from '../../sim/real-nodes/process';
import { send } from '../../sim/real-nodes/script';

/** The slot of all keys with the tag `{t}`. */
export const SLOT = slotOf('t');

export class VirtualStage extends Cluster {
  /** Sends lines over one connection, and returns the replies with errors as texts. */
  async tell({ port }: { readonly port: number }, ...lines: string[]): Promise<Reply[]> {
    let replies = null as Reply[] | null;
    const commands = lines.map((line) => line.split(' '));
    send(this.outside, port, commands, (all) => (replies = all));
    await this.runUntil(() => replies !== null, 20_000, `no reply to ${lines[0]}`);
    return replies!.map((reply) => (reply instanceof ReplyError ? reply.message : reply));
  }

  /** Runs commands at a group that does not own their keys, which a loaded file could have brought there. */
  async plantStrays(server: Server, ...lines: string[]): Promise<void> {
    const { slotGate } = server.node;
    server.node.slotGate = null;
    await this.tell(server, ...lines);
    server.node.slotGate ??= slotGate;
  }

  viaProxy(...lines: string[]): Promise<Reply[]> {
    return this.tell(this.proxies[0], ...lines);
  }

  async move(slots: string | number, group: number): Promise<void> {
    await this.ask('SLOTS', 'MOVE', slots, group);
    await this.awaitMoves();
  }

  async awaitMoves(): Promise<void> {
    const isIdle = (): boolean => this.state.moves!.queue.length + this.view.leftovers.length === 0;
    await this.runUntil(isIdle, 60_000, 'the moves do not end');
  }

  /** Saves, and returns a function that restarts the server from the files of this moment. */
  async backUp(server: Server): Promise<() => Promise<void>> {
    await this.tell(server, 'SAVE');
    const disk = server.disk.crash(this.random, 'process');
    return async () => {
      server.kill();
      server.disk = disk;
      await this.recover();
    };
  }
}

type Options = Partial<Pick<GroupLayout, 'files' | 'priorities'> & Pick<Layout, 'settings' | 'latencyMs'>>;

export async function play(options: Options, scenario: (stage: VirtualStage) => Promise<void>): Promise<void> {
  const { files = 'rdb', latencyMs = 0.2, priorities = [100], settings = {} } = options;
  const groups = [priorities, priorities, [100]].map((each) => ({ priorities: each, files, hasQuorum: false }));
  const layout = { latencyMs, clockSpread: 0, groups, owners: [1], settings, hasMirror: false };
  const stage = new VirtualStage(new Random(1), layout, null);
  let played: Promise<void> | undefined;
  const { fault } = await stage.simulate(1, () => (played = scenario(stage)));
  await played;
  expect(fault).toBeNull();
}
