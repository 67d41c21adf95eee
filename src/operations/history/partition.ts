/**
 * Divides a base and its commands into parts that can be replayed one at a time, and so in little memory.
 *
 * Each wanted key belongs to one part, by its hash. But a command such as RENAME makes a key depend on others, which that
 * part then needs too. So these commands are collected first, and followed from the last to the first: each passes the parts
 * that need any of its keys on to all of them. A part may so get keys that are not its own, and wrong values for those.
 *
 * The parts are the bits of a mask. Keys with the same hash share one, which only adds needless keys to a part. Hashes leave out the
 * database, so MOVE and SWAPDB need no care. Scripts are in the files as the commands that they have run.
 */
import { Bytes, KIB, Output, type Files, type ReadableFile, type WritableFile } from '../../base';
import { commands, findKeys, KeyPositions, resolve } from '../../commands';
import { STREAM_LIMITS } from '../../parts/replication';
import { ReplyWriter, type ReceivedCommand } from '../../resp';
import { crc32 } from '../../slots';
import { ANNOTATION, AofReader, COMMAND, hasRdbMagic, NumberList, RDB_HEADER_BYTES, splitRdb } from '../../storage';
import { VALUE_TYPES } from '../../values';
import type { Log } from './timeline';

export const PARTS_AT_ONCE = 31;
const BUFFER_BYTES = 256 * KIB;
const COMMANDS_PER_STEP = 50_000;
/** These commands treat each of their keys alone, with so many words. MSETNX is in a file only if it has set all. */
const WORDS_PER_KEY: Readonly<Record<string, number | undefined>> = { DEL: 1, UNLINK: 1, MSET: 2, MSETNX: 2 };
const NEEDLESS = ['MULTI', 'EXEC', 'PING'];
const MASKS_PER_KEY = 64;
const MASKS_MAX = 2 ** 24;
const ALL = -1;

/** The multiplication keeps the parts independent of the slots, which are the low bits of the same hash. */
export function hashOf({ buffer, start, end }: Bytes): number {
  return Math.imul(crc32(buffer, start, end), 0x9e3779b1) >>> 6;
}

class Part {
  hasKeys = false;
  readonly out = new Output();
  readonly writer = new ReplyWriter(this.out);

  constructor(readonly file: WritableFile) {}

  flush(): void {
    const bytes = this.out.take();
    this.file.write(bytes, 0, bytes.length);
  }
}

/**
 * Writes one append-only file for each path. It yields from time to time.
 * @param ownMask the bit of the part to which a key belongs; 0 if it belongs to none of these
 * @returns for each part whether it has any key
 */
export function* partition(
  files: Files,
  { base, logs }: { readonly base: string; readonly logs: readonly Log[] },
  paths: readonly string[],
  ownMask: (key: Bytes, hash: number) => number,
): Generator<void, boolean[]> {
  const parts = paths.map((path) => new Part(files.create(path)));
  const file = files.open(base);
  try {
    const masks = yield* dependenciesIn(files, logs, ownMask);
    const maskOf = (key: Bytes): number => {
      const hash = hashOf(key);
      return ownMask(key, hash) | masks[hash & (masks.length - 1)];
    };
    const write = (mask: number, add: (part: Part) => void): void => {
      for (let rest = mask & ((1 << parts.length) - 1); rest !== 0; rest &= rest - 1) {
        const part = parts[31 - Math.clz32(rest & -rest)];
        part.hasKeys ||= mask !== ALL;
        add(part);
        if (part.out.length >= BUFFER_BYTES) part.flush();
      }
    };
    const from = !isRdb(file)
      ? 0
      : yield* splitRdb(file, VALUE_TYPES, (item, key) =>
          write(key === null ? ALL : maskOf(key), ({ out }) => out.bytes(item.buffer, item.start, item.end)),
        );
    const key = new Bytes();
    yield* eachCommand(files, [{ path: base, from, end: file.size }, ...logs], (name, command, keys, count) => {
      const { buffer, commandEnd, commandStart, ends, starts } = command;
      const words = count > 1 ? WORDS_PER_KEY[name] : undefined;
      let mask = count === 0 ? ALL : 0;
      for (let i = 0; i < count; i++) {
        const at = keys[i];
        const own = maskOf(key.set(buffer, starts[at], ends[at]));
        mask |= own;
        if (words === undefined) continue;
        write(own, ({ writer }) => {
          writer.array(1 + words);
          writer.bulk(words === 1 ? DEL : SET);
          for (let word = at; word < at + words; word++) writer.bulkAt(buffer, starts[word], ends[word]);
        });
      }
      if (words === undefined) write(mask, ({ out }) => out.bytes(buffer, commandStart, commandEnd));
    });
    for (const part of parts) part.flush();
    return parts.map(({ hasKeys }) => hasKeys);
  } finally {
    file.close();
    for (const part of parts) part.file.close();
  }
}

const DEL = Bytes.of('DEL');
const SET = Bytes.of('SET');

export function isRdb(file: ReadableFile): boolean {
  const head = Buffer.alloc(RDB_HEADER_BYTES);
  return hasRdbMagic(head.toString('latin1', 0, file.read(head, 0, head.length, 0)));
}

/** Returns for each hash the parts that need its keys for keys of their own. The length is a power of two. */
function* dependenciesIn(
  files: Files,
  logs: readonly Log[],
  ownMask: (key: Bytes, hash: number) => number,
): Generator<void, Int32Array> {
  // For each command: the hashes of its keys, their number, and their own parts.
  const found = new NumberList();
  const key = new Bytes();
  yield* eachCommand(files, logs, (name, { buffer, ends, starts }, keys, count) => {
    if (count < 2 || WORDS_PER_KEY[name] !== undefined) return;
    let mask = 0;
    for (let i = 0; i < count; i++) {
      const hash = hashOf(key.set(buffer, starts[keys[i]], ends[keys[i]]));
      found.push(hash);
      mask |= ownMask(key, hash);
    }
    found.push(count);
    found.push(mask);
  });
  const masks = new Int32Array(Math.min(MASKS_MAX, 2 ** Math.ceil(Math.log2(1 + found.length * MASKS_PER_KEY))));
  for (let end = found.length; end > 0;) {
    let mask = found.at(end - 1);
    const start = end - 2 - found.at(end - 2);
    for (let i = start; i < end - 2; i++) mask |= masks[found.at(i) & (masks.length - 1)];
    for (let i = start; i < end - 2; i++) masks[found.at(i) & (masks.length - 1)] |= mask;
    end = start;
  }
  return masks;
}

/** @param take gets the positions of the keys, and their number */
function* eachCommand(
  files: Files,
  logs: readonly Log[],
  take: (name: string, command: ReceivedCommand, keys: ArrayLike<number>, count: number) => void,
): Generator<void, void> {
  const keys = new KeyPositions();
  for (const { path, from, end } of logs) {
    const file = files.open(path);
    try {
      const reader = new AofReader(file, from, end, STREAM_LIMITS);
      for (let kind = reader.next(), items = 1; kind === COMMAND || kind === ANNOTATION; kind = reader.next()) {
        if (items++ % COMMANDS_PER_STEP === 0) yield;
        if (kind === ANNOTATION) continue;
        const spec = resolve(commands, reader);
        const count = spec === null ? 0 : Math.max(0, findKeys(spec, reader, keys));
        const name = spec?.name ?? '';
        if (count > 0 || !NEEDLESS.includes(name)) take(name, reader, keys.positions, count);
      }
    } finally {
      file.close();
    }
  }
}
