/**
 * The file `history.bin`: a sequence of frames, each its length in 4 bytes and then gzip data, which have a CRC-32.
 *
 * A frame holds a line of JSON. The first has the format, the clocks and the number of tracks. Each other one has the head
 * of a track and the totals of its metrics, and after the line their cells. Numbers are little-endian.
 * Compression and writing run on other threads, one track at a time.
 */
import { promisify } from 'node:util';
import { gunzipSync, gzip } from 'node:zlib';
import { MIB, readWhole, replaceFileLater, type Files } from '../../../base';
import type { Metric } from './metrics';
import { Track, type TrackHead } from './track';

const FORMAT = 1;
const LENGTH_BYTES = 4;
const CHUNK_BYTES = 2 ** 16;
const FRAME_BYTES_MAX = 4 * MIB;

export interface Saved {
  /** The moment of saving, on the clock of the history and on the wall clock. */
  readonly atMs: number;
  readonly wallMs: number;
  readonly tracks: readonly Track[];
}

/** Replaces the file atomically. Tracks may change meanwhile; each is saved as it is at one moment. */
export async function saveHistory(files: Files, path: string, saved: Saved): Promise<void> {
  await replaceFileLater(files, path, framesOf(saved));
}

async function* framesOf({ tracks, ...times }: Saved): AsyncIterable<Uint8Array> {
  yield frameOf({ format: FORMAT, ...times, count: tracks.length }, []);
  for (const { columns, head } of tracks) {
    const totals = Array.from(columns, ([metric, column]) => [metric, column.totals]);
    yield frameOf(
      { head, totals },
      Array.from(columns.values(), ({ cells }) => cells),
    );
  }
}

async function frameOf(json: object, cells: readonly Uint32Array[]): Promise<Buffer> {
  const parts = [Buffer.from(`${JSON.stringify(json)}\n`), ...cells.map(({ buffer }) => new Uint8Array(buffer))];
  const packed = await promisify(gzip)(Buffer.concat(parts), { level: 1, chunkSize: CHUNK_BYTES });
  const frame = Buffer.concat([Buffer.alloc(LENGTH_BYTES), packed]);
  frame.writeUInt32LE(packed.length);
  return frame;
}

/** Null if there is no file. Throws if it is damaged, or of another format. */
export function loadHistory(files: Files, path: string): Saved | null {
  if (files.size(path) === null) return null;
  const bytes = readWhole(files, path);
  let offset = 0;
  const next = (): [json: unknown, rest: Buffer] => {
    const start = offset + LENGTH_BYTES;
    if (start > bytes.length) throw new Error('it is cut off');
    offset = start + bytes.readUInt32LE(offset);
    const frame = gunzipSync(bytes.subarray(start, offset), {
      maxOutputLength: FRAME_BYTES_MAX,
      chunkSize: CHUNK_BYTES,
    });
    const end = frame.indexOf('\n');
    return [JSON.parse(frame.toString('utf8', 0, end)), frame.subarray(end + 1)];
  };
  const { format, atMs, wallMs, count } = next()[0] as Record<string, number>;
  if (format !== FORMAT) throw new Error(`it has format ${format}, and needs a newer cache-admin`);
  return { atMs, wallMs, tracks: Array.from({ length: count }, () => trackOf(...next())) };
}

function trackOf(json: unknown, bytes: Buffer): Track {
  const { head, totals: all } = json as { head: TrackHead; totals: [Metric, number[]][] };
  const track = new Track(head);
  const columnBytes = Uint32Array.BYTES_PER_ELEMENT * track.offsets.at(-1)!;
  if (bytes.length !== all.length * columnBytes) throw new Error(`the cells of ${head.name} have a wrong length`);
  for (const [i, [metric, totals]] of all.entries()) {
    const { buffer } = new Uint8Array(bytes.subarray(i * columnBytes, (i + 1) * columnBytes));
    track.columns.set(metric, { cells: new Uint32Array(buffer), totals });
  }
  return track;
}
