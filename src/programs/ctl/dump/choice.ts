/**
 * The options of `slotcache backups` that choose keys.
 */
import { EXIT, Failure } from '../failure';
import { valuesOf, type VerbOptions } from '../verb';

const DATABASES = /^\d{1,5}(?: *, *\d{1,5})*$/;

/** Whether a restore is about only some keys, or a past second. It then shows first what it would do. */
export function isPreviewed({ at, database, match, onlyExpiry, onlyMissing }: VerbOptions): boolean {
  return (at ?? database ?? match ?? onlyExpiry ?? onlyMissing) !== undefined;
}

export function choiceOf(options: VerbOptions) {
  const { at, database, match = null } = valuesOf(options);
  const [earlier, flushes, later, ofRestore, onlyExpiry, onlyMissing] = [
    'earlier',
    'flush',
    'later',
    'ofRestore',
    'onlyExpiry',
    'onlyMissing',
  ].map((name) => options[name] === true);
  const refuse = (text: string): never => {
    throw new Failure(EXIT.usage, text);
  };
  if (database !== undefined && !DATABASES.test(database)) refuse('--database needs numbers, as in 2 or 0,1');
  if ((earlier || later || ofRestore) && at === undefined) refuse('--earlier, --later and --of-restore need --at');
  if (onlyExpiry && (at === undefined || flushes || onlyMissing))
    refuse('--only-expiry needs --at, and goes with neither --flush nor --only-missing');
  if (earlier && later) refuse('give either --earlier or --later');
  return {
    pattern: match,
    ...(database !== undefined && { databases: database.split(',').map(Number) }),
    ...((earlier || later) && { pass: earlier ? ('earlier' as const) : ('later' as const) }),
    ofRestore,
    onlyExpiry,
    onlyMissing,
    flushes,
    isForced: options.force === true,
  };
}
