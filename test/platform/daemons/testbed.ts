/**
 * A real cache-admin and real agents on simulated hosts (a1, a2, b1, … in the zones a, b, c), and cachectl for them.
 * Needs a build.
 */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { resolve } from 'node:path';
import type { ClusterDescription } from '../../../src/platform/admin';
import type { ApiRequest } from '../../../src/platform/api';
import { runProgram } from '../../../src/programs/ctl/program';
import { SimulatedPlatform, type SimulationOptions } from '../../../src/programs/local/simulated-platform';

export interface Outcome {
  readonly exitCode: number;
  readonly out: string;
  readonly err: string;
}

export class Testbed extends SimulatedPlatform {
  constructor(options: Partial<SimulationOptions> = {}) {
    super({
      programs: resolve('dist/bin'),
      network: `127.${randomInt(16, 250)}.${randomInt(256)}`,
      hostsPerZone: 2,
      port: 0,
      hostMemory: '4gb',
      ...options,
    });
  }

  static async start(options: Partial<SimulationOptions> = {}): Promise<Testbed> {
    const testbed = new Testbed(options);
    try {
      await testbed.start();
    } catch (error) {
      await testbed.stop();
      throw error;
    }
    return testbed;
  }

  /** Runs cachectl. @param line its arguments, as a list or separated by blanks */
  async attempt(line: string | readonly string[], { token = this.token, password = '' } = {}): Promise<Outcome> {
    let [out, err] = ['', ''];
    const words = typeof line === 'string' ? line.split(' ') : line;
    const exitCode = await runProgram(['--admin', this.url, '--token', token, '--timeout', '60', ...words], {
      out: (text) => (out += text),
      err: (text) => (err += text),
      password: async () => password,
    });
    return { exitCode, out, err };
  }

  /** Like `attempt`, but must succeed. Resolves with the output. */
  async cachectl(line: string | readonly string[]): Promise<string> {
    const { err, exitCode, out } = await this.attempt(line);
    if (exitCode !== 0) throw new Error(`cachectl ${String(line)} ended with ${exitCode}:\n${out}${err}`);
    return out;
  }

  send<Answer>({ body, method, path }: ApiRequest<Answer>): Promise<Answer> {
    return this.request(`${method} ${path}`, body);
  }

  cluster(name: string): Promise<ClusterDescription> {
    return this.call('GET /clusters/{cluster}', { cluster: name });
  }

  /** Kills the admin or an agent. `launch` starts it again. */
  async kill(name: string): Promise<void> {
    const child = this.children.get(name)!;
    if (child.kill('SIGKILL')) await once(child, 'exit');
  }
}
