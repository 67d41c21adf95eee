/**
 * The catalogue of all commands.
 *
 * The families of value types are listed in values/commands.ts.
 * Any other family gets a file of its own, a name in declaration.ts, an ACL category in table.ts, and an entry here.
 */
import { VALUE_FAMILIES } from '../values/commands';
import { cluster } from './families/cluster';
import { connection } from './families/connection';
import { generic } from './families/generic';
import { pubsub } from './families/pubsub';
import { scripting } from './families/scripting';
import { server } from './families/server';
import { compile, type CommandTable } from './table';
import { transactions } from './families/transactions';

/** All families, in the order of the documentation. */
export const families = [
  ...VALUE_FAMILIES,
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
