export { type Connect, type Words } from '../views/config-connection';
export { Lease } from '../views/lease';
export {
  dutyWord,
  readProxyAnswer,
  readServerAnswer,
  writeProxyAnswer,
  writeServerAnswer,
  type Duty,
  type ProxyLeaseAnswer,
  type ServerLeaseAnswer,
} from '../views/lease-answer';
export {
  EXPORT_PHASES,
  EXTERNAL_REACHABLE,
  HOLDS_SLOTS,
  MIRROR_STATES,
  MONITOR_CLIENT_NAME,
  WAIT_KEY,
  type ExportReport,
  type LeftoversReport,
  type MirrorReport,
  type Verification,
} from '../views/reports';
export {
  connectAsSet,
  credentialsOf,
  followerSettings,
  guardConfigServers,
  isAddress,
  serverAccessSettings,
  type ServerCredentials,
} from '../views/settings';
export { ViewLink, type ViewFollower } from '../views/view-link';
