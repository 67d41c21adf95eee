/**
 * ServerProcess: the server under test, as a process: cache-server, or redis-server for comparison. Both take
 * the same flags and print the same line when they are ready.
 */
import { realTimers } from '../../src/base';
import { Client } from '../../src/net';
import { Child, READY } from '../harness/child';
import { freePort } from '../harness/ports';
import { PATIENCE_MS, within } from '../harness/until';

/** The server under test: a program and the arguments before its settings. */
export interface Target {
  readonly name: string;
  readonly command: readonly string[];
  /** Whether a broken promise is a failure. A peer is only measured. */
  readonly isOurs: boolean;
}

export type Policy = 'always' | 'everysec' | 'no';
export const POLICIES: readonly Policy[] = ['always', 'everysec', 'no'];

/** Settings by name. A list is passed as several arguments. */
export type Settings = Readonly<Record<string, string | readonly string[]>>;

const HOST = '127.0.0.1';

export function ourTarget(script: string): Target {
  return { name: 'cache-server', command: [process.execPath, script], isOurs: true };
}

export const PEER: Target = { name: 'redis-server', command: ['redis-server'], isOurs: false };

/** Settings of a server that keeps an append-only file and rewrites it often. */
export function appendOnlySettings(dir: string, policy: Policy): Settings {
  return {
    dir,
    appendonly: 'yes',
    appendfsync: policy,
    save: '',
    'auto-aof-rewrite-min-size': '2mb',
    'enable-debug-command': 'yes',
  };
}

export class ServerProcess extends Child {
  constructor(
    target: Target,
    settings: Settings,
    readonly port = freePort(),
  ) {
    const flags = Object.entries({ ...settings, port: String(port), bind: HOST });
    super([...target.command, ...flags.flatMap(([name, value]) => [`--${name}`, ...[value].flat()])]);
  }

  /** Resolves when the server accepts connections. Rejects, with its log, if it does not start or takes too long. */
  static async start(target: Target, settings: Settings, port?: number): Promise<ServerProcess> {
    const server = new ServerProcess(target, settings, port);
    if (await server.isReadyWithin(PATIENCE_MS)) return server;
    await server.kill();
    throw new Error(`${target.name} did not start:\n${server.log}`);
  }

  isReadyWithin(limitMs: number): Promise<boolean> {
    return within(this.says(READY), limitMs).then(
      () => true,
      () => false,
    );
  }

  connect(): Promise<Client> {
    return Client.connect({ host: HOST, port: this.port }, realTimers);
  }
}
