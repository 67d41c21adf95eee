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
export { MONITOR_CLIENT_NAME } from '../views/monitor-name';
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
export { EXTERNAL_REACHABLE, MIRROR_STATES, type MirrorReport, type Verification } from '../views/mirror-report';
export { EXPORT_PHASES, HOLDS_SLOTS, WAIT_KEY, type ExportReport, type LeftoversReport } from '../views/reports';
