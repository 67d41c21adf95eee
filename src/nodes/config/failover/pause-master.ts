import { CacheError } from '../../../base';
import type { Position } from '../../../failover';
import type { Engine } from '../../../slots';
import type { LinkReply } from '../control-host';
import type { Monitor } from './monitor';

/** What a master that does not know the second argument of CLIENT PAUSE says. */
const WITHOUT_MODE = /^ERR (syntax error|wrong number|unknown subcommand)/i;

export interface PauseResult {
  pausedAt(position: Position): void;
  /** The master answers, and refuses to pause. */
  refused(reason: string): void;
}

/**
 * Pauses writes on the master of a group for a planned switch, and finds the offset at which its replication stream then ends.
 *
 * Proxies have stopped sending commands by then. The pause is for clients that write to the master directly. Redis before 6.2 can
 * only pause all commands, and then it would not answer INFO either. There the switch goes on without the pause.
 */
export function pauseMaster(
  monitor: Monitor,
  { engine, epoch, memberId, durationMs }: { engine: Engine; epoch: number; memberId: string; durationMs: number },
  nowMs: () => number,
  result: PauseResult,
): void {
  const words =
    engine === 'slotcache'
      ? ['SLOTCACHE', 'HOLD', String(epoch), String(durationMs)]
      : ['CLIENT', 'PAUSE', String(durationMs), 'WRITE'];
  monitor.command(memberId, words, (reply) => {
    if (Array.isArray(reply) && reply.length >= 2) {
      result.pausedAt({ stream: String(reply[0]), offset: Number(reply[1]) });
    } else if (reply === 'OK' || (isErrorReply(reply) && WITHOUT_MODE.test(reply.message))) {
      askPosition();
    } else if (isErrorReply(reply) && engine === 'redis') {
      result.refused(`${memberId} refuses to pause writes: ${reply.message}`);
    }
  });

  function askPosition(): void {
    const askedMs = nowMs();
    monitor.ask(memberId);
    // Replies come in order: when this PING is answered, INFO was answered before.
    monitor.command(memberId, ['PING'], () => {
      const { report, askedMs: reportMs } = monitor.status(memberId);
      if (report !== null && reportMs >= askedMs && report.role === 'master') result.pausedAt(report);
    });
  }
}

/** A lost connection is no error reply: after that, the pause is requested again. */
function isErrorReply(reply: LinkReply | Error): reply is CacheError {
  return reply instanceof CacheError && reply.code === 'REPLY';
}
