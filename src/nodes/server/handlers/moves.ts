/**
 * The subcommands of SLOTCACHE for moving slots, which the leader of the config servers and other data nodes send.
 * server.ts adds them to its handlers.
 */
import { CacheError } from '../../../base';
import type { Handlers, server } from '../../../commands';
import { parseSlots, SLOT_COUNT, type SlotId } from '../../../slots';
import { memoryUsage } from '../../../storage';
import type { ExportReport, LeftoversReport } from '../../../parts/views';
import { NOT_MANAGED } from '../error-replies';
import type { SlotMoves } from '../moves/slot-moves';
import { KEEP_CHOICES } from '../moves/strays';
import type { NodeCall, NodeHandler } from '../node-call';

const KEYS_SAMPLED = 16;
/** Each table of a whole database is sampled, because a few queues may have most of its bytes. */
const KEYS_SAMPLED_IF_WHOLE = 4;
const ELEMENTS_SAMPLED = 5;
const NO_VIEW = 'it does not have the view with this move yet';
const WAITING: ExportReport = {
  phase: 'waiting',
  keys: 0,
  keysTotal: 0,
  bytes: 0,
  lagBytes: 0,
  lagMs: -1,
  problem: NO_VIEW,
};

export const moveHandlers = {
  'SLOTCACHE EXPORT': managed(1, (call, { exporter }, [attempt]) => {
    replyJson(call, exporter?.move.attempt === attempt ? exporter.report() : WAITING);
  }),

  'SLOTCACHE IMPORT': managed(1, ({ reply, session }, { importer }, [attempt]) => {
    const error = importer?.move.attempt === attempt ? importer.accept(session) : `AGAIN ${NO_VIEW}`;
    if (error !== null) reply.error(error);
  }),

  'SLOTCACHE KEYCOUNTS'({ keyspace, reply }) {
    const databases = [...keyspace.usedDatabases()];
    reply.array(SLOT_COUNT);
    for (let slot = 0; slot < SLOT_COUNT; slot++)
      reply.integer(databases.reduce((sum, database) => sum + keyspace.placement.countKeys(database, [slot]), 0));
  },

  'SLOTCACHE LEFTOVERS': managed(2, (call, moves, [group, version]) => {
    replyJson(
      call,
      moves.view.version >= version
        ? moves.reportLeftovers(group, call.argc > 4 ? call.shortText(4) : '')
        : { cleared: '', keys: -1, problem: '' },
    );
  }),

  'SLOTCACHE SEAL': managed(2, (call, moves, [attempt, hold]) => {
    const { exporter } = moves;
    const offset = call.argc > 4 ? call.integer(5) : 0;
    if (Number.isNaN(offset)) return;
    if (exporter?.move.attempt !== attempt) return replyJson(call, WAITING);
    if (hold > exporter.closedHold && !moves.isHoldOver(exporter.move, hold)) {
      exporter.seal(hold, call.argc > 4 ? { id: call.arg(4).toLatin1(), offset } : null);
      moves.updateGate();
    }
    replyJson(call, exporter.report(hold));
  }),

  'SLOTCACHE SECURE': managed(0, ({ node, reply, session }) => {
    reply.integer(Number(!node.isReplica && node.persistence.secure(session.lastWriteOffset)));
  }),

  'SLOTCACHE SLOTS': managed(0, (call, { meter }) => {
    let slots: SlotId[];
    try {
      slots = parseSlots(call.text(2));
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      return call.reply.error(`ERR ${error.message}`);
    }
    call.reply.array(2 * slots.length);
    for (const slot of slots) {
      call.reply.integer(bytesOf(call, slot));
      call.reply.integer(meter.loadOf(slot));
    }
  }),

  'SLOTCACHE STRAYS': managed(0, (call, { strays }) => {
    if (call.argc > 2) {
      const keep = KEEP_CHOICES.find((word) => call.is(2, word));
      if (keep === undefined) return call.syntaxError();
      strays.bringHome(keep);
    }
    call.reply.text(JSON.stringify(strays.report()));
  }),
} satisfies Partial<Handlers<typeof server, NodeHandler>>;

/** A handler for a managed node, whose first `count` arguments are integers. */
function managed(
  count: number,
  run: (call: NodeCall, moves: SlotMoves, numbers: readonly number[]) => void,
): NodeHandler {
  return (call) => {
    const numbers: number[] = [];
    while (numbers.length < count)
      if (Number.isNaN((numbers[numbers.length] = call.integer(2 + numbers.length)))) return;
    if (call.node.moves === null) call.reply.error(NOT_MANAGED);
    else run(call, call.node.moves, numbers);
  };
}

function replyJson({ reply }: NodeCall, report: ExportReport | LeftoversReport): void {
  reply.text(JSON.stringify(report));
}

/** An estimate from the first keys in the order of their hashes, which is a random sample. */
function bytesOf(call: NodeCall, slot: number): number {
  const records: number[] = [];
  let bytes = 0;
  for (const database of call.keyspace.usedDatabases()) {
    const tables = call.keyspace.placement.tablesIn(database.index, [slot]);
    for (const table of tables) {
      const count = database.keys.count(table);
      if (count === 0) continue;
      database.keys.collect(table, 0, tables.length === 1 ? KEYS_SAMPLED : KEYS_SAMPLED_IF_WHOLE, records);
      const sampled = records.reduce((sum, record) => sum + memoryUsage(call, database, record, ELEMENTS_SAMPLED), 0);
      bytes += (sampled * count) / records.length;
    }
  }
  return Math.round(bytes);
}
