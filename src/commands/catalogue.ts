/**
 * The catalogue of all commands.
 *
 * A new family gets a file of its own, a name in declaration.ts, an ACL category in table.ts, and an entry here.
 */
import { bitmap } from '../values/bitmap/commands';
import { cluster } from './cluster';
import { connection } from './connection';
import { generic } from './generic';
import { geo } from '../values/geo/commands';
import { hash } from '../values/hash/commands';
import { hyperloglog } from '../values/hyperloglog/commands';
import { list } from '../values/list/commands';
import { pubsub } from './pubsub';
import { scripting } from './scripting';
import { server } from './server';
import { set } from '../values/set/commands';
import { sortedSet } from '../values/sorted-set/commands';
import { stream } from '../values/stream/commands';
import { string } from '../values/string/commands';
import { compile, type CommandTable } from './table';
import { transactions } from './transactions';

/** All families, in the order of the documentation. */
export const families = [
  string,
  list,
  hash,
  set,
  sortedSet,
  stream,
  geo,
  hyperloglog,
  bitmap,
  generic,
  cluster,
  connection,
  server,
  transactions,
  scripting,
  pubsub,
] as const;

/** All commands, compiled. */
export const commands: CommandTable = compile(families);
