/**
 * DUALWRITE FACTS: what cachectl must know of this cluster to judge a move, and to start a mirror. It may have neither a
 * route to the data nodes nor their password, so the leader asks them.
 */
import { openAccess } from '../../../parts/external';
import type { DualWrite } from '../../../slots';
import type { DualWriteFactsReply } from '../api/reply-types';
import type { MoveContext, Question } from '../moves/context';

const ANSWER_MS_MAX = 2000;
const INFO_LINES =
  /^(?:(?:run_id|aof_enabled|used_memory(?:_dataset)?|maxmemory|number_of_libraries|module|slotcache_(?:version|write_quorum|module_types|memory_limit|willing_bytes|compression(?:_saved_bytes(?:_max)?)?)|db\d+):.*|cmdstat_[\w.]+:calls=\d+)/gm;

/** The settings of a config server that say how nodes log in. */
export interface Logins {
  readonly requirepass: string;
  readonly 'server-username': string;
  readonly 'server-password': string;
  readonly 'tls-servers': boolean;
}

export const NO_LOGINS: Logins = {
  requirepass: '',
  'server-username': '',
  'server-password': '',
  'tls-servers': false,
};

export function describeLogins(
  logins: Logins,
  dualWrite: DualWrite | null,
): Omit<DualWriteFactsReply, 'mirror' | 'masters'> {
  const password = logins['server-password'];
  const access = openAccess(dualWrite?.access ?? '', logins.requirepass);
  return {
    'needs-url': access === null || access.usesTls || access.user || access.sentinelPassword ? 'yes' : 'no',
    'server-username': logins['server-username'],
    'server-password': password === '' ? 'none' : password === logins.requirepass ? 'same' : 'other',
    'tls-servers': logins['tls-servers'] ? 'yes' : 'no',
  };
}

/** `done` is called once. A master that does not answer in time has an empty `info`. */
export function askMasters(context: MoveContext, done: (masters: DualWriteFactsReply['masters']) => void): void {
  const { state } = context.host;
  const masters = state.view.groups
    .filter(({ id, master }) => master !== null && state.view.slotsOf(id).length > 0)
    .map(({ master }) => ({ id: master!.id, info: '', databases: null as number | null }));
  const questions = masters.flatMap((master): Question[] => [
    [master.id, ['INFO', 'all'], (reply) => (master.info = String(reply).match(INFO_LINES)?.join('\r\n') ?? '')],
    [
      master.id,
      ['CONFIG', 'GET', 'databases'],
      (reply) => (master.databases = (Array.isArray(reply) && Number(reply[1])) || null),
    ],
  ]);
  context.askAll(questions, ANSWER_MS_MAX, () => done(masters));
}
