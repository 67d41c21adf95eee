/**
 * Saves and loads with a real second thread have the same results as in line, also if the thread fails.
 */
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { Output, realWorld } from '../../../src/base';
import { startServer } from '../../../src/nodes/server/start-server';
import { WorkerJobs } from '../../../src/nodes/server/persistence/worker-jobs';
import { RdbFormat, SnapshotFile, SnapshotStream, SnapshotWalk, type Job, type JobThread } from '../../../src/storage';
import { AofInspection } from '../../../src/storage/aof/inspection';
import { Expansion } from '../../../src/storage/rdb/expansion';
import { itemLayouts } from '../../../src/storage/rdb/layouts';
import { packerOf } from '../../../src/storage/snapshot/packers';
import { Packing } from '../../../src/storage/snapshot/packing';
import { build, connectTo } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { until } from '../../harness/until';

const start = Reflect.get(WorkerJobs.prototype, 'start');
const DOCUMENTS = 12_000;
const stops: (() => Promise<void> | void)[] = [];

beforeAll(build);
afterEach(async () => {
  for (const stop of stops.splice(0)) await stop();
  vi.restoreAllMocks();
});

/** Gives every job a thread, whatever its size, and returns the kinds of those that have started. */
function useThreads(started: (thread: JobThread, job: Job) => void = () => undefined): string[] {
  const kinds: string[] = [];
  // The requests of a test must not make a snapshot give its thread up.
  for (const { prototype } of [SnapshotFile, SnapshotStream]) vi.spyOn(prototype, 'freeCore').mockReturnValue();
  vi.spyOn(WorkerJobs.prototype, 'start').mockImplementation(function (this: WorkerJobs, job) {
    const thread = start.call(this, job, Infinity);
    if (thread === null) return null;
    kinds.push(job.kind);
    // Otherwise a small load would be over before the thread has started.
    if (job.kind === 'expand') while (thread.state !== 'failed' && !thread.wait());
    started(thread, job);
    return thread;
  });
  return kinds;
}

/** Ends a thread when the main thread has taken some of its blocks. */
function stopMidway(thread: JobThread): void {
  const release = thread.output.release.bind(thread.output);
  let count = 0;
  thread.output.release = () => {
    release();
    if (++count === 5) thread.stop();
  };
}

async function open(dir: string, settings = {}) {
  const log: string[] = [];
  const world = realWorld({ log: (_, text) => void log.push(text) });
  const server = await startServer({ dir, 'enable-debug-command': 'yes', ...settings }, world);
  const client = await connectTo(server.port);
  const stop = async () => {
    void client.close();
    await server.stop();
  };
  stops.push(stop);
  const ask = (...words: (string | number | Buffer)[]) => client.command(...words);
  const info = async () => String(await ask('INFO'));
  const finish = async (command: string) => {
    await ask(command);
    await until(async () => !/(bgsave|rewrite)_(in_progress|scheduled):1/.test(await info()));
  };
  return {
    ask,
    digest: async () => String(await ask('DEBUG', 'DIGEST')),
    finish,
    info,
    log,
    node: server.node,
    port: server.port,
    stop,
  };
}

type Server = Awaited<ReturnType<typeof open>>;

const text = (i: number, length = 700): string => `{"id":${i},"name":"user ${i * 7}"},`.repeat(length).slice(0, length);

async function fill({ ask }: Server): Promise<void> {
  const parts = (count: number, make: (i: number) => (string | number)[]) =>
    Array.from({ length: count }, (_, i) => make(i)).flat();
  await Promise.all([
    ...Array.from({ length: DOCUMENTS }, (_, i) => ask('SET', `document:${i}`, text(i, i % 1500), 'EX', 100_000)),
    ...[20, 21, 65_535, 65_536, 65_537, 3_000_000].flatMap((length) => [
      ask('SET', `text:${length}`, text(1, length)),
      ask('SET', `noise:${length}`, randomBytes(length)),
    ]),
    ask('MSET', text(2, 300), 12, 'number', -70_000),
    ask('HSET', 'hash', ...parts(3000, (i) => [i, text(i, 90)])),
    ask('HSET', 'packed', 'a', text(3, 60), 'b', text(3, 60)),
    ask('HEXPIRE', 'hash', 100_000, 'FIELDS', 1, 7),
    ask('RPUSH', 'list', ...parts(3000, (i) => [text(i, 90)]), text(4, 100_000)),
    ask('SADD', 'set', ...parts(3000, (i) => [text(i, 90)])),
    ask('ZADD', 'scores', ...parts(3000, (i) => [i, text(i, 90)])),
    ...parts(500, (i) => [i]).map((i) => ask('XADD', 'stream', '*', 'field', text(Number(i), 90))),
    ask('XGROUP', 'CREATE', 'stream', 'group', 0),
    ask('XREADGROUP', 'GROUP', 'group', text(5, 50), 'COUNT', 9, 'STREAMS', 'stream', '>'),
    ask('JSON.SET', 'json', '$', JSON.stringify([text(6)])),
    ask('BF.ADD', 'filter', 'member'),
  ]);
}

