export { type Connect, type Words } from '../parts/views/config-connection';
export { Lease } from '../parts/views/lease';
export {
  dutyWord,
  readProxyAnswer,
  readServerAnswer,
  writeProxyAnswer,
  writeServerAnswer,
  type Duty,
  type ProxyLeaseAnswer,
  type ServerLeaseAnswer,
} from '../parts/views/lease-answer';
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
} from '../parts/views/reports';
export {
  connectAsSet,
  credentialsOf,
  followerSettings,
  guardConfigServers,
  isAddress,
  serverAccessSettings,
  type ServerCredentials,
} from '../parts/views/settings';
export { ViewLink, type ViewFollower } from '../parts/views/view-link';
