/**
 * Destination: where backups are kept, a directory or a bucket of S3.
 *
 * A path has parts with `/` between them, such as `backups/4be1/manifest.json`. Our programs make all paths; none comes
 * from a request unchecked. A file is there as a whole or not at all. Every failure is a CacheError without secrets.
 */
import type { Pieces, Saved } from '../../../base';

export interface ListedFile {
  /** The name in the listed folder: that of the file, or of the folder that has it. */
  readonly entry: string;
  readonly path: string;
  readonly bytes: number;
}

export interface Destination {
  /** The directory or the URL, for people. */
  readonly name: string;
  /** Creates or replaces a file. It is durable when this resolves. */
  write(path: string, pieces: Pieces, signal: AbortSignal): Promise<Saved>;
  read(path: string, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** The sorted names of the files and folders directly in a folder; empty if it does not exist. */
  list(folder: string, signal: AbortSignal): Promise<string[]>;
  /** The wanted files of a folder, and the files in its wanted folders. A folder may be listed too, with 0 bytes. */
  listFiles(folder: string, isWanted: (entry: string) => boolean, signal: AbortSignal): Promise<ListedFile[]>;
  /** Removes a file, or a folder with all in it. Does nothing if there is neither. */
  remove(path: string, signal: AbortSignal): Promise<void>;
}
