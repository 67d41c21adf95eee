/**
 * The command `npm run bench`; `--help` prints its benches and options.
 *
 * Each bench answers one question by a comparison with a peer in the same run. It prints how it compared, and
 * all figures, including those in which we lose. If a bench cannot run here because a program is missing, it
 * prints one line and the exit status is 1; the other benches still run. A missed target is a result, not a
 * failure.
 */
import { parseArgs } from 'node:util';
import { benchAnalysis } from './analysis';
import { benchBasket } from './basket';
import { benchBuilds } from './builds';
import { benchCluster } from './cluster';
import { benchCollections } from './collections';
import { benchCommands } from './commands';
import { benchConnections } from './connections';
import { benchConsole } from './console';
import { benchControl } from './control';
import { benchDocuments } from './documents';
import { benchDualWrite } from './dual-write';
import { benchExpiry } from './expiry';
import { benchFailover } from './failover';
import { benchAvailability, benchKubernetes, benchOutages, benchStock } from './faults';
import { benchLarge } from './large';
import { benchLibrary } from './library';
import { benchShared } from './shared-cache';
import { benchSharedCosts } from './shared-costs';
import { benchLimits } from './limits';
import { benchMemory } from './memory';
import { benchAutoCompression } from './auto-compression';
import { benchKinds } from './kinds';
import { benchCodec, benchCompression } from './compression';
import { benchMisses } from './misses';
import { benchModules } from './modules';
import { benchMoves } from './moves';
import { unmetNeeds } from './needs';
import { Pages } from './pages';
import { PUBLISHED } from './pages/published';
import { type Section, TABLES_PAGE } from './pages/sections';
import { benchPlatform } from './platform';
import { BenchError, stopAll } from './processes';
import { benchRestore } from './restore';
import { benchProxy } from './proxy';
import { benchProduction } from './rates/production';
import { benchQuorum } from './rates/quorum';
import { benchSaving, benchTails } from './rates/tails';
import { benchReclaim } from './reclaim';
import { benchReplication } from './replication';
import { benchFeatures } from './features';
import { benchGateway } from './gateway';
import { benchScripts } from './scripts';
import { benchSentinel } from './sentinel';
import { benchServer } from './server';
import { benchCliffs } from './size/cliffs';
import { benchCopies } from './size/copies';
import { benchZone } from './size/lost-zone';
import { benchMachines } from './size/machines';
import { benchHuge } from './size/one-node';
import { benchSnapshot } from './snapshot';
import { benchQuiet } from './snapshot-quiet';
import { machine, type Options, renderReport, type Report } from './table';
import { benchTestKit } from './test-kit';
import { benchTeams } from './teams';
import { benchTenants } from './tenants';
import { benchTurns } from './turns';
import { benchUnusual } from './unusual';
import { benchUrl } from './url';
import { benchWays } from './ways';
import { benchWide } from './wide';

const PUBLISHED_NAMES = [...PUBLISHED.keys()].join(', ');

