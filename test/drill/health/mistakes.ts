/**
 * Usual mistakes and faults, each with the finding that must name it.
 */
import { randomBytes } from 'node:crypto';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { killAll, startAll } from '../../harness/cluster';
import type { Node } from '../../harness/node';
import { insist } from '../../harness/until';
import { Authority, type Issued } from '../../net/authority';
import type { SecureCluster } from './secure-cluster';

export interface Scene {
  readonly cluster: SecureCluster;
  readonly master: Node;
  readonly replicas: readonly Node[];
  readonly proxy: Node;
  /** A config server that does not lead. */
  readonly follower: Node;
}

export interface Mistake {
  /** This must match `<severity> <role> <kind>: <problem> <remedy>` of a finding. */
  readonly finding: RegExp;
  /** Whether the proxy of the scene must leave its load balancer. The other one must stay in any case. */
  readonly takesProxyOut?: boolean;
  /** Makes the mistake, and resolves with its remedy. */
  make(scene: Scene): Promise<() => Promise<unknown>>;
}

type Victims = (scene: Scene) => readonly Node[];
const REPLICA: Victims = ({ replicas }) => replicas.slice(0, 1);
const REPLICAS: Victims = ({ replicas }) => replicas;
const PROXY: Victims = ({ proxy }) => [proxy];
const FOLLOWER: Victims = ({ follower }) => [follower];

function killed(victims: Victims, finding: RegExp): Mistake {
  return {
    finding,
    async make(scene) {
      await killAll(victims(scene));
      return () => startAll(victims(scene));
    },
  };
}

function withFlags(victims: Victims, flags: string | ((scene: Scene) => string[]), finding: RegExp): Mistake {
  return {
    finding,
    async make(scene) {
      await scene.cluster.restart(victims(scene), ...(typeof flags === 'string' ? flags.split(' ') : flags(scene)));
      return () => scene.cluster.restart(victims(scene));
    },
  };
}

function withCertificate(victims: Victims, issue: (cluster: SecureCluster) => Issued, finding: RegExp): Mistake {
  const flagsOf = ({ cert, key }: Issued): string[] => ['--tls-cert-file', cert, '--tls-key-file', key];
  return withFlags(victims, ({ cluster }) => flagsOf(issue(cluster)), finding);
}

function filledTo(share: number, finding: RegExp): Mistake {
  return {
    finding,
    async make({ cluster, master, proxy }) {
      await cluster.tell(proxy, 'SET', 'filling', randomBytes(3e6));
      const [, used] = /used_memory_dataset:(\d+)/.exec(String(await cluster.tell(master, 'INFO', 'memory')))!;
      await cluster.tell(master, 'CONFIG', 'SET', 'maxmemory', Math.floor(Number(used) / share));
      return () => cluster.tell(master, 'CONFIG', 'SET', 'maxmemory', 0);
    },
  };
}

