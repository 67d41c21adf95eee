/**
 * One real cache-agent with a fake admin, on a loopback address of its own.
 */
import { randomInt } from 'node:crypto';
import { readdirSync, readFileSync, readlinkSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { NodeKind, NodeSpec, NodeStatus } from '../../../src/platform/agent';
import type { Client } from '../../../src/net';
import { connectTo, Daemon } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { TOKEN, type FakeAdmin } from './fake-admin';

export const SOON = { timeout: 30_000, interval: 20 };

export class AgentHost {
  readonly address = `127.${randomInt(1, 255)}.${randomInt(1, 255)}.1`;
  readonly directory = realpathSync(makeFolder());
  agent!: Daemon;
  private nextPort = 16_000;

  constructor(public admin: FakeAdmin) {}

  launch(...words: string[]): Daemon {
    const common = ['--admin', this.admin.url, '--bind', this.address, '--dir', this.directory];
    return new Daemon('dist/bin/cache-agent.js', [...common, ...words]);
  }

  /** Resolves after the first poll. */
  async start(...words: string[]): Promise<void> {
    this.agent = this.launch('--join-token', TOKEN, ...words);
    await this.agent.says(/Ready to accept/);
    this.admin.poll = null;
    await expect.poll(() => this.admin.poll, SOON).not.toBeNull();
  }

  async crashAndStart(): Promise<void> {
    await this.agent.kill('SIGKILL');
    await this.start();
  }

  spec(id: string, kind: NodeKind, settings: NodeSpec['settings'] = {}): NodeSpec {
    return { id, kind, port: this.nextPort++, metricsPort: this.nextPort++, release: '', chargeBytes: 0, settings };
  }

  /** Resolves with the pid. */
  async ensure(spec: NodeSpec): Promise<number> {
    await this.admin.send({ does: 'ensure', spec });
    return this.processesOf(spec.id)[0];
  }

  async shows(node: string, status: Partial<NodeStatus>): Promise<void> {
    await expect.poll(() => this.admin.statusOf(node), SOON).toMatchObject(status);
  }

  async connect({ port, settings }: NodeSpec): Promise<Client> {
    const client = await connectTo({ host: this.address, port });
    if ('requirepass' in settings) await client.command('AUTH', settings.requirepass[0]);
    return client;
  }

  async ask(spec: NodeSpec, ...words: (string | number)[]): Promise<string> {
    const client = await this.connect(spec);
    return String(await client.command(...words).finally(() => client.close()));
  }

  pathOf(node: string, file = ''): string {
    return join(this.directory, 'nodes', node, file);
  }

  /** How often a daemon was started in the directory of this node. */
  startsOf(node: string): number {
    return readFileSync(this.pathOf(node, 'node.log'), 'utf8').split(' is starting, ').length - 1;
  }

  /** The processes that work in the directory of this node; of all nodes for ''. */
  processesOf(node: string): number[] {
    const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
    return pids.filter((pid) => {
      try {
        return `${readlinkSync(`/proc/${pid}/cwd`).replace(' (deleted)', '')}/`.startsWith(`${this.pathOf(node)}/`);
      } catch {
        return false;
      }
    });
  }

  /** The agent must have ended. */
  async clear(): Promise<void> {
    this.admin.close();
    const killAll = (): number[] => this.processesOf('').filter((pid) => kill(pid));
    await expect.poll(killAll, SOON).toEqual([]);
  }
}

export function isFrozen(pid: number): boolean {
  return /^State:\tT/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
}

function kill(pid: number): boolean {
  try {
    return process.kill(pid, 'SIGKILL');
  } catch {
    return false;
  }
}
