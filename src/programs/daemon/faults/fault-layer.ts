/**
 * The fault layer for drills: a World whose network and disk fail as the file of the setting `fault-file` says.
 *
 * The file holds `{"untilMs": <Unix time>, "unreachable": ["<address>", …], "isDiskFull": <boolean>}`. The fault ends at
 * `untilMs` even if nobody removes the file. A missing or damaged file is no fault.
 */
import { readFileSync, statSync } from 'node:fs';
import * as v from 'valibot';
import { fileFailed, MIB, readJson, type Files, type Parsed, type World, type WritableFile } from '../../../base';
import type { Network } from '../../../net';
import { Partition } from './partition';

const FAULT = v.object({
  untilMs: v.number(),
  unreachable: v.exactOptional(v.array(v.string()), []),
  isDiskFull: v.exactOptional(v.boolean(), false),
});
type Fault = Omit<Parsed<typeof FAULT>, 'untilMs'>;

const NO_FAULT: Fault = { unreachable: [], isDiskFull: false };
const POLL_EVERY_MS = 100;
const FILE_BYTES_MAX = MIB;

export function withFaults(world: World, path: string): World & { readonly network: Network } {
  const network = new Partition(world.timers);
  let fault = NO_FAULT;
  const poll = (): void => {
    const before = textOf(fault);
    fault = readFault(path, world.clock.wallMs());
    const now = textOf(fault);
    if (now === before) return;
    if (before !== '') world.log('warning', `The fault of a drill ends: ${before}`);
    if (now !== '') world.log('warning', `The fault of a drill begins: ${now}`);
    network.cutOff(fault.unreachable);
  };
  poll();
  world.timers.every(POLL_EVERY_MS, poll);
  return { ...world, network, files: fillableFiles(world.files, () => fault.isDiskFull) };
}

function readFault(path: string, nowMs: number): Fault {
  try {
    const status = statSync(path, { throwIfNoEntry: false });
    if (status?.isFile() !== true || status.size > FILE_BYTES_MAX) return NO_FAULT;
    const fault = readJson(FAULT, readFileSync(path, 'utf8'), path);
    return nowMs < fault.untilMs ? fault : NO_FAULT;
  } catch {
    return NO_FAULT;
  }
}

/** Describes a fault for the log. Returns '' if there is none. */
function textOf({ unreachable, isDiskFull }: Fault): string {
  const parts = unreachable.length > 0 ? [`cannot reach ${JSON.stringify(unreachable)}`] : [];
  return [...parts, ...(isDiskFull ? ['the disk is full'] : [])].join(', ');
}

/** Writes fail with ENOSPC while `isFull` says so. As on a full disk, reading, renaming and removing still work. */
function fillableFiles(files: Files, isFull: () => boolean): Files {
  const fillable = (file: WritableFile, path: string): WritableFile => {
    const noSpace = (): Error => fileFailed('write', path, Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' }));
    return {
      get size() {
        return file.size;
      },
      write(buffer, start, end) {
        if (isFull()) throw noSpace();
        file.write(buffer, start, end);
      },
      writeLater(bytes, done) {
        if (isFull()) setImmediate(done, noSpace());
        else file.writeLater(bytes, done);
      },
      sync: () => file.sync(),
      syncLater: (done) => file.syncLater(done),
      truncate: (size) => file.truncate(size),
      close: () => file.close(),
    };
  };
  return Object.assign(Object.create(files) as Files, {
    create: (path: string) => fillable(files.create(path), path),
    append: (path: string) => fillable(files.append(path), path),
  });
}