export const MISTAKES: Readonly<Record<string, Mistake>> = {
  'a replica is killed': killed(REPLICA, /^warning replica down: .*nothing listens/),
  'a proxy has a wrong server-password': {
    ...withFlags(
      PROXY,
      '--server-password wrong',
      /^critical proxy unreachable: .*refuses the password.*server-password/,
    ),
    takesProxyOut: true,
  },
  'all members are killed': killed(({ master, replicas }) => [master, ...replicas], /^critical master down: /),
  'a proxy lacks tls-servers': {
    ...withFlags(PROXY, '--tls-servers no', /^critical proxy unreachable: .*TLS.*tls-servers/),
    takesProxyOut: true,
  },
  'all replicas have a wrong masterauth': withFlags(
    REPLICAS,
    '--masterauth wrong',
    /^warning replica no-link: .*refuses the password.*masterauth/,
  ),
  'a replica has a wrong requirepass': withFlags(
    REPLICA,
    '--requirepass other',
    /^warning replica unobserved: .*requirepass/,
  ),
  'a replica lacks tls-replication': withFlags(
    REPLICA,
    '--tls-replication no',
    /^warning replica no-link: .*tls-replication/,
  ),
  'the certificate of a replica has expired': withCertificate(
    REPLICA,
    ({ authority }) => authority.issue('expired', '', 0),
    /^warning replica down: .*certificate has expired/,
  ),
  'the memory is full': filledTo(1.01, /^critical master memory-full: .*maxmemory/),
  'a replica has a wrong port in config-servers': withFlags(
    REPLICA,
    ({ proxy }) => ['--config-servers', proxy.address],
    /^warning replica no-lease: .*not a config server/,
  ),
  'the replicas are dead and the master is silent': {
    finding: /^critical master (down|no-master): /,
    async make({ master, replicas }) {
      await killAll(replicas);
      await master.freeze();
      return () => {
        master.thaw();
        return startAll(replicas);
      };
    },
  },
  'a config server has a wrong server-password': withFlags(
    FOLLOWER,
    '--server-password wrong',
    /^warning config unreachable: .*password.*server-password/,
  ),
  'a config server is killed': killed(FOLLOWER, /^warning config config-down: .*If one more fails/),
  'a config server has a wrong cluster-secret': withFlags(
    FOLLOWER,
    '--cluster-secret wrong',
    /^warning config config-down: .*cluster-secret/,
  ),
  'a proxy is killed': { ...killed(PROXY, /^warning proxy proxy-down: /), takesProxyOut: true },
  'a proxy has a wrong config-password': {
    ...withFlags(PROXY, '--config-password wrong', /^healthy config .*wrong password.*config-password/),
    takesProxyOut: true,
  },
  'a replica has a wrong config-password': withFlags(
    REPLICA,
    '--config-password wrong',
    /^warning replica no-lease: .*refuses the password.*config-password/,
  ),
  'a certificate ends in two days': withCertificate(
    PROXY,
    ({ authority }) => authority.issue('short'),
    /^warning proxy certificate-ends: /,
  ),
  'a certificate is of another authority': withCertificate(
    REPLICA,
    ({ directory }) => new Authority(directory, 'other').issue('foreign'),
    /^warning replica down: .*does not trust/,
  ),
  'a certificate is only for servers': withCertificate(
    REPLICA,
    ({ authority }) => authority.issue('server-only', '', 20, 'extendedKeyUsage=serverAuth'),
    /^warning replica no-lease: .*certificate/,
  ),
  'the memory is nearly full': filledTo(0.95, /^warning master memory-low: .*95 %/),
  'all replicas have the priority 0': withFlags(
    REPLICAS,
    '--replica-priority 0',
    /^warning master no-failover: .*replica-priority/,
  ),
  'failovers are paused': {
    finding: /^warning cluster failover-paused: .*failover resume/,
    async make({ cluster: { control } }) {
      await control.send(['FAILOVER', 'PAUSE'], 'with-id');
      return () => control.send(['FAILOVER', 'RESUME'], 'with-id');
    },
  },
  'a replica cannot save': {
    finding: /^warning replica saves-fail: .*snapshot/,
    async make({ cluster, replicas: [replica] }) {
      const path = join(replica.dir, 'dump.rdb');
      const save = () => insist('a save begins', () => cluster.tell(replica, 'BGSAVE'));
      // Otherwise it would refuse PING too, which has a finding of its own.
      await cluster.tell(replica, 'CONFIG', 'SET', 'stop-writes-on-bgsave-error', 'no');
      rmSync(path, { force: true });
      mkdirSync(path);
      await save();
      return () => {
        rmSync(path, { recursive: true });
        return save();
      };
    },
  },
  'an application has a wrong password': {
    finding: /^healthy proxy \S+ It keeps refusing .*ACL LOG/,
    async make({ cluster, proxy }) {
      const client = await cluster.connect(proxy);
      const trying = setInterval(() => void client.command('AUTH', 'wrong').catch(() => undefined), 500).unref();
      return () => {
        clearInterval(trying);
        return client.close();
      };
    },
  },
  'the master wants more replicas than there are': {
    finding: /^critical proxy clients-fail: .*NOREPLICAS/,
    async make({ cluster, master, proxy }) {
      const client = await cluster.connect(proxy);
      await cluster.tell(master, 'CONFIG', 'SET', 'min-replicas-to-write', 5);
      const writing = setInterval(() => void client.command('INCR', 'count').catch(() => undefined), 100).unref();
      return async () => {
        await cluster.tell(master, 'CONFIG', 'SET', 'min-replicas-to-write', 0);
        clearInterval(writing);
        await client.close();
      };
    },
  },
};
