/** peers: the authenticated connections between the members of a Raft cluster, such as the config servers. */
export { CONTENT_BYTES_MAX } from './frames';
export { type ForwardedRequest, type Opinions, type PeerMessage, type PeerNetwork } from './messages';
export { type CallOutcome } from './peer-call';
export { parsePeerAddress, PeerMesh } from './peer-mesh';
export { RefusalLog } from './refusal-log';
export { peerSockets } from './sockets';
