/**
 * The file of a backup of the state: one JSON object in gzip, whose last member is the audit log.
 *
 * That log may be larger than memory, so it is divided into lines, which are written and read one at a time:
 *
 *   {"format":2,"epoch":…,"rows":[…],"audit":[
 *   {…},{…}
 *   ,{…},{…}
 *   ]}
 *
 * Up to version 0.3.0, the whole object was one line.
 */
import { pipeline, Readable, type Transform } from 'node:stream';
import { createGunzip, createGzip } from 'node:zlib';
import { CacheError, MIB, type Pieces } from '../../../base';
import { Problem } from '../../../operations';
import type { AuditEntry } from '../access/audit';
import { STATE_FORMAT, type Change } from '../store';

export interface SavedState {
  readonly epoch: number;
  readonly rows: readonly Change[];
}

type FirstLine = SavedState & { readonly format: number; readonly audit: readonly AuditEntry[] };

const END = ']}';
const ENTRIES_PER_LINE = 100;
/** V8 has no much longer strings. */
const LINE_BYTES_MAX = 500 * MIB;

export function packState(state: SavedState, audit: Iterable<AuditEntry>): Pieces {
  function* lines(): Iterable<string> {
    let line = JSON.stringify({ format: STATE_FORMAT, ...state, audit: [] }).slice(0, -END.length);
    let count = 0;
    for (const entry of audit) {
      if (count % ENTRIES_PER_LINE === 0) {
        yield line;
        line = '\n';
      }
      line += `${count++ === 0 ? '' : ','}${JSON.stringify(entry)}`;
    }
    yield `${line}\n${END}`;
  }
  return through(createGzip, lines());
}

/** @param takeAudit must read all entries before it keeps any, because damage may show only at the end */
export async function unpackState(
  id: string,
  packed: Pieces,
  takeAudit: (entries: AsyncIterable<readonly AuditEntry[]>) => Promise<void>,
): Promise<SavedState> {
  let state: FirstLine | undefined;
  async function* entries(): AsyncIterable<readonly AuditEntry[]> {
    let isWhole = false;
    try {
      for await (const line of linesOf(through(createGunzip, packed))) {
        if (state === undefined) {
          isWhole = !line.endsWith('[');
          state = JSON.parse(isWhole ? line : line + END) as FirstLine;
          if (state.format !== STATE_FORMAT) break;
          yield state.audit;
        } else {
          isWhole = line === END;
          if (!isWhole) yield JSON.parse(`[${line.replace(/^,/, '')}]`) as AuditEntry[];
        }
      }
      if (isWhole && state?.format === STATE_FORMAT) return;
    } catch (error) {
      // The parser's message could quote a secret.
      if (error instanceof CacheError) throw error;
    }
    throw new Problem('refused', `backup ${id} is damaged, or from a newer cache-admin`);
  }
  await takeAudit(entries());
  return state!;
}

/** An error of the source or the transform reaches the reader. Nothing is read before the reader begins. */
async function* through(transform: () => Transform, source: Pieces | Iterable<string>): AsyncIterable<Buffer> {
  yield* pipeline(Readable.from(source), transform(), () => undefined);
}

async function* linesOf(pieces: AsyncIterable<Buffer>): AsyncIterable<string> {
  const begun: Buffer[] = [];
  let begunBytes = 0;
  for await (const piece of pieces) {
    let start = 0;
    for (let end; (end = piece.indexOf('\n', start)) >= 0; start = end + 1) {
      yield String(Buffer.concat([...begun.splice(0), piece.subarray(start, end)]));
      begunBytes = 0;
    }
    begun.push(piece.subarray(start));
    begunBytes += piece.length - start;
    if (begunBytes > LINE_BYTES_MAX) throw new RangeError('a line is too long');
  }
  if (begunBytes > 0) yield String(Buffer.concat(begun));
}
