/** How long does a node take to load its data, and what does a long full synchronisation cost the writers of its master? */
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { connect, createServer, type AddressInfo, type Server } from 'node:net';
import { join } from 'node:path';
import { MIB } from '../../src/base';
import { askOf, connectResp3 } from '../../test/harness/node';
import { sleep, until } from '../../test/harness/until';
import { load, NUMBERS_MAX, Template } from '../loader';
import { newestPeers } from '../peers';
import { BenchError, RUN_MS_MAX, scratchDirectory, ServerProcess, type Program } from '../processes';
import { CACHE_SERVER, inDirectory } from '../programs';
import { RDB_NAME, secondsToLoad } from '../snapshot-loading';
import { circumstances, figure, median, row, type Options, type Report } from '../table';
import { numberOf, untilField } from './fields';
import { below, noise, writeDuring } from './writer';

const ROUNDS = 3;
const VALUE_BYTES = 10_000;
const KEYS = 20_000;
const WRITES_PER_SECOND = 4000;

export async function benchCopies(options: Options): Promise<Report> {
  const scale = options.quick ? 0.2 : 1;
  const programs = [CACHE_SERVER, ...newestPeers()];
  const seconds = await loadTimes(programs, scale * NUMBERS_MAX);
  return {
    name: 'copies',
    title: 'Loading, and a long full synchronisation',
    method: [
      `Loading: ${figure(scale * NUMBERS_MAX)} keys with 100 bytes that cannot be compressed. Each server loads the file that it has saved, from the page cache; medians of ${ROUNDS} rounds.`,
      `Synchronisation: a client offers ${(WRITES_PER_SECOND * VALUE_BYTES) / 1e6} MB/s to a master with default settings and no files. The link to the replica is slow until ${2 * scale} GB are written. The rate counts until the replica has caught up.`,
      ...(await circumstances(programs, options)),
    ],
    columns: ['case', 'result', 'must', 'aim', ''],
    rows: [
      ...programs.map(({ name }, i) => row(`load, ${name}, s`, seconds[i], null)),
      row('… ÷ the faster peer', seconds[0] / Math.min(...seconds.slice(1)), { must: 0.8, aim: 0.3 }),
      ...(await longSynchronisation(scale * 2e9)),
    ],
  };
}

function newDirectory(): string {
  return mkdtempSync(join(scratchDirectory(), 'copy-'));
}

async function loadTimes(programs: readonly Program[], keys: number): Promise<number[]> {
  const sides = programs.map((program) => ({ program, directory: newDirectory(), seconds: [] as number[] }));
  for (const { directory, program } of sides) {
    const server = await ServerProcess.start(inDirectory(program, directory));
    await load(server.port, new Template('SET', 'key:#######', noise(100)), 0, keys, NUMBERS_MAX);
    await askOf(server, ['SAVE'], RUN_MS_MAX);
    await server.kill();
  }
  for (let round = 0; round < ROUNDS; round++) {
    for (const { directory, program, seconds } of sides)
      seconds.push((await secondsToLoad(program, join(directory, RDB_NAME), keys)) ?? NaN);
  }
  return sides.map(({ seconds }) => median(seconds));
}

async function longSynchronisation(writtenBytes: number): Promise<string[][]> {
  const start = () => ServerProcess.start(inDirectory(CACHE_SERVER, newDirectory(), '--enable-debug-command', 'yes'));
  const [master, replica] = await Promise.all([start(), start()]);
  const value = noise(VALUE_BYTES);
  await load(master.port, new Template('SET', 'key:#######', value), 0, KEYS, KEYS);
  const client = await connectResp3(master);
  let count = 0;
  const next = () => ['SET', `hot:${below(1000)}`, `${count++}${value}`];
  const before = await writeDuring(client, WRITES_PER_SECOND, next, () => sleep(5000));
  const bytesBefore = master.residentBytes();
  const state = { isSlow: true, residentBytes: 0 };
  const link = await relayTo(master.port, state);
  const offsetOf = (server: ServerProcess) => numberOf(server, 'master_repl_offset');
  const during = await writeDuring(client, WRITES_PER_SECOND, next, async () => {
    await askOf(replica, ['REPLICAOF', '127.0.0.1', (link.address() as AddressInfo).port]);
    await until('the writes', async () => (await offsetOf(master)) > 1.1 * writtenBytes, RUN_MS_MAX);
    state.residentBytes = master.residentBytes();
    state.isSlow = false;
    await untilField(replica, 'master_link_status', 'up');
    await until('the replica', async () => (await offsetOf(master)) - (await offsetOf(replica)) < MIB, RUN_MS_MAX);
  });
  await client.command('WAIT', 1, 0);
  const digests = await Promise.all([master, replica].map((server) => askOf(server, ['DEBUG', 'DIGEST'], RUN_MS_MAX)));
  if (digests[0] !== digests[1]) throw new BenchError('the replica differs from its master');
  const rows = [
    row('rate of writes during the synchronisation ÷ before', during.perSecond / before.perSecond, {
      must: 0.7,
      aim: 0.9,
    }),
    row('… longest wait, ms', during.longestWaitMs, null),
    row('… growth of the master, MiB', (state.residentBytes - bytesBefore) / MIB, null),
    row('… full synchronisations', await numberOf(master, 'sync_full'), null),
  ];
  link.close();
  await Promise.all([client.close(), master.kill(), replica.kill()]);
  return rows;
}

/** While it is slow, the link carries about a megabyte a second from the master. */
async function relayTo(port: number, state: { readonly isSlow: boolean }): Promise<Server> {
  const server = createServer((replica) => {
    const master = connect(port, '127.0.0.1');
    const carry = async (): Promise<void> => {
      for await (const chunk of master as AsyncIterable<Buffer>) {
        if (!replica.write(chunk)) await once(replica, 'drain');
        if (state.isSlow) await sleep(chunk.length / 1000);
      }
    };
    const close = (): void => void replica.destroy();
    replica.on('error', () => master.destroy()).pipe(master);
    carry().then(close, close);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return server;
}