async function filled(settings = {}) {
  const dir = makeFolder();
  const server = await open(dir, settings);
  await fill(server);
  return { dir, server, digest: await server.digest() };
}

const incrementOf = (dir: string): string =>
  join(
    dir,
    'appendonlydir',
    readdirSync(join(dir, 'appendonlydir')).find((name) => name.includes('incr'))!,
  );

function flipByte(path: string, share: number): void {
  const bytes = readFileSync(path);
  bytes[Math.floor((bytes.length - 1) * share)] ^= 1;
  writeFileSync(path, bytes);
}

describe.runIf(availableParallelism() > 1)('with a second thread', () => {
  test.each([true, false])('a snapshot has the same bytes as in line (compressed: %s)', async (compresses) => {
    const { keyspace, threads } = (await filled()).server.node;
    const kinds = useThreads();
    const results: Buffer[] = [];
    for (const each of [undefined, threads]) {
      const chunks: Buffer[] = [];
      const sink = { isBehind: false, write: (bytes: Uint8Array) => chunks.push(Buffer.from(bytes)) > 0 };
      const options = { aux: [], checksum: true, compresses, functions: [], isWithoutKeys: false, version: 11 };
      const stream = new SnapshotStream(keyspace, { ...options, threads: each }, sink, (e) => expect(e).toBe(null));
      while (stream.isWalking) stream.run(() => false);
      results.push(Buffer.concat(chunks));
    }
    expect(kinds).toEqual(['pack']);
    expect(results[1].equals(results[0])).toBe(true);
    expect(results[0].length < 10e6).toBe(compresses);
  });

  test.each([
    ['BGSAVE', {}],
    ['BGREWRITEAOF', { appendonly: 'yes', 'aof-use-rdb-preamble': 'no' }],
  ])('%s goes on in line when its thread hands over in the middle', async (command, settings) => {
    const { digest, dir, server } = await filled(settings);
    const handOver = vi.spyOn(
      Packing.prototype as unknown as { packerInLine(state?: object): unknown },
      'packerInLine',
    );
    const run = Reflect.get(Packing.prototype, 'run');
    vi.spyOn(Packing.prototype, 'run').mockImplementation(function (this: Packing, isTimeUp) {
      if (this.walk!.keysDone > DOCUMENTS / 4) this.freeCore();
      run.call(this, isTimeUp);
    });
    useThreads((thread) => Object.assign(thread, { takesLastCore: true }));
    await server.finish(command);
    expect(handOver.mock.calls).toEqual([[expect.objectContaining({ crc: expect.any(Array) })]]);
    expect(Number(/_last_cow_size:([1-9]\d*)/.exec(await server.info())![1])).toBeGreaterThan(24 * 2 ** 20);
    await server.stop();
    expect(await (await open(dir, settings)).digest()).toBe(digest);
  });

  test('the packer compresses each string as the writer does, however the pieces are cut', async () => {
    const { keyspace } = (await filled()).server.node;
    const [plain, expected] = [false, true].map((compresses) => {
      const walk = new SnapshotWalk(
        keyspace,
        new RdbFormat(keyspace, { aux: [], compresses, functions: [], version: 11 }),
      );
      walk.run(() => false);
      return walk.out.take();
    });
    const out = new Output();
    const sink = { write: (bytes: Uint8Array) => (out.constant(bytes), true) };
    const packer = packerOf({ kind: 'rdb', layouts: itemLayouts(keyspace.types.all, 12), checksum: false }, sink);
    for (let at = 0, length = 1; at < plain.length; at += length) {
      length = 1 + (((at * 31) % 97) ** 3 % 300);
      packer.write(plain.subarray(at, at + length));
    }
    packer.pause(true);
    expect(out.take().equals(Buffer.concat([expected, Buffer.alloc(8)]))).toBe(true);
  });

  test('a save under writes has the data of its beginning, and its load takes the strings of the thread', async () => {
    const { digest, dir, server } = await filled();
    const kinds = useThreads();
    const saved = server.finish('BGSAVE');
    await Promise.all([saved, ...Array.from({ length: DOCUMENTS }, (_, i) => server.ask('DEL', `document:${i}`))]);
    await server.stop();
    const take = vi.spyOn(Expansion.prototype, 'take');
    const crc = vi.spyOn(Expansion.prototype, 'crcBefore');
    expect(await (await open(dir)).digest()).toBe(digest);
    expect(kinds).toEqual(['pack', 'expand']);
    expect(take.mock.results.some(({ value }) => value)).toBe(true);
    expect(crc.mock.results[0].value).not.toBe(null);
  });

  test.each(['yes', 'no'])('a rewritten append-only file is loaded whole (preamble: %s)', async (preamble) => {
    const settings = { appendonly: 'yes', 'aof-use-rdb-preamble': preamble };
    const { dir, server } = await filled(settings);
    const kinds = useThreads();
    await server.finish('BGREWRITEAOF');
    await server.ask('SET', 'later', 1);
    const digest = await server.digest();
    await server.stop();
    expect(await (await open(dir, settings)).digest()).toBe(digest);
    expect(kinds).toEqual(['pack', preamble === 'yes' ? 'expand' : 'inspect', 'inspect']);
  });

  test('a replica gets all data', async () => {
    const { digest, server } = await filled({ 'repl-diskless-sync-delay': 0 });
    const kinds = useThreads();
    const replica = await open(makeFolder());
    await replica.ask('REPLICAOF', '127.0.0.1', server.port);
    await until(async () => (await replica.info()).includes('master_link_status:up'));
    expect(await replica.digest()).toBe(digest);
    expect(kinds).toContain('pack');
  });

  test.each([0.1, 0.5, 1])('an RDB file that is damaged at %d of its length gets the same error', async (share) => {
    const { dir, server } = await filled();
    await server.ask('SAVE');
    await server.stop();
    flipByte(join(dir, 'dump.rdb'), share);
    const inLine = await open(dir).catch((error: Error) => error);
    expect(inLine).toMatchObject({ code: 'BAD_RDB' });
    const kinds = useThreads();
    await expect(open(dir)).rejects.toThrow((inLine as Error).message);
    expect(kinds).toEqual(['expand']);
  });

  test('an append-only file is cut at the same place, and refused with the same error', async () => {
    const { digest, dir, server } = await filled({ appendonly: 'yes' });
    await server.ask('SET', 'torn', text(1, 5000));
    await server.stop();
    truncateSync(incrementOf(dir), readFileSync(incrementOf(dir)).length - 1000);
    useThreads();
    const again = await open(dir, { appendonly: 'yes' });
    expect(await again.digest()).toBe(digest);
    await again.stop();
    flipByte(incrementOf(dir), 0.5);
    const error = await open(dir, { appendonly: 'yes' }).catch((error: Error) => error);
    expect(error).toMatchObject({ code: 'BAD_AOF' });
    vi.restoreAllMocks();
    await expect(open(dir, { appendonly: 'yes' })).rejects.toThrow((error as Error).message);
  });

  test.each(['no', 'yes'])('a load goes on when its thread ends (appendonly: %s)', async (appendonly) => {
    const { digest, dir, server } = await filled({ appendonly });
    await server.ask('SAVE');
    await server.stop();
    useThreads(stopMidway);
    expect(await (await open(dir, { appendonly })).digest()).toBe(digest);
  });

  test.each([1e6, 9e6])('the thread leaves only a very long command to the main thread (%i bytes)', async (length) => {
    const { dir, server } = await filled({ appendonly: 'yes' });
    await server.ask('SET', 'long', Buffer.alloc(length, 1));
    const digest = await server.digest();
    await server.stop();
    useThreads();
    const inLine = vi.spyOn(AofInspection.prototype, 'step');
    expect(await (await open(dir, { appendonly: 'yes' })).digest()).toBe(digest);
    expect(inLine.mock.calls.length > 0).toBe(length > 4e6);
  });

  test('a load without its thread still finds a wrong checksum', async () => {
    const { dir, server } = await filled();
    await server.ask('SAVE');
    await server.stop();
    flipByte(join(dir, 'dump.rdb'), 1);
    useThreads((thread) => thread.stop());
    await expect(open(dir)).rejects.toThrow('the checksum is wrong');
  });

  test('a save begins again when its thread ends', async () => {
    const { dir, server } = await filled();
    await server.ask('SAVE');
    const old = readFileSync(join(dir, 'dump.rdb'));
    await server.ask('SET', 'new', 1);
    const kinds: string[] = useThreads((thread) => kinds.length === 1 && stopMidway(thread));
    await server.finish('BGSAVE');
    expect(kinds).toEqual(['pack', 'pack']);
    expect(await server.info()).toContain('rdb_last_bgsave_status:ok');
    expect(readFileSync(join(dir, 'dump.rdb')).equals(old)).toBe(false);
    expect(server.node.keyspace.walks.isAny).toBe(false);
    await until(() => !readdirSync(dir).some((name) => name.startsWith('temp')));
  });

  test.each(['throw new Error("broken")', 'process.exit()'])(
    'saves run in line after %s at its start',
    async (code) => {
      const { digest, dir, server } = await filled();
      const program = join(makeFolder(), 'job.js');
      writeFileSync(program, code);
      Object.assign(server.node, { threads: new WorkerJobs(server.node, () => program) });
      const kinds = useThreads();
      for (let i = 0; i < 2; i++) await server.finish('BGSAVE');
      expect(kinds).toEqual(['pack']);
      expect(server.log.filter((line) => line.includes('their thread failed'))).toHaveLength(1);
      await server.stop();
      expect(await (await open(dir)).digest()).toBe(digest);
    },
  );

  test('no thread starts if it would make memory tight', async () => {
    const { server } = await filled();
    const kinds = useThreads();
    Object.assign(server.node.memory.account, { limitBytes: 200e6, usedBytes: 170e6 });
    expect(
      server.node.threads!.start({ kind: 'pack', plan: { kind: 'rdb', layouts: null, checksum: true } }, 1e9),
    ).toBe(null);
    expect(kinds).toEqual([]);
  });
});
