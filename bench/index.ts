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
import { benchCollections } from './collections';
import { benchCommands } from './commands';
import { benchConnections } from './connections';
import { benchConsole } from './console';
import { benchControl } from './control';
import { benchDualWrite } from './dual-write';
import { benchExpiry } from './expiry';
import { benchLarge } from './large';
import { benchMemory } from './memory';
import { benchMisses } from './misses';
import { benchModules } from './modules';
import { benchMoves } from './moves';
import { benchPlatform } from './platform';
import { BenchError, stopAll } from './processes';
import { benchRestore } from './restore';
import { benchProxy } from './proxy';
import { benchReclaim } from './reclaim';
import { benchReplication } from './replication';
import { benchFeatures } from './features';
import { benchGateway } from './gateway';
import { benchScripts } from './scripts';
import { benchServer } from './server';
import { benchSnapshot } from './snapshot';
import { renderSummary, writeHeadlines } from './summary';
import { type Options, renderReport, type Report, writeSection } from './table';
import { benchTestKit } from './test-kit';
import { benchTurns } from './turns';
import { benchWide } from './wide';

const PAGE = 'docs/reference/benchmark-tables.md';

const USAGE = `npm run bench -- [question] [options]

Questions
  basket       CPU in the workloads of applications: cache-server, Redis and Valkey; proxy and server together
  server       CPU per operation: cache-server with both transports, Redis and Valkey
  proxy        CPU per operation: cache-proxy with both transports and twemproxy
  connections  new connections, a burst of them, TLS: cache-server with both transports and redis-server
  memory       bytes per key, V8 heap, pauses while loading: cache-server, Redis and Valkey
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
  turns        CPU time of a turn during a save, a full sync and a move
  replication  a master's cost, a full sync, what a replica can do: cache-server and redis-server
  control      the control plane: views, changes, leases, reads, loss of the leader; its idle cost compared with redis-sentinel
  platform     cache-admin and cache-agent: creating a cluster, a killed master or proxy, the cost of an agent
  restore      the restore of a backup: its duration, and the longest stall of cache-admin
  console      the console with 100 clusters and 1,000 simulated nodes: size, first paint, CPU of the browser and of cache-admin
  analysis     speed and memory of the analysis of an RDB file: cachectl and redis-check-rdb
  testing      the test kit: time and memory to start servers and clusters
  builds       CPU per operation of managed servers and of the proxy, and idle memory: this build and that of --against
  all          all of them except builds (default)

Options
  --quick      fewer requests and keys: for a first impression, not for publication
  --only TEXT  for basket: the workloads whose name contains TEXT; may be repeated
  --against D  for builds: a built checkout of another version
  --calibrate  the peer against itself: any difference is noise
  --write      put the tables into ${PAGE}; without --quick also their rows of its summary
  --help       this text

Environment
  SLOTCACHE_PEERS  a directory with redis-VERSION/bin/redis-server and valkey-VERSION/bin/valkey-server;
                   basket, server, memory and expiry measure the newest of each
  SLOTCACHE_JSON_MODULE, SLOTCACHE_BLOOM_MODULE  for modules: the shared libraries of valkey-json and RedisBloom
  SLOTCACHE_TEST_DATA  for misses: a directory with traces/*.trace.gz
`;

const QUESTIONS: ReadonlyMap<string, (options: Options) => Promise<Report>> = new Map([
  ['basket', benchBasket],
  ['server', benchServer],
  ['proxy', benchProxy],
  ['connections', benchConnections],
  ['memory', benchMemory],
  ['misses', benchMisses],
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
  ['turns', benchTurns],
  ['replication', benchReplication],
  ['testing', benchTestKit],
  ['control', benchControl],
  ['platform', benchPlatform],
  ['restore', benchRestore],
  ['console', benchConsole],
  ['analysis', benchAnalysis],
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
  if (values.write && values.calibrate)
    throw new BenchError('--calibrate measures the peer; there is nothing to write');
  if (values.write && values.only) throw new BenchError('--write needs all workloads; leave out --only');
  const all = [...QUESTIONS.keys()].filter((name) => name !== 'builds');
  const asked = positionals.length === 0 || positionals.includes('all') ? all : positionals;
  for (const name of asked) {
    if (!QUESTIONS.has(name)) throw new BenchError(`there is no bench "${name}"\n\n${USAGE}`);
  }
  const headlines = [];
  for (const name of asked) headlines.push(...(await answer(name, values, values.write)));
  if (headlines.length > 0 && !values.calibrate) process.stdout.write(`### Summary\n\n${renderSummary(headlines)}`);
}

/** Runs a bench and prints its report. Returns its rows of the summary. */
async function answer(name: string, options: Options, write: boolean): Promise<Report['rows']> {
  try {
    const report = await QUESTIONS.get(name)?.(options);
    if (report === undefined) return [];
    const { headlines = [] } = report;
    const text = renderReport(report);
    process.stdout.write(`${text}\n`);
    if (write) writeSection(PAGE, report.name, text);
    // The summary has no line that could mark its figures as coarse.
    if (write && !options.quick && headlines.length > 0) writeHeadlines(PAGE, headlines);
    return headlines;
  } catch (error) {
    printError(error);
    // Its remaining processes would disturb the next bench, and keep this process alive.
    stopAll();
    return [];
  }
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
