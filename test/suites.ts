/**
 * Which test files run when. `node scripts/test.mjs --mode <name>` runs a suite, and `npm test` the suite `quick`.
 *
 * .ci/run is the gate for every change, and must stay under 20 minutes on two cores. So a slow test belongs to a suite of
 * .ci/release, whose parts may take 35 minutes each. test/package/tidy/suites.test.ts finds a file that no suite has.
 */
import { readdirSync } from 'node:fs';

const FOLDER = import.meta.dirname;

export interface Suite {
  /** Gets a path below test/ without its ending, such as `slots/view`. */
  readonly has: (name: string) => boolean;
  /** Whether the tests play all their rounds; see rounds.ts. */
  readonly isFull?: boolean;
  /** Whether the files run one at a time. */
  readonly isSerial?: boolean;
  /** Whether the files are only loaded, so that they declare their tests. */
  readonly isOnlyLoaded?: boolean;
}

const matching =
  (...patterns: RegExp[]) =>
  (name: string): boolean =>
    patterns.some((pattern) => pattern.test(name));

/** These need minutes, a compiler, the network or new daemons for each case, so fewer rounds would not make them quick. */
export const isSlow = matching(
  /-drill$/,
  /^(package\/installed|compatibility\/peers|platform\/daemons)\//,
  /^programs\/(access|background|batch-threads|cache-config|cache-server|memory-return|metrics|npm-start|open-files|users)$/,
  /^net\/sanitizer-fuzz$/,
);

/** By folder, the files that take about four seconds or more even with few rounds (measured). `npm test` leaves them out. */
const MEDIUM: Readonly<Record<string, string>> = {
  base: 'glob real-files wide-bytes',
  cache: 'copies local local-redis open-cache place',
  cluster: 'deletions',
  'cluster/common': 'stored-settings',
  'cluster/forming': 'forming new-address reshaping',
  'cluster/moves': 'full-cache script-keys',
  'cluster/surroundings': 'clocks quorum restarts',
  compatibility: 'open-redis redis-8-setups run-once',
  'compatibility/clients': 'node-redis script-packages',
  'compatibility/oracle': 'dump rdb-files',
  deploy: 'chart',
  failover: 'outages',
  fuzz: 'differential-fuzzer',
  net: 'memory-addon tls transport',
  'nodes/config': 'peers-sockets state',
  'nodes/config/admission': 'admission',
  'nodes/proxy': 'features late-writes neighbours resend sentinel-events tagged-fuzz',
  'nodes/proxy/gateway': 'cluster key-prefix middleware read-through tenant-cluster tenant-limits tenants',
  'nodes/raft-service': 'service',
  'nodes/server':
    'catching-up command-limits compaction confirmers disk-backlog downgrader effects eviction held-replies hostile memory-account memory-usage persistence-crash replication-master replication-replica retained-data',
  'nodes/server/direct': 'absences changes direct-port messages protocol topology',
  'nodes/server/embedded': 'cache',
  'nodes/server/persistence': 'append-only failures load-room redis',
  'nodes/server/quotas': 'teams users',
  'nodes/server/scripts': 'managed',
  operations: 'clients dumps key-sweep undo',
  'package/built': 'kill platform start',
  'package/examples': 'examples',
  'parts/replication': 'matrix redis-cli',
  'platform/admin': 'keys',
  'platform/analysis': 'servers',
  'platform/console': 'actions',
  programs: 'cache-proxy cachectl cachectl-health console front project redis-tools',
  raft: 'disk-log node-chaos',
  sim: 'simulation',
  'sim/real-nodes/maintenance': 'maintenance',
  'sim/real-nodes/mirror': 'faults',
  'sim/real-nodes/moves': 'mutants simulation',
  'sim/real-nodes/system': 'mutants system',
  storage: 'chain database eviction hash hash-expiries key-index ordered-tree strings',
  'storage/compression': 'auto parts policy',
  'storage/jobs': 'threads',
  'storage/rdb': 'divided-values feed loader loader-fuzz',
  'storage/snapshot': 'command-format file frozen-stream long-values pending-entries walk',
  testing: 'examples',
  values: 'conformance stream-state',
};

