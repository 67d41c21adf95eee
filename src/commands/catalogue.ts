/**
 * The catalogue of all commands.
 *
 * The families of value types are listed in values/commands.ts.
 * Any other family gets a file of its own, a name in declaration.ts, an ACL category in table.ts, and an entry here.
 */
import { VALUE_FAMILIES } from '../values/commands';
import { cluster } from './cluster';
import { connection } from './connection';
import { generic } from './generic';
import { pubsub } from './pubsub';
import { scripting } from './scripting';
import { server } from './server';
import { compile, type CommandTable } from './table';
import { transactions } from './transactions';

/** All families, in the order of the documentation. */
export const families = [
  ...Object.values(VALUE_FAMILIES),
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
