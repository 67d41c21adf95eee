/**
 * operations: what cachectl, the admin's tasks and the chart's jobs do to a cluster. Each operation exists only here, with all
 * its guards: a backup, a restore, and the steps of an import. `ConfigClient` is their way to the config servers.
 */
export { badInput, pack, recognize, unpack } from './backup/archive';
export { backUp, refuseUnfinishedRestore } from './backup/back-up';
export type { Destination } from './backup/destinations/destination';
export { DirectoryDestination } from './backup/destinations/directory';
export { DESTINATION_SETTINGS, destinationOf, type DestinationSettings } from './backup/destinations/settings';
export { dumpOf, Dumps, lastDropOf, type OpenDump } from './backup/dumps';
export { snapshotOf } from './backup/fetch-rdb';
export {
  divisionOf,
  layoutOf,
  MANIFEST_FORMAT,
  readManifest,
  STANDALONE_LAYOUT,
  whyNotRestorable,
  whyRulesAreLost,
  type Layout,
} from './backup/layout';
export { checkRdb, loadRdb, NOTHING_LOADED, sumOfLoads, type Loaded, type RdbFile } from './backup/load-rdb';
export {
  beforeDrops,
  contentText,
  DELETED_AT_ONCE_MAX,
  dispensable,
  expiredOf,
  FIRST_BACKUP_SHARE,
  historyOf,
  isDestinationFull,
  isInFuture,
  KEPT_COUNT_MIN,
  nextSequence,
  retentionOf,
  type Retained,
} from './backup/retention';
export { FULL_CACHE_FACTOR, Room, roomFor, type Shortage } from './backup/room';
export {
  completeInfo,
  evictedKeysOf,
  hasKeys,
  restore,
  slotFinderOf,
  type RestoreContext,
  type Restored,
} from './backup/restore';
export { restoreControlSettings, setupIn, type Setup } from './backup/setup';
export { seriesShelf } from './backup/shelves';
export { findSurvivors } from './backup/survivors';
export {
  closeClients,
  dataEntrancesOf,
  groupClients,
  listClients,
  readEntrances,
  type ClientFilter,
  type ClientList,
  type ClientsContext,
  type ConnectedClient,
  type Entrance,
} from './clients';
export type { OperationContext } from './context';
export { Caller, patientClient, type CallerOptions } from './control/caller';
export { ConfigClient, plainOf, type Plain } from './control/client';
export { isRefusal, Refusal, refusalOf } from './control/refusal';
export type { ChangeRequest } from './control/requests';
export { refuseStrays } from './control/strays';
export { awaitDaemons, whyNoRoom, type SettingChanges } from './control/setting-checks';
export { rebuild, type RebuildOptions, type Source } from './history/rebuild';
export { readHistories, secondText, type HistoryContext } from './history/members';
export { partsOfFiles } from './history/parts';
export { preparePast } from './history/past';
export { RestoreRecord } from './history/record';
export { scratchIn } from './history/scratch';
export { pastAt } from './history/sources';
export { prepareUndo, type PreparedUndo, type UndoOptions } from './history/undo';
export { accessFinding, isObstacle, leftToMirror, LOGIN_REFUSED, survey, tryAccess } from './import/check';
export {
  asRunning,
  givenServer,
  passwordVariableOf,
  replacesAccess,
  wordsOfAdditions,
  type Additions,
  type GivenServer,
} from './import/given';
export { isInSync, NO_MIRROR, remedyOf, type Running } from './import/progress';
export { retrySwitch } from './import/retry-switch';
export { ImportSteps, type ImportContext, type Verified } from './import/steps';
export { checkedRules, checkLockOut, type LockOutContext } from './lock-out';
export { OF_DAEMONS, readLoad, type ClusterLoad } from './load';
export { logIn, type ConnectOptions, type NodeLogin } from './login';
export { notFound, Problem, STATUSES } from './problem';
export { refuseOtherWriters } from './import/other-writers';
export { KeySweep } from './key-sweep';
