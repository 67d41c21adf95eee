/**
 * The settings that decide how much data a node has room for, and the text in which its INFO tells them. With that text,
 * a change of the cluster's settings can be judged before any node gets it.
 */
import { dataBytesIn, parseMemory } from '../../base';

export const ROOM_SETTINGS = ['maxmemory', 'memory-limit', 'repl-backlog-size', 'repl-diskless-load'] as const;

/** Each value is a text that CONFIG SET takes. */
export type RoomValues = Readonly<Record<(typeof ROOM_SETTINGS)[number], string>>;

/** A size that is unknown is 0. */
export interface Room {
  readonly machineBytes: number;
  readonly containerBytes: number;
  readonly values: RoomValues;
  /** The values of its flags, its file and the defaults. */
  readonly own: RoomValues;
}

/** As in `8589934592 0 auto,0,1048576,swapdb auto,0,1048576,disabled`. */
export function roomText(
  machineBytes: number,
  containerBytes: number,
  valueOf: (name: string) => string,
  ownOf: (name: string) => string,
): string {
  return `${machineBytes} ${containerBytes} ${ROOM_SETTINGS.map(valueOf).join()} ${ROOM_SETTINGS.map(ownOf).join()}`;
}

/** A server that does not tell, because it is older or a Redis, is known only by its `maxmemory`. */
export function readRoom(text: string, maxBytes: number): Room {
  const unknown = `${maxBytes},0,0,disabled`;
  const [machine = 0, container = 0, values = unknown, own = unknown] = text === '' ? [] : text.split(' ');
  const named = (list: string) =>
    Object.fromEntries(ROOM_SETTINGS.map((name, i) => [name, list.split(',')[i]])) as RoomValues;
  return { machineBytes: Number(machine), containerBytes: Number(container), values: named(values), own: named(own) };
}

/** The memory that the process may have with these values; Infinity if that is unknown. */
export function processBytesOf({ containerBytes, machineBytes }: Room, values: RoomValues): number {
  const ofMachine = values.maxmemory === 'auto' ? machineBytes / 2 : machineBytes;
  return bytesOf(values['memory-limit']) || containerBytes || ofMachine || Infinity;
}

/** The data that fit with these values. It is at least 1, because 0 means no limit. */
export function fittingBytesOf(room: Room, values: RoomValues): number {
  const limitBytes = processBytesOf(room, values);
  const buffers = { ...values, 'repl-backlog-size': bytesOf(values['repl-backlog-size']) };
  const bytes = limitBytes === Infinity ? Infinity : dataBytesIn(limitBytes, buffers);
  return Math.max(1, Math.min(bytesOf(values.maxmemory) || Infinity, bytes));
}

/** Returns 0 for `auto`. */
export function bytesOf(text: string): number {
  return Number(parseMemory(text) ?? 0);
}
