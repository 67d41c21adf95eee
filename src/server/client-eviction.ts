/**
 * `maxmemory-clients`: a limit for the buffers of all clients together.
 */
import type { Session } from './session';
import type { ServerSettings } from './settings';

/** With a lower limit, an operator could not connect to raise it. */
const LIMIT_BYTES_MIN = 128 * 1024;

/** The largest clients, as many as must be closed. Replicas and those with CLIENT NO-EVICT are spared. */
export function clientsToEvict(sessions: Iterable<Session>, { values }: ServerSettings): Session[] {
  const given = values['maxmemory-clients'];
  const limit = given < 0 ? (values['maxmemory'] * -given) / 100 : given;
  if (limit === 0) return [];
  const clients = [...sessions].filter(({ isReplica }) => !isReplica);
  let excess = clients.reduce((sum, session) => sum + bytesOf(session), 0) - Math.max(limit, LIMIT_BYTES_MIN);
  if (excess <= 0) return [];
  const evicted: Session[] = [];
  for (const session of clients.filter(({ noEvict }) => !noEvict).sort((a, b) => bytesOf(b) - bytesOf(a))) {
    if (excess <= 0 || bytesOf(session) === 0) break;
    excess -= bytesOf(session);
    evicted.push(session);
  }
  return evicted;
}

function bytesOf({ parser, transaction, unsentBytes }: Session): number {
  return parser.memoryBytes + (transaction?.memoryBytes ?? 0) + unsentBytes;
}