const USAGE = `npm run bench -- [question] [options]

Questions
  basket       CPU in the workloads of applications: cache-server, Redis and Valkey; proxy and server together
  cluster      CPU and memory of all processes of a cluster, idle and under load, beside a Valkey Cluster
  production   three times slotcache node at fixed rates: CPU and latency, beside Valkey with Sentinel, with and without WAIT
  quorum       three times slotcache node: CPU and latency of writes that wait for a replica, beside Valkey with WAIT
  tails        p99.9 in the first seconds, after a promotion, and while a server grows or evicts, beside Valkey
  saving       p99.9 during the first save of ten million keys, beside the time before it and Valkey
  quiet        the median request during a save, and its duration, beside Valkey; the memory of a save whose values change
  ways         CPU of small and large commands through each way into a cluster, beside a Valkey Cluster
  unusual      CPU with unusual data and settings: cache-server and Redis
  server       CPU per operation: cache-server with both transports, Redis and Valkey
  proxy        CPU per operation: cache-proxy with both transports and twemproxy
  connections  new connections, a burst of them, TLS: cache-server with both transports and redis-server
  memory       bytes per key, V8 heap, pauses while loading: cache-server, Redis and Valkey
  compression  what value-compression saves and costs, beside Valkey
  codec        the same for many kinds of value, beside the release in SLOTCACHE_LAST_RELEASE
  auto         the same for its default: memory at the first OOM, and CPU where it cannot gain
  kinds        how much fits of pages, sessions, queues and other kinds of data, beside Valkey
  misses       misses at equal memory, by policy of eviction: cache-server and its peers; the estimates of hits
  reclaim      memory that stays after data or replies were freed: cache-server and redis-server
  expiry       CPU of active expiry, and the expired keys that stay: cache-server, Redis and Valkey
  collections  CPU per operation on hashes, lists, sets, sorted sets: cache-server and redis-server
  commands     CPU per operation on bitmaps, payloads, streams, places, pairs of sets: cache-server and redis-server
  modules      CPU and memory of JSON documents and Bloom filters: cache-server, valkey-json and RedisBloom
  gateway      cache-proxy over two groups: MGET, p99, a frozen server, 10,000 clients, a hot key
  dualwrite    cache-mirror: copying, verifying, and what clients notice of a switch
  moves        moving slots: rate, CPU per key beside MIGRATE, and what clients notice
  features     CPU of PUBLISH, and of GET with tracking or key patterns: cache-server and redis-server
  scripts      CPU of pure computing in Lua: cache-server and lua5.1
  large        memory and pauses of collections of millions of elements: cache-server and redis-server
  wide         memory and CPU of ZUNION of a million keys: cache-server and the newest Redis
  snapshot     saving under load, loading, the append-only file: cache-server and redis-server
  documents    saving and loading a million JSON documents: cache-server, Redis and Valkey
  turns        CPU time of a turn during a save, a full sync and a move
  replication  a master's cost, a full sync, what a replica can do: cache-server and redis-server
  control      the control plane: views, changes, leases, reads, loss of the leader; its idle cost compared with redis-sentinel
  platform     cache-admin and cache-agent: creating a cluster, a killed master or proxy, the cost of an agent
  restore      the restore of a backup: its duration, and the longest stall of cache-admin
  console      the console with 100 clusters and 1,000 simulated nodes: size, first paint, CPU of the browser and of cache-admin
  analysis     speed and memory of the analysis of an RDB file: cachectl and redis-check-rdb
  library      what middleware costs a proxy, and createCache beside lru-cache
  url          CPU of the options of openRedis beside a plain ioredis, and of slotcache run beside HAProxy
  teams        the CPU for the limits of a user, and how closely it keeps to its memory
  tenants      a tenant beside one that makes mistakes, and the CPU for 10,000 tenants
  shared       openCache with four workers and a trace, beside lru-cache and Keyv with Redis
  shared-costs the CPU of openCache beside the last release and ioredis, and its old values
  testing      the test kit: time and memory to start servers and clusters
  sentinel     the time of a failover with Redis Sentinel
  failover     the times of failovers and switches: slotcache node, daemons in three zones, and Sentinel (root)
  stock        the daemons in three zones, with redis-server as the data node (root)
  outages      how long writers wait for a lost master, with default settings
  availability what writers notice of faults that need no failover
  limits       peak memory under hard work, and what a heavy client costs the others
  cliffs       shapes of data in save, load, move and other jobs, at two sizes: CPU, longest turn, extra memory
  copies       the load of ten million keys beside Redis and Valkey; writers during a long full synchronisation
  zone         the config servers of 256 groups that lose a zone
  machines     three times slotcache node with 4 GB: a restart, a crash, a dump and a move (20 GB of memory)
  huge         one node with 16 GiB and over 100 million keys: save, restart, eviction (20 GB of memory)
  kubernetes   restarts, scaling and lost pods of the Helm chart (root on Debian)
  builds       CPU per operation of managed servers and of the proxy, and idle memory: this build and that of --against
  all          all of them except builds

Otherwise the default leaves out the benches from failover on, which run drills.
The documentation has the figures of ${PUBLISHED_NAMES}.
The other benches only print their result.

Options
  --quick      fewer requests and keys: for a first impression, not for publication
  --only TEXT  for basket, unusual, quiet, ways, url, tails and cliffs: the workloads whose name contains TEXT; may be repeated
               for cluster: idle, proxy, file, direct, clients, clients-file or failover
               for quorum: the columns default, async, wait or valkey
               for machines: reboot, crash, dump, move or restart
  --against D  for builds and documents: a built checkout of another version
  --calibrate  the peer against itself: any difference is noise
  --write      put the tables of a published bench into ${TABLES_PAGE}; renew the summary and README
  --renew      measure and write all published benches, in about an hour on a quiet machine. It skips those whose tables
               are already from this source, Node and type of machine, so it continues after an interruption
  --dry-run    print which benches would run and what they lack, and measure nothing
  --help       this text

Programs
  Debian's redis-server, nutcracker, lua5.1, haproxy, gcc, chromium, openssl and iproute2
  for kubernetes, on the PATH: conda-forge's kubernetes-server, kubernetes-client, kubernetes-helm and etcd

Environment
  SLOTCACHE_PEERS  a directory with redis-VERSION/bin/redis-server and valkey-VERSION/bin/valkey-server;
                   the benches measure the newest of each
  SLOTCACHE_JSON_MODULE, SLOTCACHE_BLOOM_MODULE  for modules: the shared libraries of valkey-json and RedisBloom
  SLOTCACHE_TEST_DATA  for misses, compression, auto, kinds and documents: a directory with traces/*.trace.gz and values/*.lines.gz
`;

