/**
 * Settings of persistence: save points, the append-only file, and the shutdown.
 *
 * Names, defaults and bounds are Redis'. `skip-unknown-keys` is our own, and so is `rdb-version`: Redis 7.0 refuses
 * files of version 11, although version 10, which every Redis 7 reads, can express the same data.
 */
import {
  integer,
  memory,
  MIB,
  ofCluster,
  ofSetup,
  ofSupervisor,
  oneOf,
  periodRule,
  savePoints,
  text,
  yesNo,
} from '../../../base';
import { fileName, neededFileName, shutdownOptions } from './checks';

const HISTORY_PERIOD = periodRule('0');
const DEFAULT_SAVE_POINTS = [
  { seconds: 3600, changes: 1 },
  { seconds: 300, changes: 100 },
  { seconds: 60, changes: 10000 },
];

export const PERSISTENCE_SETTINGS = {
  dir: ofSupervisor(text('.', { protected: true, does: 'Directory that data files are relative to.' })),
  save: ofCluster(
    savePoints(DEFAULT_SAVE_POINTS, {
      does: 'Pairs of seconds and changes after which the data are saved; "" for never.',
    }),
  ),
  dbfilename: ofSetup(
    text('dump.rdb', {
      protected: true,
      check: fileName('dbfilename', 'filename'),
      does: 'Name of the RDB file.',
    }),
  ),
  rdbcompression: ofCluster(yesNo(true, { does: 'Compresses strings in RDB files and payloads of DUMP.' })),
  rdbchecksum: ofCluster(yesNo(true, { immutable: true, does: 'Ends RDB files with a checksum.' })),
  'rdb-version': ofCluster(
    integer(10, {
      min: 9,
      max: 11,
      does: 'Version of the RDB files that are written: 9 for Redis 5 to 6.2, 10 for every Redis 7, 11 from Redis 7.2 on.',
    }),
  ),
  'skip-unknown-keys': ofCluster(
    yesNo(false, {
      does: 'Leaves out arrays and keys of modules that a file or a master has, instead of refusing all data.',
    }),
  ),
  'stop-writes-on-bgsave-error': ofCluster(yesNo(true, { does: 'Refuses writes after a save has failed.' })),
  appendonly: ofCluster(
    yesNo(false, { does: 'Writes every change to an append-only file, which is loaded at the start.' }),
  ),
  appendfilename: ofSetup(
    text('appendonly.aof', {
      immutable: true,
      check: neededFileName('appendfilename', 'filename'),
      does: 'Base name of the append-only files.',
    }),
  ),
  appenddirname: ofSetup(
    text('appendonlydir', {
      immutable: true,
      check: neededFileName('appenddirname', 'dirname'),
      does: 'Directory of the append-only files.',
    }),
  ),
  appendfsync: ofCluster(
    oneOf('everysec', ['everysec', 'always', 'no'], { does: 'When the append-only file is fsynced.' }),
  ),
  'no-appendfsync-on-rewrite': ofCluster(yesNo(false, { does: 'Does not fsync while a save or a rewrite runs.' })),
  'auto-aof-rewrite-percentage': ofCluster(
    integer(100, {
      does: 'Growth in percent after which the append-only file is rewritten; 0 for never.',
    }),
  ),
  'auto-aof-rewrite-min-size': ofCluster(
    memory(64 * MIB, {
      does: 'Bytes below which the append-only file is not rewritten by itself.',
    }),
  ),
  'aof-load-truncated': ofCluster(yesNo(true, { does: 'Starts even if the end of the append-only file is missing.' })),
  'aof-use-rdb-preamble': ofCluster(yesNo(true, { does: 'Begins a rewritten append-only file with an RDB.' })),
  'aof-timestamp-enabled': ofCluster(
    yesNo(false, {
      does: 'Lets a member of a group record times in the append-only file as Redis does. A single server always does.',
    }),
  ),
  'history-keep': ofCluster(
    text('1d', {
      check: HISTORY_PERIOD.faultOf,
      storedForm: HISTORY_PERIOD.storedForm,
      does: 'How long replaced append-only files stay for `slotcache backups restore --at`, as in `6h` or `7d`; 0 deletes them.',
    }),
  ),
  'shutdown-on-sigint': ofCluster(shutdownOptions({ does: 'Options of the SHUTDOWN that SIGINT causes.' })),
  'shutdown-on-sigterm': ofCluster(shutdownOptions({ does: 'Options of the SHUTDOWN that SIGTERM causes.' })),
  'shutdown-timeout': ofCluster(
    integer(10, { does: 'Seconds that a shutdown waits for replicas that lag; 0 for not at all.' }),
  ),
};
