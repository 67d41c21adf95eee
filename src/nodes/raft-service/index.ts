/** raft-service: the state of a program, replicated with the log and the transport of the config servers. */
export { startRaft, type RaftService, type RaftServiceOptions } from './start-raft';
export type { Machine } from './once-machine';