type Bench = (options: Options) => Promise<Report>;

const DRILLS: ReadonlyMap<string, Bench> = new Map([
  ['failover', benchFailover],
  ['stock', benchStock],
  ['outages', benchOutages],
  ['availability', benchAvailability],
  ['limits', benchLimits],
  ['cliffs', benchCliffs],
  ['copies', benchCopies],
  ['zone', benchZone],
  ['machines', benchMachines],
  ['huge', benchHuge],
  ['kubernetes', benchKubernetes],
]);

const QUESTIONS: ReadonlyMap<string, Bench> = new Map([
  ['basket', benchBasket],
  ['cluster', benchCluster],
  ['production', benchProduction],
  ['quorum', benchQuorum],
  ['tails', benchTails],
  ['saving', benchSaving],
  ['quiet', benchQuiet],
  ['ways', benchWays],
  ['unusual', benchUnusual],
  ['server', benchServer],
  ['proxy', benchProxy],
  ['connections', benchConnections],
  ['memory', benchMemory],
  ['misses', benchMisses],
  ['compression', benchCompression],
  ['codec', benchCodec],
  ['auto', benchAutoCompression],
  ['kinds', benchKinds],
  ['reclaim', benchReclaim],
  ['expiry', benchExpiry],
  ['collections', benchCollections],
  ['commands', benchCommands],
  ['modules', benchModules],
  ['gateway', benchGateway],
  ['dualwrite', benchDualWrite],
  ['moves', benchMoves],
  ['features', benchFeatures],
  ['scripts', benchScripts],
  ['large', benchLarge],
  ['wide', benchWide],
  ['snapshot', benchSnapshot],
  ['documents', benchDocuments],
  ['turns', benchTurns],
  ['replication', benchReplication],
  ['library', benchLibrary],
  ['teams', benchTeams],
  ['url', benchUrl],
  ['tenants', benchTenants],
  ['shared', benchShared],
  ['shared-costs', benchSharedCosts],
  ['testing', benchTestKit],
  ['control', benchControl],
  ['platform', benchPlatform],
  ['restore', benchRestore],
  ['console', benchConsole],
  ['analysis', benchAnalysis],
  ['sentinel', benchSentinel],
  ...DRILLS,
  ['builds', benchBuilds],
]);