export const MEDIUM_NAMES = Object.entries(MEDIUM).flatMap(([folder, files]) =>
  files.split(' ').map((file) => `${folder}/${file}`),
);
const isMedium = (name: string): boolean => MEDIUM_NAMES.includes(name);
/** The longest of them, for which the gate has no time. */
const isLeftToRounds = matching(
  /^(values\/conformance|cluster\/forming\/reshaping|compatibility\/oracle\/rdb-files|fuzz\/differential-fuzzer)$/,
  /^nodes\/server\/(compaction|retained-data|direct\/messages)$/,
  /^nodes\/proxy\/(neighbours|tagged-fuzz|gateway\/tenant-cluster)$/,
  /^storage\/(jobs\/threads|rdb\/(feed|loader-fuzz)|snapshot\/frozen-stream)$/,
);
/** Quick files that the medium suite plays with the other transport. Those that choose theirs themselves are not among them. */
const usesSockets = matching(
  /^net\/(long-replies|requests|tls-reload)$/,
  /^compatibility\/(clients\/|transcripts\/transcripts$)/,
);
/** The gate plays all rounds of the simulations, except those of the medium files, which would take minutes. */
const isSimulation = (name: string): boolean => name.startsWith('sim/') && !isMedium(name);
/** The medium simulations with a thousand seeds, with a search for each deliberate bug, or with aimed faults. */
const isLeftToSearch = matching(/^sim\/(simulation|real-nodes\/(moves\/mutants|system\/(mutants|system)))$/);
const isCrashTest = matching(/^platform\/daemons\/(crash-matrix|backup-s3|managed-tls)$/);

/** A suite of the slow files that match. */
function slow(...patterns: RegExp[]): Suite {
  return { has: (name) => isSlow(name) && matching(...patterns)(name) && !isCrashTest(name), isFull: true };
}

const OF_GATE: Readonly<Record<string, Suite>> = {
  quick: { has: (name) => !isSlow(name) && !isMedium(name) && !isSimulation(name) },
  medium: { has: (name) => !isSlow(name) && !isLeftToRounds(name) && (isMedium(name) || usesSockets(name)) },
  // Most of the time of a short simulation is V8's compiler, whose work each further worker would repeat.
  simulations: { has: (name) => isSimulation(name) && !isSlow(name), isFull: true, isSerial: true },
  clusters: { has: matching(/^drill\/(each|availability\/upgrade)-drill$/), isSerial: true },
};

export const SUITES: Readonly<Record<string, Suite>> = {
  ...OF_GATE,
  // The gate also loads all other files. That finds a name or a fixture that is gone, and a table that lacks a row.
  loading: { has: (name) => !Object.values(OF_GATE).some(({ has }) => has(name)), isFull: true, isOnlyLoaded: true },

  // Each of these is in the part of .ci/release that has its name.
  rounds: { has: (name) => !isSlow(name) && !isSimulation(name) && !isLeftToSearch(name), isFull: true },
  search: { has: isLeftToSearch, isFull: true },
  daemons: slow(/^(cluster|net|programs|storage|testing|nodes\/(server|widest))\//, /^nodes\/proxy\/cut-off/),
  drills: slow(/^drill\/(each-drill|availability\/|cluster-clients\/|linearizable\/)/),
  peers: slow(/^(compatibility|operations|values|parts\/external|nodes\/(mirror|proxy\/external))\//),
  platform: slow(/^(platform|drill\/sentinel-clients)\//),
  crashes: { has: isCrashTest, isFull: true },
  package: slow(/^(package|deploy|drill\/kubernetes)\//),
  soak: slow(/^drill\/soak-drill$/),
};

/** The names of all test files, in the form that `Suite.has` takes. */
export function testNames(): string[] {
  return readdirSync(FOLDER, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.test.ts'))
    .map((path) => path.slice(0, -'.test.ts'.length).replaceAll('\\', '/'));
}
