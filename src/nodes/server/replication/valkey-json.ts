/**
 * The commands of a master with valkey-json that may have another result here, without an error. A replica that gets one
 * loads a new snapshot instead. The differences were found by running the same commands on both.
 */
import { MINUS } from '../../../base';
import type { ReceivedCommand } from '../../../resp';
import { isNamed } from '../replay';
import { argumentAt } from './known-commands';

export const VALKEY_DIFFERS = 'valkey-json may have got another result; slotcache import copies values instead';

/** Valkey accepts no longer path by default. */
const PATH_BYTES_MAX = 128 * 1024;

export function mayDifferFromValkey(command: ReceivedCommand): boolean {
  const { argc, buffer, starts } = command;
  if (argc < 3) return false;
  // Valkey also clears strings and booleans.
  if (isNamed(command, 'json.clear')) return argumentAt(command, 2).length > 1;
  // Valkey does not count these indexes from the end.
  if (isNamed(command, 'json.arrtrim')) return argc > 4 && (buffer[starts[3]] === MINUS || buffer[starts[4]] === MINUS);
  if (!isNamed(command, 'json.set') && !isNamed(command, 'json.mset')) return false;
  for (let i = 2; i < argc; i += 3) if (mayAddToSeveral(command, i)) return true;
  return false;
}

/** Valkey adds the last name of a path to each object that a wildcard, a filter, a slice or a union has selected. */
function mayAddToSeveral(command: ReceivedCommand, at: number): boolean {
  const path = argumentAt(command, at);
  if (path.length === 1) return false;
  if (path.length > PATH_BYTES_MAX) return true;
  const steps = path.toLatin1().replaceAll(/"[^"]*"|'[^']*'/g, 'name');
  return /[*?,]|\[[-\d ]*:|\.\.[^.[]*[.[]/.test(steps) && !/(?:\*|[*)\d:]\])$/.test(steps);
}
