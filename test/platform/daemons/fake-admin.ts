/**
 * The admin's end of the agents' protocol, for one agent, with the epoch and the ids of commands in the hands of a test.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import {
  AGENT_PATHS,
  POLL_MS,
  type AgentCommand,
  type CommandOutcome,
  type NodeStatus,
  type PollRequest,
} from '../../../src/platform/agent';
import { type JoinRequest } from '../../../src/platform/agent/protocol';

export const TOKEN = 'join-token';
const HOST = { name: 'h1', zone: 'z1', business: 'shared' };

export class FakeAdmin {
  url = '';
  epoch = 1;
  /** An admin of 0.6.0 tells none. */
  version: string | undefined;
  poll: PollRequest | null = null;
  token = TOKEN;
  key = '';
  private wake = (): void => {};
  private readonly pending = new Map<string, { command: AgentCommand; settle(outcome: CommandOutcome): void }>();
  private readonly server;

  constructor(private readonly tls?: { cert: Buffer; key: Buffer }) {
    const serve = (request: IncomingMessage, response: ServerResponse): void => {
      this.answer(request).then(
        ([status, body]) => response.writeHead(status).end(JSON.stringify(body)),
        () => response.destroy(),
      );
    };
    this.server = tls === undefined ? createServer(serve) : createSecureServer(tls, serve);
  }

  async listen(): Promise<this> {
    await once(this.server.listen(this.url === '' ? 0 : Number(new URL(this.url).port), '127.0.0.1'), 'listening');
    const { port } = this.server.address() as AddressInfo;
    this.url = `${this.tls === undefined ? 'http' : 'https'}://127.0.0.1:${port}`;
    return this;
  }

  close(): void {
    this.server.close();
    this.server.closeAllConnections();
  }

  /** Repeats the command until it has an outcome. Rejects with its error. */
  send(command: AgentCommand, id: string = randomUUID()): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.pending.set(id, {
        command,
        settle: (outcome) => ('error' in outcome ? reject(new Error(outcome.error)) : resolve(outcome.result)),
      });
      this.wake();
    });
  }

  statusOf(node: string): NodeStatus | undefined {
    return this.poll?.report.nodes.find(({ id }) => id === node);
  }

  private async answer(request: IncomingMessage): Promise<[status: number, body: object]> {
    const body = await json(request);
    if (request.url === AGENT_PATHS.join) {
      if ((body as JoinRequest).token !== this.token)
        return [401, { code: 'unauthorized', detail: 'the token is unknown' }];
      this.key = (body as JoinRequest).key;
      return [200, HOST];
    }
    if (request.headers.authorization !== `Bearer ${this.key}`) return [401, { code: 'unauthorized', detail: 'no' }];
    if (request.url === AGENT_PATHS.outcome) {
      const outcome = body as CommandOutcome;
      this.pending.get(outcome.id)?.settle(outcome);
      this.pending.delete(outcome.id);
      return [200, {}];
    }
    const poll = (this.poll = body as PollRequest);
    const unsent = () =>
      [...this.pending].filter(([id]) => !poll.working.includes(id)).map(([id, { command }]) => ({ id, command }));
    this.wake();
    if (unsent().length === 0) {
      await new Promise<void>((resolve) => {
        this.wake = resolve;
        setTimeout(resolve, POLL_MS).unref();
      });
    }
    const { epoch, version } = this;
    return [200, { version, epoch, host: HOST, commands: unsent(), auditHead: `head-${epoch}`, copies: [] }];
  }
}
