export { crc32 } from '../slots/crc32';
export { SLOT_COUNT, slotOf, type SlotId } from '../slots/slot-of';
export { slotOfBytes } from '../slots/slot-of-bytes';
export {
  GROUP_ID_MAX,
  GROUP_MEMBERS_MAX,
  groupId,
  type Engine,
  type Epoch,
  type Group,
  type GroupId,
  type GroupParts,
  type GroupState,
  type Member,
  type MemberParts,
  type Role,
} from '../slots/groups';
export { ClusterView, GROUP_NONE } from '../slots/view';
export { GROUPS_MAX, VIEW_CHARS_MAX, type SlotRange, type ViewParts } from '../slots/view-text';
export { SlotRouter } from '../slots/router';
export { planRebalance, spread, type Move } from '../slots/plan';
export { batchesOf, planByCount, planBySize, type Batch, type GroupShare } from '../slots/plan';
export { parseSlots, slotsText } from '../slots/slot-list';
export type { Leftovers, SlotMove } from '../slots/moves';
export type { CommonEntry } from '../slots/common';
export type { DatabaseEntry, DatabaseMode } from '../slots/databases';
export { JOB_QUEUE_RULES, SlotRules } from '../slots/rules';
export {
  DUAL_WRITE_MODES,
  holdsCommands,
  isExternalPrimary,
  routesOutside,
  type DualWrite,
  type DualWriteMode,
} from '../slots/dual-write';
