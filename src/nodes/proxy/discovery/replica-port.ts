/**
 * What the proxy does at `replica-port`, the address that Sentinel clients are given for a replica.
 *
 * A real replica has only the keys of its group, so a proxy stands in for it. Clients check that it says `slave`, and
 * rely on it to refuse writes. Its reads go where those of the other ports do.
 */
import { ascii } from '../../../base';
import type { CommandSpec } from '../../../commands';
import type { Fields } from '../../../parts/metrics';
import type { ReceivedCommand } from '../../../resp';
import type { Session } from '../clients/session';
import { reencode } from '../clients/well-formed';
import { commandFrom } from '../external/cluster/jobs';
import type { ProxyNode } from '../proxy-node';

/** Whether the command runs a script that may write. A replica runs it too, as long as it only reads. */
export function isWritingScript({ name }: CommandSpec): boolean {
  return name === 'EVAL' || name === 'EVALSHA' || name === 'FCALL';
}

/** Returns the command as EVAL_RO, EVALSHA_RO or FCALL_RO, so that the server refuses the writes of the script. */
export function readOnlyCall({ name }: CommandSpec, command: ReceivedCommand): ReceivedCommand {
  return commandFrom(reencode(command, (at) => (at === 0 ? ascii(`${name}_RO`) : null))).args;
}

/** The section `replication` of INFO. */
export function replicaFields({ sentinel }: ProxyNode, session: Session): Fields {
  const { host, port } = sentinel.masterFor(session);
  return {
    role: 'slave',
    master_host: host,
    master_port: port,
    master_link_status: 'up',
    master_sync_in_progress: 0,
    slave_read_only: 1,
    connected_slaves: 0,
  };
}
