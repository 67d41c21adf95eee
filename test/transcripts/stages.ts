/**
 * The stages on which transcripts are played. To add a stage, add it to this list.
 *
 * A server that listens on TCP needs a subclass of TcpStage that starts it; OracleStage is an example. A server
 * without sockets needs a Stage of its own, whose sessions extend WireSession and pass bytes to it.
 */
import { OracleStage } from '../oracle/oracle-stage';
import { InProcessStage, ProxyStage, ReloadedStage, ReplicaStage, ServerStage } from './our-stages';
import type { Stage } from './session';

/** The replies of these stages become the expected ones when transcripts are updated. */
export const oracles = { resp2: new OracleStage(2), resp3: new OracleStage(3) };

export const stages: Stage[] = [
  oracles.resp2,
  oracles.resp3,
  new InProcessStage(),
  new ReloadedStage(),
  new ReplicaStage(),
  new ServerStage(2),
  new ServerStage(3),
  new ProxyStage(2, 'sharded'),
  new ProxyStage(2, 'together'),
  new ProxyStage(3, 'sharded'),
];

/** Stages without a proxy, reload or replica: fast enough for many random commands. */
export const directStages: readonly Stage[] = stages.filter(({ name }) => !/proxy|reloaded|replica/i.test(name));
