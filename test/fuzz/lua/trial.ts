/**
 * LuaTrial: runs random programs here and in the original, and compares all results and messages.
 *
 * The language and the standard libraries are compared with `lua5.1`. Here they run with a pause at every opportunity.
 * The libraries of Redis and the replies of scripts are compared with `redis-server`, byte for byte.
 */
import { spawnSync } from 'node:child_process';
import { connect } from 'node:net';
import { startServer } from '../../../src/public';
import { Random } from '../../../src/base';
import { describe, firstOf, LuaState, type LuaFunction } from '../../../src/lua';
import { VM } from '../../../src/lua/runtime/machine';
import { encodeCommand } from '../../../src/resp';
import { OracleStage } from '../../compatibility/oracle/oracle-stage';
import { HARNESS } from './harness';
import { damagedProgram, languageProgram } from './language';
import { redisLibraryProgram, redisScript, standardLibraryProgram } from './libraries';

export const luaVersion =
  /5\.1\.\d/.exec(spawnSync('lua5.1', ['-v'], { encoding: 'utf8' }).output?.join() ?? '')?.[0] ?? null;

const SEPARATOR = '`next;';
const SLICES_MAX = 100_000;

/** The seed chooses one of these for its round. */
export const SUBJECTS = [
  { name: 'language', make: languageProgram, runs: 'in lua5.1' },
  { name: 'syntax errors', make: damagedProgram, runs: 'in lua5.1' },
  { name: 'standard libraries', make: standardLibraryProgram, runs: 'in lua5.1' },
  { name: 'libraries of Redis', make: redisLibraryProgram, runs: 'in a script' },
  { name: 'scripts', make: redisScript, runs: 'as a script' },
] as const;

export class LuaTrial {
  private readonly counts = SUBJECTS.map(() => 0);
  private readonly oracle = new OracleStage(2);
  private server: Awaited<ReturnType<typeof startServer>> | null = null;

  /** @param peerPort the port of a Redis 7.2, which is used instead of the redis-server on the PATH */
  constructor(private readonly peerPort: number | null = null) {}

  get progress(): string {
    const parts = SUBJECTS.map(({ name }, i) => `${name} ${this.counts[i]}`);
    return `${this.counts.reduce((sum, count) => sum + count)} programs (${parts.join(', ')})`;
  }

  /** Returns the shortest program with a difference, and both results; null if there is none. */
  async round(seed: number, count: number): Promise<string | null> {
    const { make, runs } = SUBJECTS[seed % SUBJECTS.length];
    const random = new Random(seed);
    const made = Array.from({ length: count }, () => make(random, this.peerPort !== null));
    // The second time, a program is compiled as a template.
    const programs = [...made, ...made.filter((_, i) => i % 2 === 0)];
    const commandOf = (program: string): string[] =>
      runs === 'as a script'
        ? ['EVAL', program, '2', 'a', 'b', '\xff1']
        : ['EVAL', `${HARNESS} return observe(ARGV[1])`, '0', program];
    const [ours, theirs] =
      runs === 'in lua5.1'
        ? [runHere(programs, random), runInOriginal(programs)]
        : await this.send(programs.map(commandOf), 2 + (seed % 2));
    this.counts[seed % SUBJECTS.length] += count;
    const different = [...programs.keys()].filter((i) => ours[i] !== theirs[i] || ours[i] === undefined);
    if (different.length === 0) return null;
    const [i] = different.sort((a, b) => programs[a].length - programs[b].length);
    return `${different.length} differences\n${programs[i]}\nours:   ${JSON.stringify(ours[i])}\ntheirs: ${JSON.stringify(theirs[i])}`;
  }

  async close(): Promise<void> {
    await Promise.all([this.oracle.close(), this.server?.stop()]);
  }

  private async send(commands: readonly string[][], protocol: number): Promise<string[][]> {
    if (this.peerPort === null) await (await this.oracle.open()).close();
    this.server ??= await startServer();
    const separated = commands.flatMap((words) => [['ECHO', SEPARATOR], words]);
    const all = [['HELLO', String(protocol)], ['FLUSHALL'], ['SCRIPT', 'FLUSH'], ...separated, ['QUIT']];
    const request = Buffer.concat(all.map((words) => encodeCommand(words.map((word) => Buffer.from(word, 'latin1')))));
    return Promise.all(
      [this.server.port, this.peerPort ?? this.oracle.port].map(async (port) => {
        const socket = connect(port, '127.0.0.1').setEncoding('latin1');
        socket.write(request);
        const replies = (await socket.toArray()).join('').split(`$${SEPARATOR.length}\r\n${SEPARATOR}\r\n`).slice(1);
        return port === this.peerPort ? replies.map(withErrorOnOneLine) : replies;
      }),
    );
  }
}

/** Redis 7.2.11 leaves line breaks in the error of a script, which breaks the protocol. */
function withErrorOnOneLine(reply: string): string {
  return reply.replace(/^-.* script: /s, (text) => text.replace(/[\r\n]/g, ' '));
}

function runHere(programs: readonly string[], random: Random): string[] {
  const state = new LuaState();
  const execution = state.newExecution({ memoryBytesMax: Infinity, isSliceOver: () => true });
  // The harness calls `select` often. Each time the next pause is moved to one of the next few steps.
  const select = state.globals.get('select') as LuaFunction;
  state.globals.set('select', (...args) => {
    VM.steps = Math.min(VM.steps, random.below(600));
    return select(...args);
  });
  const observe = state.compile(`${HARNESS} return observe(...)`, '=(command line)');
  return programs.map((program) => {
    for (let isDone = execution.start(observe, [program]), slices = 0; !isDone; isDone = execution.resume()) {
      if (++slices > SLICES_MAX) throw new Error(`this program does not end:\n${program}`);
    }
    return describe(execution.error?.value ?? firstOf(execution.results));
  });
}

function runInOriginal(programs: readonly string[]): string[] {
  const main = `${HARNESS} for source in io.read('*a'):gmatch('(.-)${SEPARATOR}') do io.write(observe(source), '${SEPARATOR}') end`;
  const input = Buffer.from(programs.join(SEPARATOR) + SEPARATOR, 'latin1');
  const { status, stderr, stdout } = spawnSync('lua5.1', ['-e', main], { input, maxBuffer: 2 ** 28, timeout: 60_000 });
  if (status !== 0) throw new Error(`lua5.1 has failed: ${stderr}`);
  return stdout.toString('latin1').split(SEPARATOR);
}
