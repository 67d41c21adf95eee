/**
 * A destination that is a directory, usually a mounted disk of another machine.
 *
 * The directory itself is never created: if it is missing, its disk is probably not mounted, and backups would land on
 * the machine's own disk without anybody noticing.
 */
import { createReadStream } from 'node:fs';
import { access, mkdir, readdir, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { fileFailed, MIB, replaceFileLater, type Files, type Pieces, type Saved } from '../../../base';
import type { Destination, ListedFile } from './destination';

export class DirectoryDestination implements Destination {
  constructor(
    private readonly files: Files,
    readonly name: string,
  ) {}

  async write(path: string, pieces: Pieces, signal: AbortSignal): Promise<Saved> {
    const { files, name } = this;
    await this.attempt('make directory', dirname(path), (full) => mkdir(full, { recursive: true, mode: 0o700 }));
    for (let folder = dirname(path); folder !== '.'; folder = dirname(folder))
      await promisify(files.syncDirectoryLater.bind(files))(join(name, dirname(folder)));
    return replaceFileLater(files, join(name, path), pieces, signal);
  }

  async *read(path: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    const full = join(this.name, path);
    try {
      yield* createReadStream(full, { signal, highWaterMark: MIB });
    } catch (cause) {
      signal.throwIfAborted();
      throw fileFailed('read', full, cause);
    }
  }

  async list(folder: string): Promise<string[]> {
    return (await this.attempt('list', folder, namesIn)).filter((name) => !name.endsWith('.part'));
  }

  listFiles(folder: string, isWanted: (entry: string) => boolean): Promise<ListedFile[]> {
    const describe = async (entry: string, path: string): Promise<ListedFile[]> => {
      const status = await stat(join(this.name, path)).catch(unlessGone(null));
      return status === null ? [] : [{ entry, path, bytes: status.isFile() ? status.size : 0 }];
    };
    return this.attempt('list', folder, async (full) => {
      const files = (await namesIn(full)).filter(isWanted).map(async (entry) => {
        const path = `${folder}/${entry}`;
        const inner = (await namesIn(join(full, entry))).map((name) => `${path}/${name}`);
        return Promise.all([path, ...inner].map((each) => describe(entry, each)));
      });
      return (await Promise.all(files)).flat(2);
    });
  }

  remove(path: string): Promise<void> {
    return this.attempt('remove', path, (full) => rm(full, { recursive: true, force: true }));
  }

  private async attempt<Result>(operation: string, path: string, work: (full: string) => Promise<Result>) {
    const full = join(this.name, path);
    // With the dot, a file in the place of the directory fails too.
    await access(`${this.name}/.`).catch((cause) => Promise.reject(fileFailed('use the directory', this.name, cause)));
    return work(full).catch((cause) => Promise.reject(fileFailed(operation, full, cause)));
  }
}

async function namesIn(directory: string): Promise<string[]> {
  return (await readdir(directory).catch(unlessGone<string[]>([]))).sort();
}

function unlessGone<Result>(result: Result): (error: NodeJS.ErrnoException) => Result {
  return (error) => {
    if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return result;
    throw error;
  };
}
