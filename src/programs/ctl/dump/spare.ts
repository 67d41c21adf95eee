/**
 * Keeps a dump from replacing a much larger file, as when a nightly job meets a cluster that has just lost its data.
 */
import { basename, dirname, join } from 'node:path';
import type { Pieces, World } from '../../../base';

/** Smaller differences may come from the manifest alone. */
const DROP_BYTES_MIN = 256;

/** Passes the pieces on. Before their end, it sets the file aside if that is more than twice as large. */
export async function* sparingLarger(
  { clock, files }: World,
  path: string,
  pieces: Pieces,
  say: (line: string) => void,
): AsyncIterable<Uint8Array> {
  let bytes = 0;
  for await (const piece of pieces) {
    bytes += piece.length;
    yield piece;
  }
  if ((files.size(path) ?? 0) <= 2 * bytes + DROP_BYTES_MIN) return;
  const former = join(dirname(path), `former-${Math.floor(clock.wallMs())}-${basename(path)}`);
  files.rename(path, former);
  say(`warning: the file that ${path} replaces is much larger, so it is kept as ${former}`);
}
