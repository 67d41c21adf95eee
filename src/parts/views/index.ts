/**
 * views: how proxies and data nodes follow the control plane. They keep a connection to a config server, get new
 * views over it, and renew their lease.
 */
export {
  appliedSettingsIn,
  commandToGive,
  COMMON_BYTES_MAX,
  commonEntryOf,
  commonKeyOf,
  entryValueOf,
  Inventory,
  isLibraryName,
  needsRestart,
  pairsOf,
  type CommonName,
  type CommonValue,
} from './common-values';
export { ConfigConnection, type Connect, type Words } from './config-connection';
export {
  CREDIT_KEYS,
  continues,
  deletionText,
  PREFIXES_MAX,
  mergeDeletions,
  noteLine,
  readDeletions,
  repetitionKey,
  senderOf,
  senderText,
  splitNote,
  writeDeletions,
  type Deletion,
  type Sender,
  type SenderNote,
} from './deletions';
export { expectationOf } from './expectation';
export { Lease } from './lease';
export {
  dutyWord,
  PROMOTED_ALONE,
  readProxyAnswer,
  readServerAnswer,
  writeProxyAnswer,
  writeServerAnswer,
  type Duty,
  type ConfirmerCandidate,
  type ServerLeaseAnswer,
} from './lease-answer';
export {
  EXPORT_REPORT,
  LEFTOVERS_REPORT,
  MIRROR_REPORT,
  printable,
  printableUpTo,
  STRAYS_REPORT,
  type StraysReport,
  MONITOR_CLIENT_NAME,
  WAIT_KEY,
  type ExportReport,
  type LeftoversReport,
  type MirrorReport,
  type WritersReport,
  reachableReport,
  type Verification,
  VERSION_PREFIX,
} from './reports';
export {
  connectAsSet,
  credentialsOf,
  followerSettings,
  guardConfigServers,
  isAddress,
  checkAddresses,
  loginWith,
  outgoingPasswordsOf,
  serverAccessSettings,
  type ServerCredentials,
} from './settings';
export { CLOCK_REMEDY, FINDING_KINDS, type FindingKind } from './finding-kinds';
export { riskOf } from './risky-settings';
export { historyLossOfGroups, historyLossOfSetting } from './history-loss';
export { bytesOf, fittingBytesOf, processBytesOf, readRoom, ROOM_SETTINGS, roomText, type RoomValues } from './room';
export { StoredView } from './stored-view';
export { ViewLink, type ViewFollower } from './view-link';
export { WholeRequests } from './whole-requests';
export { CrossSlotUses, EXAMPLE_CHARS_MAX } from './cross-slot-uses';
export { JOIN_INTERVAL_MS, readJoinAnswer, type JoinAnswer } from './join-answer';
export { cutsData, memberProblem, type MemberRow } from './member-health';
export {
  certificateEndOf,
  certificateSamples,
  NOTHING_TO_REPORT,
  readSelfReport,
  REPORT_ANSWER,
  REPORT_EVERY_MS,
  type MachineReport,
  type SelfReport,
  type SettingFault,
  type Trouble,
} from './self-report';
export {
  announcedFieldsOf,
  DIRECT_DELAYS,
  directGroupOf,
  directNameOf,
  parseZoneName,
  zoneNameOf,
  directPortsOf,
  hasDirectClients,
  hasDirectPorts,
  type DirectPorts,
} from './direct-ports';
