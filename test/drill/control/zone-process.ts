/**
 * ZoneProcess: a part of the drill that must run inside a zone, and is therefore a process of its own. It is
 * this program, started with a verb as its first argument. It prints `ready`, works until its standard input
 * ends, and then prints its result as one line of JSON.
 *
 * Printed times are those of the machine's monotonic clock, which all processes share (`machineOffsetMs`), so
 * times from both sides of a cut can be compared.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import type { Zone } from '../../harness/zones';

/** Starts the work. Resolves with a function that ends it and returns its result. */
export type ZoneWork = (args: readonly string[]) => Promise<() => Promise<unknown>>;

/**
 * The difference, in ms, between the monotonic clock that all processes share and this process'
 * `performance.now()`.
 */
export function machineOffsetMs(): number {
  return Number(process.hrtime.bigint()) / 1e6 - performance.now();
}

/** If this process was started as a ZoneProcess, does its work and never returns. Otherwise returns at once. */
export async function serveInZone(
  [verb, ...args]: readonly string[],
  works: Readonly<Record<string, ZoneWork>>,
): Promise<void> {
  if (verb === undefined || !Object.hasOwn(works, verb)) return;
  const end = await works[verb](args);
  process.stdout.write('ready\n');
  await new Promise((resolve) => process.stdin.once('end', resolve).resume());
  process.stdout.write(`${JSON.stringify(await end())}\n`, () => process.exit(0));
  await new Promise(() => undefined);
}

const READY = 'ready\n';
const running = new Set<ChildProcess>();
process.on('exit', () => running.forEach((child) => child.kill('SIGKILL')));

export class ZoneProcess {
  private text = '';
  private readonly ended: Promise<void>;

  private constructor(private readonly child: ChildProcess) {
    running.add(child);
    this.ended = new Promise((settle) => {
      child.once('close', () => {
        running.delete(child);
        settle();
      });
    });
  }

  /** Starts the process. Resolves when it works. */
  static async start(zone: Zone, verb: string, args: readonly string[]): Promise<ZoneProcess> {
    const [program, ...words] = [...zone.enter, process.execPath, process.argv[1], verb, ...args];
    const child = spawn(program, words, { stdio: ['pipe', 'pipe', 'inherit'] });
    const started = new ZoneProcess(child);
    await new Promise<void>((settle, reject) => {
      child.stdout.setEncoding('utf8').on('data', (text: string) => {
        started.text += text;
        if (started.text.startsWith(READY)) settle();
      });
      child.once('close', () => reject(new Error(`the ${verb} of ${zone.host} ended too early`)));
    });
    return started;
  }

  /** Ends the process. Resolves with its result. */
  async end(): Promise<unknown> {
    this.child.stdin!.end();
    await this.ended;
    return JSON.parse(this.text.slice(READY.length)) as unknown;
  }
}
