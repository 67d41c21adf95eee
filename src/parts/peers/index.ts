/** peers: the authenticated connections between the members of a Raft cluster, such as the config servers. */
export { CONTENT_BYTES_MAX } from './frames';
export { type ForwardedRequest, type Opinions, type PeerMessage, type PeerNetwork } from './messages';
export { parsePeerAddress, PeerMesh } from './peer-mesh';
export { RefusalLog } from './refusal-log';
export { peerSockets } from './sockets';
export { Admission, type AdmissionHost } from './admission/admission';
export { BootstrapLog } from './admission/bootstrap-log';
export { type NumberChange } from './admission/decide';
export { MembershipReconciler } from './admission/membership-reconciler';
export { openOwnLog, writeNumber, type OwnLog } from './admission/own-log';
export { ASSIGNED_ID_MIN, type Applicant, type ListedServer } from './admission/peer-status';
