/**
 * Real client libraries, which a test drives command by command. So pacing and judging are written only once.
 *
 * Each language has a program in programs/. It gets a port to listen on, and the file of an authority or '' for no TLS.
 * Each connection to it stands for one client, which is created at its first command. A request is the line
 * `library route host port verb key`, and the reply is a line with the value, or with `-` and an error.
 *
 * SLOTCACHE_CLIENTS names further programs, as `library=path` with blanks between.
 */
import { connect } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Child } from '../../harness/child';
import { freePort } from '../../harness/ports';
import { compileClients } from '../compiled-clients';

/** `proxy` is the library's client for one server. The others are its cluster client, and say where it reads. */
export type Route = 'proxy' | 'masters' | 'replicas';
export type Seed = { readonly host: string; readonly port: number };
export type Send = (verb: 'get' | 'incr', key: string) => Promise<string>;

export const NO_REPLY = '-the client hangs, or its program has ended';

const { SLOTCACHE_CLIENTS = '', SLOTCACHE_PYTHON = 'python3' } = process.env;
const sourceOf = (name: string) => join(import.meta.dirname, 'programs', name);

export class Libraries {
  private readonly commands: Record<string, readonly string[]>;
  private readonly running = new Map<readonly string[], { child: Child; port: number }>();

  /** Compiles the programs. */
  constructor() {
    const { go, java } = compileClients(sourceOf(''));
    const node = [process.execPath, sourceOf('client.mjs')];
    this.commands = {
      ioredis: node,
      'node-redis': node,
      GLIDE: node,
      BullMQ: node,
      'redis-py': [SLOTCACHE_PYTHON, sourceOf('client.py')],
      phpredis: ['php', sourceOf('client.php')],
      redisc: go,
      Jedis: java,
    };
    for (const [, library, path] of SLOTCACHE_CLIENTS.matchAll(/(\S+)=(\S+)/g)) this.commands[library] = [path];
  }

  /** BullMQ is left out, because it can only count. */
  get names(): string[] {
    return Object.keys(this.commands).filter((name) => name !== 'BullMQ');
  }

  /** What the programs have printed that have ended by themselves. */
  get crashes(): string[] {
    return [...this.running.values()].filter(({ child }) => !child.isAlive).map(({ child }) => child.log);
  }

  async start(authority = ''): Promise<void> {
    // Go finds its authority there. Python would otherwise read all those of the system for each connection.
    const env = { ...process.env, SSL_CERT_FILE: authority };
    for (const command of new Set(Object.values(this.commands))) {
      const port = freePort();
      this.running.set(command, {
        port,
        child: new Child([...command, String(port), authority], { env, detached: true }),
      });
    }
    await Promise.all([...this.running.values()].map(({ child }) => child.says(/listening/)));
  }

  /** Commands that still wait get NO_REPLY. */
  stop(): void {
    // The signal goes to the process group, because PHP forks.
    for (const { child } of this.running.values()) if (child.isAlive) process.kill(-child.pid, 'SIGKILL');
    this.running.clear();
  }

  open(library: string, route: Route, { host, port }: Seed): Send {
    const socket = connect(this.running.get(this.commands[library])!.port, '127.0.0.1').on('error', () => undefined);
    const lines = createInterface(socket)[Symbol.asyncIterator]();
    return (verb, key) => {
      socket.write(`${library} ${route} ${host} ${port} ${verb} ${key}\n`);
      return lines.next().then(
        ({ value }) => value ?? NO_REPLY,
        () => NO_REPLY,
      );
    };
  }
}
