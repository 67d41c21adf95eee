/**
 * Installation: the programs of this host, and the command that starts a node with them.
 */
import { join } from 'node:path';
import { CacheError, replaceFile, type World } from '../../base';
import { isOutdatedVersion, OLDEST_VERSION } from '../../slots';
import { balancerCommand, syncBackends } from './balancers/balancers';
import type { BalancerNode } from './balancers/engine';
import { configurationText } from './node-settings';
import { writeTlsFiles } from './node-tls';
import type { NodeSpec } from './protocol';
import { readEnd } from './state-files';

export interface Programs {
  /** The executable of Node. */
  readonly nodePath: string;
  /** The flags of Node for proxies, data nodes and config servers. */
  readonly nodeFlags?: readonly string[];
  /** The folder dist/bin of the agent's own package. */
  readonly programs: string;
}

export class Installation {
  constructor(
    private readonly world: World,
    readonly address: string,
    readonly directory: string,
    private readonly own: Programs,
    readonly haproxy: string | null,
    /** Returns lines for the end of a node's configuration, where they override the others. */
    private readonly laterLines: (spec: NodeSpec) => string = () => '',
  ) {}

  directoryOf(node: string): string {
    return join(this.directory, 'nodes', node);
  }

  /** The installed releases that a node may be given. A node that has an older one already keeps it. */
  releases(): string[] {
    return this.world.files.list(join(this.directory, 'releases')).filter((name) => {
      const { files } = this.world;
      const programs = this.programsOf(name);
      try {
        const { version } = JSON.parse(String(readEnd(files, join(programs, '../../package.json')))) as {
          version: string;
        };
        return !isOutdatedVersion(version) && files.size(join(programs, 'cache-server.js')) !== null;
      } catch {
        return false;
      }
    });
  }

  /** @throws CacheError BAD_SETTING if a program of the node is missing */
  check({ release, balancer }: NodeSpec): void {
    if (release !== '' && !this.releases().includes(release)) {
      throw new CacheError(
        'BAD_SETTING',
        `the release ${JSON.stringify(release)} is not installed, or is older than ${OLDEST_VERSION}`,
      );
    }
    if (balancer?.engine === 'haproxy' && this.haproxy === null) {
      throw new CacheError('BAD_SETTING', 'HAProxy is not installed');
    }
  }

  /** Writes the configuration file of a node, and returns the command that starts it. */
  configure(spec: NodeSpec): string[] {
    if (spec.kind === 'balancer') return balancerCommand(this.balancerOf(spec));
    const directory = this.directoryOf(spec.id);
    const path = join(directory, 'node.conf');
    writeTlsFiles(this.world.files, spec, directory);
    replaceFile(this.world.files, path, configurationText(spec, this.address, directory) + this.laterLines(spec));
    const { nodePath, nodeFlags = [] } = this.own;
    return [nodePath, ...nodeFlags, join(this.programsOf(spec.release), `cache-${spec.kind}.js`), path];
  }

  syncBackends(spec: NodeSpec): Promise<void> {
    return syncBackends(this.balancerOf(spec));
  }

  private balancerOf(spec: NodeSpec): BalancerNode {
    const { world, address, haproxy, own } = this;
    const directory = this.directoryOf(spec.id);
    const programs = this.programsOf(spec.release);
    return { world, spec, address, directory, nodePath: own.nodePath, programs, haproxy };
  }

  private programsOf(release: string): string {
    return release === ''
      ? this.own.programs
      : join(this.directory, 'releases', release, 'node_modules/slotcache/dist/bin');
  }
}
