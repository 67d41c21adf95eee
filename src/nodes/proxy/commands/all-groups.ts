/**
 * Commands about whole servers that every master gets, and how their replies become one.
 */
import { sum } from '../../../base';
import { contentOf, errorTextOf, integerOf, isNull } from '../servers/replies';
import { admitsAll, ask, toAllGroups, unlessError } from './fan-out';
import type { LocalCall, LocalCommands } from './local-call';

const allOk = toAllGroups('all ok');

export const allGroupCommands: LocalCommands = {
  BGREWRITEAOF: allOk,
  BGSAVE: allOk,
  'DEBUG LOADAOF': allOk,
  'DEBUG LOG': allOk,
  'DEBUG QUICKLIST-PACKED-THRESHOLD': allOk,
  'DEBUG RELOAD': allOk,
  'DEBUG SET-ACTIVE-EXPIRE': allOk,
  'DEBUG SET-DISABLE-DENY-SCRIPTS': allOk,
  'DEBUG SLEEP': allOk,
  LASTSAVE: toAllGroups(
    unlessError((parts, reply) => reply.integer(Math.min(...parts.map((part) => integerOf(part) ?? 0)))),
  ),
  'LATENCY DOCTOR': joinTexts,
  'LATENCY GRAPH': joinTexts,
  'LATENCY HISTORY': toAllGroups('concatenate'),
  'LATENCY LATEST': toAllGroups('concatenate'),
  'LATENCY RESET': toAllGroups('sum'),
  'MEMORY DOCTOR': joinTexts,
  'MEMORY MALLOC-STATS': joinTexts,
  'MEMORY PURGE': allOk,
  RANDOMKEY: randomKey,
};

function joinTexts({ node, session }: LocalCall): void {
  const masters = node.backends.owners(session.lane);
  ask(session, masters, (parts, reply) => {
    reply.verbatim(
      masters
        .map(
          ({ group, id }, i) =>
            `# Group ${group.id} (${id})\n${errorTextOf(parts[i]) || String(contentOf(parts[i]))}\n`,
        )
        .join(''),
    );
  });
}

/** Each group is chosen by its share of the keys. */
function randomKey({ node, session, spec }: LocalCall): void {
  const masters = node.backends.owners(session.lane);
  if (!admitsAll(session, masters, spec)) return;
  const sizes = masters.map(() => 0);
  for (const [i, master] of masters.entries()) {
    master.begin(session.database);
    master.request(['DBSIZE'], (reply) => (sizes[i] = integerOf(reply) ?? 0));
  }
  ask(
    session,
    masters,
    unlessError((keys, reply) => {
      const weights = keys.map((key, i) => (isNull(key) ? 0 : Math.max(1, sizes[i])));
      let rest = node.world.random.fraction() * sum(weights);
      reply.raw(keys.find((_, i) => (rest -= weights[i]) < 0) ?? keys[0]);
    }),
  );
}
