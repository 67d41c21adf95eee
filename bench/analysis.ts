/**
 * How fast, and in how much memory, does `cachectl analyses file` read an RDB file of 1 GB?
 *
 * redis-server saves a sample, and its keys are repeated until the file is large enough. Neither reader looks for
 * duplicate keys.
 */
import { appendFileSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { realTimers } from '../src/base';
import { Client } from '../src/net';
import { crc64, RDB_HEADER_BYTES } from '../src/storage';
import { BenchError, run, scratchDirectory, ServerProcess } from './processes';
import { CACHE_SERVER, inDirectory, REDIS_SERVER } from './programs';
import { circumstances, figure, median, row, type Options, type Report } from './table';

type Usage = { seconds: number; cpuSeconds: number; residentBytes: number };

/** The end marker and the checksum. */
const TAIL_BYTES = 9;
const PRINT_USAGE = `data:text/javascript,process.on('exit',()=>console.error('usage',JSON.stringify(process.resourceUsage())))`;

const TEXT = `local function text(n) local t = {} for i = 1, n do t[i] = string.char(math.random(97, 122)) end return table.concat(t) end`;
const SAMPLES = {
  'small keys': `for i = 1, 300000 do
    local key = ({'user:%d:name', 'session:%d', 'shop:item:%d:price'})[i % 3 + 1]
    redis.call('SET', string.format(key, 1000000 + i), text(10))
    if i % 3 == 1 then redis.call('EXPIRE', 'session:' .. (1000000 + i), 3600 + i) end
  end`,
  'mixed types': `for i = 1, 5000 do
    for j = 1, 10 do redis.call('SET', 'page:' .. i .. ':' .. j, text(10 * j), 'EX', 86400) end
    for j = 1, i % 50 == 0 and 1000 or 10 do
      local word = text(12)
      redis.call('HSET', 'user:' .. i, 'field' .. j, word)
      redis.call('RPUSH', 'queue:' .. i, word)
      redis.call('SADD', 'tags:' .. i, word)
      redis.call('ZADD', 'rank:' .. i, j, word)
      redis.call('XADD', 'events:' .. i, '*', 'name', word)
    end
  end`,
};

export async function benchAnalysis(options: Options): Promise<Report> {
  const [fileBytes, rounds] = options.quick ? [1e8, 1] : [1e9, 3];
  const rows: string[][] = [];
  for (const [name, script] of Object.entries(SAMPLES)) {
    const path = join(scratchDirectory(), 'large.rdb');
    const keys = await makeFile(path, script, fileBytes);
    const megabytes = statSync(path).size / 1e6;
    const runs: Usage[] = [];
    for (let round = 0; round < rounds; round++) runs.push(await analyse(path));
    const startMs = performance.now();
    await run('redis-check-rdb', [path], 'install the Debian package redis-tools');
    const peerSeconds = (performance.now() - startMs) / 1000;
    rmSync(path);
    const rate = (measure: 'seconds' | 'cpuSeconds'): number => megabytes / median(runs.map((each) => each[measure]));
    rows.push(
      row(`${name}, ${figure(keys / 1e6, 1)} million in ${figure(megabytes)} MB: MB/s`, rate('seconds'), {
        must: 50,
        aim: 150,
      }),
      row('… MB per second of CPU', rate('cpuSeconds'), null),
      row('… peak resident memory, MB', Math.max(...runs.map((each) => each.residentBytes)) / 1e6, {
        must: 256,
        aim: 128,
      }),
      row('… redis-check-rdb, MB/s', megabytes / peerSeconds, null),
    );
  }
  return {
    name: 'analysis',
    title: 'Analysis of an RDB file',
    method: [
      `The time is that of a whole run of cachectl with \`analyses file\`, the median of ${rounds}, with the file in the page cache.`,
      'Small keys have values of 10 bytes, and a third has a TTL. Mixed types are strings of up to 100 bytes and all five collections, with 10 or 1,000 elements.',
      'redis-check-rdb does other work: it builds each value in memory, and sums up nothing.',
      ...(await circumstances([CACHE_SERVER, REDIS_SERVER], options)),
    ],
    columns: ['case', 'result', 'must', 'aim', ''],
    rows,
  };
}

/** Returns the number of its keys. */
async function makeFile(path: string, script: string, bytes: number): Promise<number> {
  const server = await ServerProcess.start(inDirectory(REDIS_SERVER, scratchDirectory(), '--dbfilename', 'sample.rdb'));
  const client = await Client.connect({ host: '127.0.0.1', port: server.port }, realTimers);
  await client.command('EVAL', `${TEXT} ${script}`, 0);
  await client.command('SAVE');
  const keys = Number(await client.command('DBSIZE'));
  await client.close();
  await server.stop();
  const samplePath = join(scratchDirectory(), 'sample.rdb');
  const sample = readFileSync(samplePath);
  rmSync(samplePath);
  const copies = Math.ceil(bytes / sample.length);
  const crc = new Uint32Array(2);
  const append = (part: Uint8Array): void => {
    crc64(part, 0, part.length, crc);
    appendFileSync(path, part);
  };
  writeFileSync(path, '');
  append(sample.subarray(0, RDB_HEADER_BYTES));
  for (let copy = 0; copy < copies; copy++) append(sample.subarray(RDB_HEADER_BYTES, -TAIL_BYTES));
  append(sample.subarray(-TAIL_BYTES, 1 - TAIL_BYTES));
  appendFileSync(path, new Uint8Array(crc.buffer));
  return keys * copies;
}

async function analyse(path: string): Promise<Usage> {
  const startMs = performance.now();
  const args = ['--import', PRINT_USAGE, resolve('dist/bin/cachectl.js'), 'analyses', 'file', path];
  const usage = /^usage (.*)$/m.exec(await run(process.execPath, args, CACHE_SERVER.remedy));
  const seconds = (performance.now() - startMs) / 1000;
  if (usage === null) throw new BenchError('cachectl has not printed its usage');
  const { maxRSS, systemCPUTime, userCPUTime } = JSON.parse(usage[1]) as NodeJS.ResourceUsage;
  return { seconds, cpuSeconds: (userCPUTime + systemCPUTime) / 1e6, residentBytes: 1024 * maxRSS };
}
