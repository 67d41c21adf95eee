/**
 * The drill `budget`: three machines with full nodes get a save, a full synchronisation, a move, an undo and slow readers at
 * once, while a client goes on writing. No machine may be fuller than its budget says, and no daemon may pass its limit.
 *
 * A process cannot be shown another size of its computer. So each machine gets as `--memory-limit` what it would have computed,
 * its cgroup lacks the allowance for the system, and that allowance counts as used.
 */
import { randomBytes } from 'node:crypto';
import { readFileSync, readlinkSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { basename, join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { Redis } from 'ioredis';
import { HOUR_MS, KIB, MIB, numberAfter, SECOND_MS, sum, systemFile } from '../../src/base';
import { daemonBytesOfMachine, MACHINE_FILL_MAX, SYSTEM_BYTES } from '../../src/base/system/memory-budget';
import type { Client } from '../../src/net';
import { infoField } from '../../src/parts/metrics';
import { findMachineLogin } from '../../src/programs/ctl/machine-login';
import { encodeCommand } from '../../src/resp';
import { upTo } from '../harness/cluster';
import { Folder } from '../harness/folder';
import { withMachines, type Machine } from '../harness/machines';
import { skipped, type Report } from '../harness/report';
import { insist, sleep } from '../harness/until';
import { MachineMemory, privateBytesOf } from './machine-memory';

/** Other tests, which may run at the same time, have the usual addresses. */
const HOSTS = ['127.0.85.1', '127.0.85.2', '127.0.85.3'];
/** These bytes do not compress, so that the nodes are full of what they were given. */
const NOISE = randomBytes(8 * MIB);
const VALUE_BYTES = [200, 1000, 4000];
const BATCH = 500;
const READERS = 25;
const PAGE_BYTES = 100 * KIB;
const SAMPLE_MS = 250;
const LIMIT_MS = HOUR_MS / 2;

export async function drillBudget(machineBytes: number): Promise<Report> {
  if (process.platform !== 'linux') return skipped('it reads /proc');
  const folder = new Folder();
  const memories = HOSTS.map((host) => new MachineMemory(host, machineBytes - SYSTEM_BYTES));
  const places = HOSTS.map((host, i) => ({ host, enter: memories[i].enter }));
  const flags = ['--memory-limit', String(Math.floor(daemonBytesOfMachine(machineBytes)))];
  const play = (machines: Machine[]) => new BudgetDrill(machines, memories, machineBytes).run();
  try {
    return await withMachines(folder.path, play, flags, places);
  } finally {
    for (const memory of memories) await memory.remove();
    folder.dispose();
  }
}

class BudgetDrill {
  private readonly values: Record<string, number> = { errors: 0 };
  private readonly failures = new Set<string>();
  private readonly highestLimits = new Map<number, number>();
  private written = 0;
  private isOver = false;

  constructor(
    private readonly machines: readonly Machine[],
    private readonly memories: readonly MachineMemory[],
    private readonly machineBytes: number,
  ) {}

  async run(): Promise<Report> {
    const { failures, memories, values } = this;
    const timer = setInterval(() => this.sample(), SAMPLE_MS);
    try {
      await this.fill();
      await this.disturb();
    } catch (error) {
      failures.add((error as Error).stack!);
    } finally {
      this.isOver = true;
      clearInterval(timer);
    }
    if (sum(memories, ({ kills }) => kills) > 0) failures.add('the kernel has killed a process');
    const figures = Object.entries(values).map(([name, value]) => `${name} ${Math.ceil(value * 10) / 10}`);
    const method = memories[0].isEnforced ? 'in cgroups' : 'without cgroups';
    return { figures: `${method}: ${figures.join(', ')}`, values, failures: [...failures] };
  }

  /** Writes until the first key is evicted. */
  private async fill(): Promise<void> {
    const [first] = this.machines;
    await first.slotcache('settings', 'set', 'maxmemory-policy', 'allkeys-lru');
    await first.slotcache('settings', 'set', 'move-may-evict', '1');
    const client = await first.connect();
    const fieldOf = async (name: string) => Number(infoField(String(await client.command('INFO')), name));
    while ((await fieldOf('evicted_keys')) === 0) for (const _ of upTo(10)) await this.write(client);
    this.values['dataMiB'] = Math.floor((await fieldOf('used_memory_dataset')) / MIB);
    this.values['dataPercent'] = Math.floor((1000 * this.values['dataMiB'] * MIB) / this.machineBytes) / 10;
    await client.close();
    await first.untilHealthy();
  }

  private async write(client: Client): Promise<void> {
    const numbers = upTo(BATCH).map(() => this.written++);
    const valueOf = (i: number) =>
      NOISE.subarray((i * 4099) % (7 * MIB)).subarray(0, VALUE_BYTES[i % VALUE_BYTES.length]);
    for (const reply of await client.pipeline(numbers.map((i) => ['SET', `key:${i}`, valueOf(i)])))
      if (reply instanceof Error) this.noteError(reply);
  }

  /** So many busy processes may let a lease end on a computer with few cores. Only a lack of memory is a failure. */
  private noteError({ message }: Error): void {
    this.values['errors']++;
    if (message.startsWith('OOM')) this.failures.add(`a write got ${message}`);
  }

  private async disturb(): Promise<void> {
    const [first, , last] = this.machines;
    const client = await first.connect();
    const deleted = upTo(BATCH).map((i) => `deleted:${i}`);
    await client.command('SET', 'page', NOISE.subarray(0, PAGE_BYTES));
    await client.pipeline(deleted.map((key) => ['SET', key, NOISE.subarray(0, KIB)]));
    // A restore goes back to the start of a second.
    await sleep(2 * SECOND_MS);
    const time = new Date().toISOString().replace(/\.\d+/, '');
    await sleep(SECOND_MS);
    await client.command('DEL', ...deleted);
    const background = Promise.all([
      this.repeat('batches', 2 * SECOND_MS, () => this.write(client)),
      // On few cores, a proxy that begins to serve so many readers is too late for the end of a move, so they come in waves.
      this.repeat('readings', 45 * SECOND_MS, () => this.readSlowly()),
    ]);
    const emptied = await this.emptyReplica(last);
    // An undo gives up if a master answers late, as it may on a computer with few cores.
    // Without a pattern, it would also bring back all that the move has evicted.
    const undo = () => first.slotcache('backups', 'restore', '--at', time, '--match', 'deleted:*', '--yes');
    await Promise.all([
      this.timed('saveSeconds', () => Promise.all(this.machines.filter((each) => each !== emptied).map(save))),
      this.timed('undoSeconds', () => insist('the undo has ended', undo, LIMIT_MS)),
      this.timed('moveSeconds', () => first.slotcache('shape', '--groups', '2')),
      this.timed('syncSeconds', () => untilNode(emptied, 'master_link_status', 'up')),
    ]);
    this.isOver = true;
    await background;
    await client.close();
    await first.untilHealthy();
  }

  private async repeat(name: string, pauseMs: number, step: () => Promise<void>): Promise<void> {
    for (this.values[name] = 0; !this.isOver; this.values[name]++) {
      await step().catch((error: Error) => this.noteError(error));
      await sleep(pauseMs);
    }
  }

  private async timed(name: string, work: () => Promise<unknown>): Promise<void> {
    const beganMs = performance.now();
    await work().catch((error: Error) => this.failures.add(error.message));
    this.values[name] = (performance.now() - beganMs) / SECOND_MS;
  }

  /** A replica loses its folder, and so must get all keys again. Resolves with its machine when it runs again. */
  private async emptyReplica(machine: Machine): Promise<Machine> {
    if (infoField(await askNode(machine, 'INFO'), 'role') === 'master') return this.emptyReplica(this.machines[1]);
    const folder = join(machine.dir, 'nodes/group-1');
    const pid = machine.pids.find((each) => folderOf(each) === folder)!;
    process.kill(pid, 'SIGKILL');
    rmSync(folder, { recursive: true, maxRetries: 3 });
    await untilNode(machine, 'role', 'slave');
    return machine;
  }

  /** Clients of each proxy and of each first data node ask for 30 MB each, and read nothing. */
  private async readSlowly(): Promise<void> {
    const requests = Buffer.concat(upTo(300).map(() => encodeCommand(['GET', 'page'])));
    const sockets: Socket[] = [];
    for (const machine of this.machines) {
      const { application, node } = loginsOf(machine);
      for (const _ of upTo(READERS)) {
        for (const [socket, { password }] of [
          [connect(application), application],
          [connectTls({ ...node, ...node.tls }), node],
        ] as const) {
          socket.on('error', () => undefined).write(Buffer.concat([encodeCommand(['AUTH', password]), requests]));
          sockets.push(socket);
        }
      }
    }
    await sleep(10 * SECOND_MS);
    for (const socket of sockets) socket.destroy();
  }

  private sample(): void {
    for (const [i, machine] of this.machines.entries()) {
      const all = this.memories[i].isEnforced ? this.memories[i].pids : machine.pids;
      const pids = all.filter((pid) => folderOf(pid).startsWith(machine.dir));
      const guests = all.filter((pid) => !pids.includes(pid));
      const usedBytes = SYSTEM_BYTES + this.memories[i].usedBytes(pids);
      this.notePeak('machinePercent', (100 * usedBytes) / this.machineBytes);
      if (usedBytes >= MACHINE_FILL_MAX * this.machineBytes) this.failures.add(`${machine.host} was too full`);
      const control = pids.filter((pid) => !/^(proxy|group-\d+)$/.test(basename(folderOf(pid))));
      this.notePeak('controlMiB', sum(control, privateBytesOf) / MIB);
      this.notePeak('commandsMiB', sum(guests, privateBytesOf) / MIB);
      for (const pid of pids.filter((each) => !control.includes(each))) this.sampleDaemon(pid);
    }
  }

  /** A move lowers the limit of its source, which then needs some time to give the memory back. So the highest limit counts. */
  private sampleDaemon(pid: number): void {
    const folder = folderOf(pid);
    const limitBytes = Number(/^memory-limit "?(\d+)/m.exec(systemFile(join(folder, 'node.conf')))?.[1] ?? 0);
    const highestBytes = Math.max(limitBytes, this.highestLimits.get(pid) ?? 0);
    if (highestBytes === 0) return;
    this.highestLimits.set(pid, highestBytes);
    const peakBytes = KIB * (numberAfter('VmHWM', systemFile(`/proc/${pid}/status`)) ?? 0);
    this.notePeak(basename(folder) === 'proxy' ? 'proxyPercent' : 'nodePercent', (100 * peakBytes) / highestBytes);
    if (peakBytes > highestBytes) this.failures.add(`${folder} has passed its limit`);
  }

  private notePeak(name: string, value: number): void {
    this.values[name] = Math.max(this.values[name] ?? 0, value);
  }
}

/** Returns '' if the process has ended. */
function folderOf(pid: number): string {
  try {
    return readlinkSync(`/proc/${pid}/cwd`);
  } catch {
    return '';
  }
}

function loginsOf({ dir, host }: Machine) {
  const { application, authorities, machines, password } = findMachineLogin(dir)!;
  const tls = { ca: readFileSync(join(dir, authorities)) };
  return { application, node: { host, port: machines!.firstGroupPort, password, tls } };
}

async function save(machine: Machine): Promise<void> {
  await insist(`${machine.host} saves`, () => sleep(SECOND_MS).then(() => askNode(machine, 'BGSAVE')), LIMIT_MS);
  await untilNode(machine, 'rdb_bgsave_in_progress', '0');
  await untilNode(machine, 'rdb_last_bgsave_status', 'ok');
}

async function untilNode(machine: Machine, field: string, value: string): Promise<void> {
  const hasValue = async () => infoField(await askNode(machine, 'INFO'), field) === value;
  await insist(`${machine.host} has ${field} ${value}`, () => sleep(SECOND_MS).then(hasValue), LIMIT_MS);
}

/** Asks the machine's member of the first group. */
async function askNode(machine: Machine, command: string): Promise<string> {
  const client = new Redis({ ...loginsOf(machine).node, enableReadyCheck: false, retryStrategy: null });
  client.on('error', () => undefined);
  return String(await client.call(command).finally(() => client.disconnect()));
}