function readArguments() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        quick: { type: 'boolean', default: false },
        calibrate: { type: 'boolean', default: false },
        against: { type: 'string' },
        only: { type: 'string', multiple: true },
        write: { type: 'boolean', default: false },
        renew: { type: 'boolean', default: false },
        'dry-run': { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
    });
  } catch (error) {
    throw new BenchError(`${(error as Error).message}\n\n${USAGE}`, { cause: error });
  }
}

async function main(): Promise<void> {
  const { values, positionals } = readArguments();
  if (values.help) {
    process.stdout.write(USAGE);
    return;
  }
  if (process.platform !== 'linux') throw new BenchError('the benches read /proc: they run on Linux only');
  const writes = values.write || values.renew;
  const asked = benchesOf(positionals, writes);
  if (writes && (values.quick || values.calibrate || values.only))
    throw new BenchError('the pages take only full measurements: leave out --quick, --calibrate and --only');
  const pages = new Pages('.');
  const buildId = pages.buildId();
  const isCurrent = (section: Section): boolean => section.buildId === buildId && section.text.includes(machine());
  const isDue = (name: string): boolean =>
    !values.renew || !pages.measurements().sections.some((each) => each.name === name && isCurrent(each));
  const due = asked.filter(isDue);
  const possible = writes || values['dry-run'] ? due.filter(checkNeeds) : due;
  console.error(`To measure: ${possible.join(', ') || 'nothing'}.`);
  if (values['dry-run']) return;
  for (const [i, name] of possible.entries()) {
    console.error(`${new Date().toISOString().slice(11, 19)} ${name} (${i + 1} of ${possible.length})`);
    try {
      const report = await QUESTIONS.get(name)!(values);
      process.stdout.write(`${renderReport(report)}\n`);
      if (writes) pages.write(report, buildId);
    } catch (error) {
      printError(error);
      // Its remaining processes would disturb the next bench, and keep this process alive.
      stopAll();
    }
  }
  if (values.renew) console.error(`Still to measure: ${asked.filter(isDue).join(', ') || 'nothing'}.`);
}

function benchesOf(words: readonly string[], writes: boolean): readonly string[] {
  const unknown = words.find((word) => word !== 'all' && !QUESTIONS.has(word));
  if (unknown !== undefined) throw new BenchError(`there is no bench "${unknown}"\n\n${USAGE}`);
  const all = [...QUESTIONS.keys()].filter((name) => name !== 'builds');
  if (words.length === 0) return writes ? [...PUBLISHED.keys()] : all.filter((name) => !DRILLS.has(name));
  const unpublished = words.find((word) => !PUBLISHED.has(word));
  if (writes && unpublished !== undefined)
    throw new BenchError(
      `"${unpublished}" is not published, so it only prints its result: leave out --write and --renew.\nThe pages have ${PUBLISHED_NAMES}.`,
    );
  return words.includes('all') ? all : words;
}

/** Returns whether a bench has all that it needs. Otherwise it prints what is missing. */
function checkNeeds(name: string): boolean {
  const unmet = unmetNeeds(name);
  if (unmet.length > 0) printError(new BenchError(`${name} is left out: it needs ${unmet.join(', ')}; see --help`));
  return unmet.length === 0;
}

/**
 * Prints one line for an error that the user can fix. Any other error is a bug of the bench and is printed
 * completely.
 */
function printError(error: unknown): void {
  console.error(error instanceof BenchError ? error.message : error);
  process.exitCode = 1;
}

process.once('exit', stopAll);
process.once('SIGINT', () => process.exit(130));
process.once('SIGTERM', () => process.exit(143));

main().catch(printError);
