/**
 * Files whose writes fail with ENOSPC while `isFull` says so. As on a full disk, reading, renaming and removing still work.
 */
import { fileFailed, type Files, type WritableFile } from '../../base';

export function fillableFiles(files: Files, isFull: () => boolean): Files {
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
