/**
 * The fault layer for drills: a World whose network and disk fail as the file of the setting `fault-file` says.
 *
 * The file holds `{"untilMs": <Unix time>, "unreachable": ["<address>", …], "isDiskFull": <boolean>}`. The fault ends at
 * `untilMs` even if nobody removes the file. A missing or damaged file is no fault.
 */
import { readFileSync, statSync } from 'node:fs';
import type { World } from '../../base';
import type { Network } from '../../net';
import { fillableFiles } from './full-disk';
import { Partition } from './partition';

interface Fault {
  readonly unreachable: readonly string[];
  readonly isDiskFull: boolean;
}

const NO_FAULT: Fault = { unreachable: [], isDiskFull: false };
const LOOK_EVERY_MS = 50;
const FILE_BYTES_MAX = 2 ** 20;

export function withFaults(world: World, path: string): World & { readonly network: Network } {
  const network = new Partition(world.timers);
  let fault = NO_FAULT;
  const look = (): void => {
    const before = textOf(fault);
    fault = readFault(path, world.clock.wallMs());
    const now = textOf(fault);
    if (now === before) return;
    if (before !== '') world.log('warning', `The fault of a drill ends: ${before}`);
    if (now !== '') world.log('warning', `The fault of a drill begins: ${now}`);
    network.cutOff(fault.unreachable);
  };
  look();
  world.timers.every(LOOK_EVERY_MS, look);
  return { ...world, network, files: fillableFiles(world.files, () => fault.isDiskFull) };
}

function readFault(path: string, nowMs: number): Fault {
  try {
    const status = statSync(path, { throwIfNoEntry: false });
    if (status?.isFile() !== true || status.size > FILE_BYTES_MAX) return NO_FAULT;
    const fields = JSON.parse(readFileSync(path, 'utf8')) as Record<string, unknown>;
    const { untilMs, unreachable = [], isDiskFull = false } = fields;
    const isList = Array.isArray(unreachable) && unreachable.every((each) => typeof each === 'string');
    const isValid = typeof untilMs === 'number' && isList && typeof isDiskFull === 'boolean';
    return isValid && nowMs < untilMs ? { unreachable, isDiskFull } : NO_FAULT;
  } catch {
    return NO_FAULT;
  }
}

/** '' for no fault. */
function textOf({ unreachable, isDiskFull }: Fault): string {
  const parts = unreachable.length > 0 ? [`cannot reach ${JSON.stringify(unreachable)}`] : [];
  return [...parts, ...(isDiskFull ? ['the disk is full'] : [])].join(', ');
}
