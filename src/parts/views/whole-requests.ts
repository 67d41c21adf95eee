/**
 * WholeRequests: passes SLOTCACHE WHOLE on to the config servers. Proxies and data nodes each have one.
 *
 * A change of mode waits for the commands that are under way, and for the renewals on the link to the config servers. So neither
 * the command nor the request waits for its end. The application asks again instead.
 */
import { CacheError } from '../../base';
import type { ReplyHandler } from '../../net';
import type { ClusterView } from '../../slots';
import type { Words } from './config-connection';

export class WholeRequests {
  /** By database: the version of the view that has begun the change, why it was refused, or null while there is no answer. */
  private readonly answers = new Map<number, number | string | null>();

  /** @param ask returns false if it has dropped the request */
  constructor(private readonly ask: (words: Words, answered: ReplyHandler) => boolean) {}

  /** Returns `OK`, `changing`, `moving` while slots move, `spread` if the keys are in several groups, or another obstacle. */
  stateOf(view: ClusterView, database: number): string {
    const { answers } = this;
    const entry = view.databases.entryOf(database);
    const answer = answers.get(database);
    // An operator has chosen otherwise. Cluster clients compute the places of their keys themselves.
    const isSettled = entry?.mode === 'split' || entry?.mayDivide === true || view.rules.hasClusterClients;
    const isUnderWay = answer === null || (typeof answer === 'number' && view.version < answer);
    if (entry?.change !== undefined || isUnderWay) return 'changing';
    answers.delete(database);
    if (isSettled || entry?.mode === 'whole') return 'OK';
    if (view.moves.length + view.leftovers.length > 0 || String(answer).startsWith('slots are moving')) return 'moving';
    if (answer !== undefined) return typeof answer === 'string' ? answer : 'spread';
    const isSent = this.ask(['DATABASES', 'KEEP', database], (reply) => {
      if (!(reply instanceof CacheError)) answers.set(database, Number(reply));
      else if (reply.code === 'REPLY') answers.set(database, obstacleOf(reply, database));
      else answers.delete(database);
    });
    if (isSent) answers.set(database, null);
    return 'changing';
  }
}

function obstacleOf({ message }: CacheError, database: number): string {
  return `${message.replace(/^[A-Z]+ /, '')}. Later, run 'slotcache databases set ${database} whole'`;
}
