export { CAPABILITY_LEVELS, clusterCan, isCacheServer } from './capabilities';
export { isOutdatedVersion, isOutdatedView, OLDEST_LEVEL, OLDEST_VERSION, TOO_OLD } from './oldest-release';
export { CLUSTER_SLOT_COUNT, CLUSTER_SLOTS_PER_SLOT, clusterSlotOf, slotContaining } from './cluster-slot';
export { crc32 } from './crc32';
export { hashedPartOf, SLOT_COUNT, slotOf, type SlotId } from './slot-of';
export { slotOfBytes } from './slot-of-bytes';
export {
  GROUP_ID_MAX,
  GROUP_MEMBERS_MAX,
  groupId,
  hasMasterRestarted,
  mayHaveFailedOver,
  isHost,
  isIdentifier,
  isZone,
  type Engine,
  type Group,
  type GroupParts,
  type Member,
  type MemberParts,
  type Role,
} from './groups';
export { ClusterView, GROUP_NONE } from './view';
export { GROUPS_MAX } from './view-text';
export { SlotRouter } from './router';
export { spread, type Move } from './plan';
export { batchesOf, planByCount, planBySize, type GroupShare } from './plan';
export { COMMON_ENTRIES_MAX, COMMON_KINDS, type CommonEntry, type CommonKind, type KeptSetting } from './common';
export { parseSlots, slotsText } from './slot-list';
export { holdMsMax, type Departure, type Leftovers, type SlotMove } from './moves';
export {
  CROSS_SLOT_USES,
  DATABASE_MODES,
  DatabaseModes,
  DATABASES_WITH_MODE_MAX,
  NO_HOME,
  type CrossSlotUse,
  type DatabaseEntry,
  type DatabaseMode,
} from './databases';
export { whyDivided } from './division';
export { planAroundHomes, slotCounts } from './home-plan';
export {
  CLUSTER_CLIENTS_RULE,
  coveringBraces,
  JOB_QUEUE_RULES,
  NEW_CLUSTER_RULES,
  plainRule,
  SlotRules,
} from './rules';
export {
  DUAL_WRITE_MODES,
  holdsCommands,
  isExternalPrimary,
  routesOutside,
  type DualWrite,
  type DualWriteMode,
  EXTERNAL_KINDS,
  FEEDS,
  type ExternalTarget,
  type FeedName,
} from './dual-write';
export { fixedTagEnd } from './fixed-tag';
