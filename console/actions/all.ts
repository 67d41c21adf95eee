/**
 * All actions.
 */
import { IS_LOCAL, IS_SINGLE } from '../core/mode';
import * as access from './access';
import type { Action } from './action';
import * as backups from './backups';
import * as certificates from './certificates';
import * as clients from './clients';
import * as clusters from './clusters';
import * as control from './control';
import * as credentials from './credentials';
import * as hosts from './hosts';
import * as imports from './imports';
import * as insight from './insight';
import * as keys from './keys';
import * as recovery from './recovery';
import * as receivers from './receivers';
import * as single from './single';

const OF_ADMIN = [
  clusters,
  backups,
  certificates,
  control,
  credentials,
  clients,
  hosts,
  imports,
  insight,
  receivers,
  keys,
  recovery,
  access,
];

export const ACTIONS = (
  IS_LOCAL ? [{ ...keys, undoKeys: {} }] : IS_SINGLE ? [single, control, clients, keys] : OF_ADMIN
)
  .flatMap((exports): object[] => Object.values(exports))
  .filter((each): each is Action => 'verb' in each);
