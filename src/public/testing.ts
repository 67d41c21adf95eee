/** testing: real servers and clusters inside a test, with control over their data, time and faults. */
export type { ClusterNode } from '../testing/cluster/cluster-node';
export { expiring, sortedSet, type Data, type DataValue } from '../testing/data';
export type { Fault } from '../testing/faults';
export { startServer, type ServerOptions, type Snapshot, type TestServer } from '../testing/test-server';
export type { GatewayOptions, RunningGateway } from '../nodes/proxy';
export type { ClusterOptions } from '../testing/cluster/formation';
export type { NodeName, TestCluster } from '../testing/cluster/test-cluster';
export { startCluster, startGateway } from '../testing/lazy-start';
