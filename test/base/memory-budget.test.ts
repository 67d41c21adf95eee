import { expect, test } from 'vitest';
import {
  daemonBytesOfContainer,
  daemonBytesOfMachine,
  dataBytesIn,
  divideAmongDaemons,
  GIB,
  limitFor,
  MIB,
  nodeBytesFor,
} from '../../src/base';
import { formerDataBytesIn } from '../../src/nodes/server/replication/smaller-replicas';

const VALUES = { 'repl-backlog-size': 16 * MIB, 'repl-diskless-load': 'disabled' } as const;
/** From 640 MiB to 256 GiB. */
const SIZES = Array.from({ length: 600 }, (_, i) => MIB * Math.floor(640 * 1.01 ** i));

function roomOf(daemonBytes: number, nodes = 1): number {
  return dataBytesIn(divideAmongDaemons(daemonBytes).dataBytes / nodes, VALUES);
}

/** How 0.6.0 divided the memory of all daemons. */
function formerRoomOf(daemonBytes: number, nodes: number): number {
  const proxyBytes = Math.min(2 * GIB, Math.max(192 * MIB, daemonBytes / 8));
  const limitBytes = (MIB * Math.floor((daemonBytes - 192 * MIB - proxyBytes) / MIB)) / nodes;
  return limitBytes < 500 * MIB ? 0 : formerDataBytesIn(limitBytes, VALUES);
}

test.each([
  [4, 0.6],
  [16, 0.75],
])('a machine or a container of %i GiB gives at least %f of its memory to data', (gib, share) => {
  expect(roomOf(daemonBytesOfMachine(gib * GIB))).toBeGreaterThanOrEqual(share * gib * GIB);
  expect(roomOf(daemonBytesOfContainer(gib * GIB))).toBeGreaterThanOrEqual(share * gib * GIB);
});

test.each([1, 3])('what fitted into 0.6.0 still fits, with %i nodes on a machine', (nodes) => {
  const shrinks = (bytes: number): boolean =>
    roomOf(daemonBytesOfMachine(bytes), nodes) < formerRoomOf(0.75 * bytes, nodes) ||
    roomOf(daemonBytesOfContainer(bytes), nodes) < formerRoomOf(bytes, nodes) ||
    roomOf(bytes, nodes) < formerRoomOf(bytes, nodes) ||
    dataBytesIn(bytes, VALUES) < formerDataBytesIn(bytes, VALUES);
  expect(SIZES.filter(shrinks).map((bytes) => bytes / MIB)).toEqual([]);
});

test('a node of the platform reserves no more than in 0.6.0', () => {
  const sizes = SIZES.map((bytes) => bytes / 64);
  expect(sizes.filter((bytes) => nodeBytesFor(bytes, VALUES) > 128 * MIB + 1.3 * bytes)).toEqual([]);
});

test('`limitFor` is the inverse of `dataBytesIn`', () => {
  expect(SIZES.map((bytes) => dataBytesIn(limitFor(bytes, VALUES), VALUES))).toEqual(SIZES);
});

test('a limit that the operator has given the proxy is taken from the data nodes', () => {
  const usual = divideAmongDaemons(16 * GIB);
  expect(divideAmongDaemons(16 * GIB, usual.proxyBytes + GIB).dataBytes).toBe(usual.dataBytes - GIB);
});
