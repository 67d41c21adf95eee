/**
 * All actions.
 */
import * as access from './access';
import type { Action } from './action';
import * as backups from './backups';
import * as certificates from './certificates';
import * as clusters from './clusters';
import * as control from './control';
import * as credentials from './credentials';
import * as hosts from './hosts';
import * as imports from './imports';
import * as insight from './insight';
import * as keys from './keys';
import * as recovery from './recovery';
import * as receivers from './receivers';

export const ACTIONS = [
  clusters,
  backups,
  certificates,
  control,
  credentials,
  hosts,
  imports,
  insight,
  receivers,
  keys,
  recovery,
  access,
]
  .flatMap((exports): object[] => Object.values(exports))
  .filter((each): each is Action => 'verb' in each);
