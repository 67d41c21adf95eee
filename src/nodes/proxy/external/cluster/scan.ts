/**
 * SCAN over the masters of a Redis Cluster, one after the other. The cursor has the master's own cursor, the number of the
 * master, the number of the pass, and a stamp of the topology in which that pass began.
 *
 * A pass misses keys that move to a master which it has left, and a cursor means nothing after a failover. So if the
 * topology has changed during a pass, another follows. A key is missed only if it changes its server in each pass. Their
 * number is limited, because a scan must also end during a resharding that takes hours.
 */
import { ascii, stringOfBytes } from '../../../../base';
import { reencode } from '../../clients/well-formed';
import { BAD_PART, unreachable } from '../../error-replies';
import { arrayOf, bulkOf, contentOf, elementsOf, errorLine, isError } from '../../servers/replies';
import type { Command, Done } from './jobs';
import type { Masters } from './masters';

const MASTERS_MAX = 1024;
const PASSES_MAX = 3;
const CHECKS_APART_MS = 100;
/** The number of different stamps. With more, usual cursors would not fit into a double, in which some clients keep them. */
export const TOPOLOGY_STAMPS = 509;
const POSITIONS = BigInt(MASTERS_MAX * PASSES_MAX * TOPOLOGY_STAMPS);
/** A service that shows itself as one master may have cursors that leave no room for more. They are only raised by this. */
const BARE_CURSORS_MIN = 2n ** 60n;

export function scan(masters: Masters, { args }: Command, done: Done): void {
  const ids = masters.map.masters;
  const cursor = BigInt(stringOfBytes(args.buffer, args.starts[1], args.ends[1]));
  const isBare = cursor >= BARE_CURSORS_MIN;
  const stampNow = (): number => masters.node.external.topologyStamp;
  const position = cursor === 0n || isBare ? startOf(stampNow(), 0) : Number(cursor % POSITIONS);
  const index = position % MASTERS_MAX;
  const pass = Math.floor(position / MASTERS_MAX) % PASSES_MAX;
  const cursorAfter = (own: bigint): bigint => {
    const within = own * POSITIONS + BigInt(position);
    if (own > 0n) return within < BARE_CURSORS_MIN ? within : BARE_CURSORS_MIN + own;
    if (index + 1 < ids.length) return BigInt(position + 1);
    const isComplete = position - index === startOf(stampNow(), pass) || pass + 1 === PASSES_MAX;
    return isComplete ? 0n : BigInt(startOf(stampNow(), pass + 1));
  };
  const link = masters.linkTo(ids[Math.min(index, ids.length - 1)]);
  const lost = errorLine(unreachable(link.id));
  if (masters.isAway(link)) return done(lost);
  const from = ascii(String(isBare ? cursor - BARE_CURSORS_MIN : cursor / POSITIONS));
  link.request(
    reencode(args, (at) => (at === 1 ? from : null)),
    (reply) => {
      if (isError(reply)) return done(link.isClosed ? lost : reply);
      const page = elementsOf(reply);
      const text = contentOf(page[0]).toString('latin1', 0, 21);
      const next = page.length === 2 && /^\d{1,20}$/.test(text) ? cursorAfter(BigInt(text)) : null;
      if (next === null || (next >= BARE_CURSORS_MIN && ids.length > 1)) return done(errorLine(BAD_PART));
      const answer = (): void => done(arrayOf([bulkOf(String(cursorAfter(BigInt(text)))), page[1]]));
      if (next === 0n) afterCheck(masters, answer);
      else answer();
    },
  );
}

/** No redirection tells a scan that slots have moved. All clients wait for the question, so it is not asked too often. */
function afterCheck({ map, node }: Masters, done: () => void): void {
  const nowMs = node.beginTurn();
  if (nowMs - map.scanCheckedMs < CHECKS_APART_MS) return done();
  map.scanCheckedMs = nowMs;
  map.refresh(done);
}

function startOf(stamp: number, pass: number): number {
  return (stamp * PASSES_MAX + pass) * MASTERS_MAX;
}
