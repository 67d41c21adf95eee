/**
 * Makes the files private that an older release has left in the directory of a data node. The directory itself and all other
 * files stay as they are, because it may be a working directory that has much else.
 */
import type { Files } from '../../../base';
import { namesIn, pathIn, tailIdsOf, tailPath } from './paths';

const OWN_NAME =
  /^(?:slotcache-(?:(?:node|view|settings)\.json|tenants|epoch|stopped|log-left|backlog)(?:\.new|\.part)?|temp-backlog-\d+|lost-[\d-]+\.(?:aof|rdb)|former-.+\.rdb|former-files-.+)$/;

export function makeFilesPrivate(
  files: Files,
  names: Readonly<Record<'appenddirname' | 'dbfilename' | 'dir', string>>,
): void {
  const { appenddirname, dbfilename, dir } = names;
  const chosen = [appenddirname, dbfilename, ...tailIdsOf(files, names).map((id) => tailPath(dbfilename, id))];
  for (const name of namesIn(files, dir))
    if (OWN_NAME.test(name) || chosen.includes(name)) files.makePrivate(pathIn(dir, name));
}
