/**
 * Server commands: INFO, LOLWUT and MODULE. The others have files of their own: CONFIG, DEBUG, SLOTCACHE, and those for
 * whole databases, persistence and replication. All nodes share COMMAND and TIME.
 */
import { aclHandlers } from '../../acl';
import { VERSION } from '../../base';
import {
  commonServerHandlers,
  containerHelp,
  introspectionHandlers,
  MODULES,
  writeModules,
  type Handlers,
  type server,
} from '../../commands';
import { infoText } from '../../metrics';
import { SECTIONS } from '../info-sections';
import type { NodeCall, NodeHandler } from '../node-call';
import { configHandlers } from './config';
import { controlHandlers } from './control';
import { debugHandlers } from './debug';
import { databaseHandlers } from './keys/keyspace-wide';
import { latencyHandlers } from './latency';
import { memoryHandlers, memoryReportHandlers } from './memory-reports';
import { moveHandlers } from './moves';
import { persistenceHandlers } from './persistence';
import { replicasHandlers } from './replicas';
import { rolesHandlers } from './roles';
import { tracingHandlers } from './tracing';

const LABYRINTH_COLUMNS = 64;
const LABYRINTH_ROWS = 16;

export const serverHandlers: Handlers<typeof server, NodeHandler> = {
  ...commonServerHandlers,
  ...introspectionHandlers,
  ...aclHandlers,
  ...configHandlers,
  ...controlHandlers,
  ...databaseHandlers,
  ...debugHandlers,
  ...latencyHandlers,
  ...memoryHandlers,
  ...memoryReportHandlers,
  ...moveHandlers,
  ...persistenceHandlers,
  ...replicasHandlers,
  ...rolesHandlers,
  ...tracingHandlers,

  INFO(call) {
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
