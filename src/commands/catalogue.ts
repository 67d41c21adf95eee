/**
 * The catalogue of all commands.
 *
 * A new family gets a file of its own, a name in declaration.ts, an ACL category in table.ts, and an entry here.
 */
import { bitmap } from './bitmap';
import { cluster } from './cluster';
import { connection } from './connection';
import { generic } from './generic';
import { geo } from './geo';
import { hash } from './hash';
import { hyperloglog } from './hyperloglog';
import { list } from './list';
import { pubsub } from './pubsub';
import { scripting } from './scripting';
import { server } from './server';
import { set } from './set';
import { sortedSet } from './sorted-set';
import { stream } from './stream';
import { string } from './string';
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
