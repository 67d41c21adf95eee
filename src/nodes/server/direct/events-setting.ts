/**
 * EventsSetting: CONFIG SET notify-keyspace-events at the direct port.
 *
 * Session stores and job queues set this when they start, so it does not count as administration. As from a proxy, the
 * value goes to the config servers, which give it to all data nodes.
 */
import { argumentString, type CommandArguments, type CommandSpec } from '../../../commands';
import type { DataNode } from '../data-node';
import type { Session } from '../session';

const NAME = 'notify-keyspace-events';

export class EventsSetting {
  /** The number of requests that the config servers have not confirmed. */
  private unconfirmed = 0;

  constructor(private readonly node: DataNode) {}

  /** Whether the command sets only this setting, and may run. */
  accepts({ transaction }: Session, spec: CommandSpec, args: CommandArguments): boolean {
    const { isReplica, tasks } = this.node;
    if (spec.name !== 'CONFIG SET' || args.argc !== 4 || args.ends[2] - args.starts[2] !== NAME.length) return false;
    if (isReplica || transaction !== null || argumentString(args, 2).toLowerCase() !== NAME) return false;
    this.unconfirmed++;
    if (this.unconfirmed === 1) tasks.betweenCommands(() => this.repeat());
    return true;
  }

  /** Must be called regularly. */
  repeat(): void {
    const { node, unconfirmed } = this;
    if (unconfirmed === 0) return;
    const plane = node.controlPlane!;
    const value = node.settings.getText(NAME)!;
    plane.ask(['COMMON', 'SET', 'setting', NAME, value, 'CLUSTER', plane.knownCluster()], (answer) => {
      const isSettled = !(answer instanceof Error) || /^(?:ERR|REFUSED) /.test(answer.message);
      if (isSettled && this.unconfirmed === unconfirmed) this.unconfirmed = 0;
    });
  }
}
