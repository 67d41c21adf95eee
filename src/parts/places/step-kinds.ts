/**
 * Where each command of a transaction runs, if the transaction passes a proxy.
 */
import { commands, type CommandSpec } from '../../commands';
import { isAboutDatabase } from './places';

/**
 *     placed       It runs where its places are. Without any, it goes with the other commands.
 *     borrowed     Any server answers it. A spread database refuses this kind and the next two.
 *     everywhere   All groups run it, whatever the database is.
 *     deferred     The proxy runs it after the servers have run the rest (proxy/commands/transaction-rest.ts).
 *     refused      It would change the form of the reply to EXEC.
 */
type StepKind = 'placed' | 'borrowed' | 'everywhere' | 'deferred' | 'refused';

const KINDS = commands.all.map((spec): StepKind => {
  const { declaration, firstKey, movableKeys, name } = spec;
  if (/SUBSCRIBE$|^(?:CLIENT REPLY|HELLO|MONITOR)$/.test(name)) return 'refused';
  if (/^(?:FLUSHALL|SCRIPT FLUSH)$/.test(name)) return 'everywhere';
  if (/^(?:SCRIPT EXISTS|WAIT|WAITAOF)$/.test(name)) return 'borrowed';
  const hasPlaces = firstKey > 0 || movableKeys || isAboutDatabase(spec) || name === 'SWAPDB';
  return hasPlaces || declaration.proxy === 'joins transactions' ? 'placed' : 'deferred';
});

export function kindOf({ id }: CommandSpec): StepKind {
  return KINDS[id];
}
