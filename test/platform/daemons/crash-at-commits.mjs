/**
 * Loaded into cache-admin with `--import`. Kills it just before and just after each commit of a task, once for each
 * different commit. The file CRASH_LOG has those that it has died at.
 */
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

const { CRASH_LOG } = process.env;
const { writeSync } = fs;

function crashOnce(moment, record) {
  // Times, new secrets, revisions, and the keys and files of a backup differ when a step is repeated.
  const stable = record.replace(/[\da-f]{64}|\d{13}|\["revisions".*|"keys":\d+|"usedBytes".*/g, '');
  const line = `${moment} ${createHash('sha1').update(stable).digest('hex')}\n`;
  if (fs.readFileSync(CRASH_LOG, 'utf8').includes(line)) return;
  writeSync(fs.openSync(CRASH_LOG, 'a'), line);
  process.kill(process.pid, 'SIGKILL');
}

fs.writeSync = (file, bytes, ...rest) => {
  const [, record, table] = /^\w{8} (\[\["(plans|tasks|clusters|backups)".*)/.exec(String(Buffer.from(bytes))) ?? [];
  if (record === undefined) return writeSync(file, bytes, ...rest);
  // Nothing happens between the commit before and the one that accepts a plan or begins a step.
  const isBeginning = table === 'plans' || /"state":"(running|undoing)","reversibility"/.test(record);
  if (!isBeginning) crashOnce('before', record);
  const written = writeSync(file, bytes, ...rest);
  crashOnce('after', record);
  return written;
};
syncBuiltinESMExports();
