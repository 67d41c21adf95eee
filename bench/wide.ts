/** What does a command with a million keys cost? */
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { expectReply, MIB } from './gauge';
import { newestPeers } from './peers';
import { BenchError, type Program, ServerProcess } from './processes';
import { again, CACHE_SERVER } from './programs';
import { circumstances, figure, judge, type Options, type Report } from './table';

const KEYS = 1_000_000;

export async function benchWide(options: Options): Promise<Report> {
  const [redis] = newestPeers();
  const ours = options.calibrate ? again(redis) : CACHE_SERVER;
  const own = await costsOf(ours);
  const peer = await costsOf(redis);
  return {
    name: 'wide',
    title: 'ZUNION of a million keys: memory and CPU ÷ Redis',
    method: ['One call in a new process. Two of the keys exist.', ...(await circumstances([ours, redis], options))],
    columns: ['', ours.name, redis.name, 'ratio', 'must', 'aim', ''],
    rows: ['peak resident memory, MiB', 'CPU of all threads, ms'].map((name, i) => {
      const ratio = own[i] / peer[i];
      return [name, figure(own[i]), figure(peer[i]), figure(ratio, 2), ...judge(ratio, { must: 3, aim: 3 })];
    }),
  };
}

async function costsOf(program: Program): Promise<[peakMiB: number, cpuMs: number]> {
  const words = ['ZUNION', String(KEYS), ...Array.from({ length: KEYS }, (_, i) => `k${i}`)];
  const request = `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}QUIT\r\n`;
  const server = await ServerProcess.start(program);
  try {
    for (const key of ['k0', 'k1']) await expectReply(server, `ZADD ${key} 1 ${key}`, ':1');
    const beforeMicros = server.cpuMicros();
    const socket = connect(server.port, '127.0.0.1');
    socket.write(request);
    const reply = await text(socket);
    if (!reply.startsWith('*2\r\n')) throw new BenchError(`${program.name} replied ${reply}`);
    const peakKiB = Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${server.pid}/status`, 'latin1'))![1]);
    return [(peakKiB * 1024) / MIB, (server.cpuMicros() - beforeMicros) / 1000];
  } finally {
    await server.stop();
  }
}
