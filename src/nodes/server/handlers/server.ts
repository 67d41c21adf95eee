/**
 * Server commands: INFO, LOLWUT and MODULE. The others have files of their own: CONFIG, DEBUG, SLOTCACHE, and those for
 * whole databases, persistence and replication. All nodes share COMMAND and TIME.
 */
import { aclHandlers } from '../../../parts/acl';
import { VERSION } from '../../../base';
import { NO_KEYS } from '../../../parts/call';
import {
  commonServerHandlers,
  containerHelp,
  introspectionHandlers,
  MODULES,
  writeModules,
  type Handlers,
  type server,
} from '../../../commands';
import { infoText, sectionText, selectedSections } from '../../../parts/metrics';
import { MEMBER_SECTION, SECTIONS } from '../info-sections';
import type { NodeCall, NodeHandler } from '../node-call';
import { configHandlers } from './config';
import { controlHandlers } from './control';
import { debugHandlers } from './debug';
import { historyHandlers } from './history';
import { hotKeysHandlers } from './hot-keys';
import { databaseHandlers } from './keys/keyspace-wide';
import { latencyHandlers } from './latency';
import { memoryHandlers, memoryReportHandlers } from './memory-reports';
import { moveHandlers } from './moves';
import { persistenceHandlers } from './persistence';
import { replicasHandlers } from './replicas';
import { rolesHandlers } from './roles';
import { quotaHandlers } from './quotas';
import { tracingHandlers } from './tracing';

const LABYRINTH_COLUMNS = 64;
const LABYRINTH_ROWS = 16;

export const serverHandlers: Handlers<typeof server, NodeHandler> = {
  ...commonServerHandlers,
  ...introspectionHandlers,
  ...aclHandlers,
  ...configHandlers,
  ...historyHandlers,
  ...controlHandlers,
  ...databaseHandlers,
  ...debugHandlers,
  ...hotKeysHandlers,
  ...latencyHandlers,
  ...memoryHandlers,
  ...memoryReportHandlers,
  ...moveHandlers,
  ...persistenceHandlers,
  ...replicasHandlers,
  ...rolesHandlers,
  ...quotaHandlers,
  ...tracingHandlers,

  INFO(call) {
    if (call.argc === 2 && call.is(1, 'member') && call.node.controlPlane !== null)
      return call.reply.verbatim(sectionText(MEMBER_SECTION, call.node));
    for (let i = 1; i < call.argc; i++)
      if (call.is(i, 'keysizes') && call.mayBlock && call.node.keySizes.needsPass) return infoAfterRecount(call);
    call.reply.verbatim(infoText(SECTIONS, call.node, call.shortTextsFrom(1)));
  },

  LOLWUT(call) {
    if (call.argc >= 3 && call.is(1, 'version') && Number.isNaN(call.integer(2))) return;
    call.reply.verbatim(
      `${labyrinth(call)}\nslotcache ${VERSION}, Redis ver. ${call.node.settings.values['redis-version']}\n`,
    );
  },

  'MODULE HELP': containerHelp,
  'MODULE LIST': ({ reply }) => writeModules(reply, MODULES),

  TIME(call) {
    if (!call.isInScript) return commonServerHandlers.TIME(call);
    // A script sees the time by which its keys expire, as in Redis 7.2.
    const { nowMs } = call.keyspace;
    call.reply.array(2);
    call.reply.bulkInteger(Math.floor(nowMs / 1000));
    call.reply.bulkInteger(Math.floor((nowMs % 1000) * 1000));
  },
};

function infoAfterRecount(call: NodeCall): void {
  const { node, session } = call;
  const sections = selectedSections(SECTIONS, call.shortTextsFrom(1));
  call.block({ ...NO_KEYS, timeoutMs: 0, replyTimeout: (reply) => reply.verbatim(infoText(SECTIONS, node, sections)) });
  const { parked } = session;
  node.keySizes.recount(() => session.parked === parked && session.unblock(null));
}

/** A random maze of slanted walls, after a famous one-line BASIC program of 38 characters. */
function labyrinth({ node }: NodeCall): string {
  const { random } = node.world;
  let text = '';
  for (let row = 0; row < LABYRINTH_ROWS; row++) {
    for (let column = 0; column < LABYRINTH_COLUMNS; column++) text += random.below(2) === 0 ? '╱' : '╲';
    text += '\n';
  }
  return text;
}
