/**
 * Scripts and functions. A call runs where its keys are. Loading and deleting goes to all masters.
 */
import { argumentString } from '../../../commands';
import type { ReplyWriter } from '../../../resp';
import { reencode } from '../clients/well-formed';
import type { ProxyNode } from '../proxy-node';
import { admitScript, announceCaller, needsScriptText } from '../servers/caller';
import { errorTextOf, integerOf, isError } from '../servers/replies';
import { nameIfFlushing } from '../servers/senders';
import { eachElement, elementCount } from './elements';
import { admitsAll, ask, askAll, unlessError, whileOverdue } from './fan-out';
import { functionCommands } from './functions';
import { afterBarrier, type LocalCall, type LocalCommands } from './local-call';
import type { PartReplies } from './merge';
import { digestIn } from './script-cache';

export function runScript(call: LocalCall): void {
  const { args, node, session, spec } = call;
  const master = call.masterOfKeys();
  if (master === null || !session.admits(master)) return;
  const command = admitScript(node, master, session, session.database, spec, args);
  if (typeof command === 'string') return session.refuse(command);
  if (spec.name.startsWith('EVALSHA')) node.scripts.load(digestIn(command, 1), master);
  else node.scripts.bodyFor(spec, args);
  nameIfFlushing(node, master, session, spec, args);
  node.dispatch.forward(session, master, command);
  master.lastScript = master.answered + master.owed - 1;
}

/** The shared connection waits for the script, so these take the control links. One success is enough. */
const toBusyServer = afterBarrier(({ args, node, session }) => {
  session.beginTask();
  node.sideLinks.askEach(node.backends.masters, reencode(args), (replies) => {
    session.endTask(
      replies.find((reply) => !isError(reply)) ??
        replies.find((reply) => !errorTextOf(reply).startsWith('NOTBUSY')) ??
        replies[0],
    );
  });
});

export const scriptCommands: LocalCommands = {
  ...functionCommands,
  'FUNCTION KILL': toBusyServer,
  'SCRIPT KILL': toBusyServer,

  'SCRIPT EXISTS'({ args, node, session, spec }) {
    const masters = node.backends.ownersOf(session.database, session.lane);
    if (!admitsAll(session, masters, spec)) return;
    for (const master of masters) announceCaller(node, master, session);
    for (const master of masters) for (let i = 2; i < args.argc; i++) node.scripts.load(digestIn(args, i), master);
    const needsText = masters.some((master) => needsScriptText(node, master, session.database));
    const isUsable = Uint8Array.from({ length: args.argc - 2 }, (_, i) =>
      Number(!needsText || node.scripts.has(digestIn(args, 2 + i))),
    );
    ask(
      session,
      masters,
      unlessError((parts, reply) => mergeExistence(parts, isUsable, reply)),
    );
  },

  'SCRIPT FLUSH'({ node, session }) {
    forgetScriptsInAllWorkers(node);
    askAll(session, node, 'all ok');
  },

  'SCRIPT LOAD'({ args, node, session, spec }) {
    const masters = node.backends.owners(session.lane);
    // A group that is away gets the script when it is needed.
    const present = masters.filter(({ isAway }) => !isAway);
    const digest = node.scripts.add(args.buffer.subarray(args.starts[2], args.ends[2]));
    const asked = present.length > 0 ? present : masters;
    if (!admitsAll(session, asked, spec)) return;
    // A data node may evict the scripts of tenants, and keeps the others.
    for (const master of asked) announceCaller(node, master, session);
    if (asked.some((master) => needsScriptText(node, master, session.database)) && digest !== null)
      node.workers.ask('learnScript', argumentString(args, 2));
    const split = ask(session, asked, (parts, writer) =>
      writer.raw(parts.find((part) => part !== undefined && !isError(part)) ?? parts[0]),
    );
    if (split !== null && present.length > 1) whileOverdue(node, split, () => split.endIfAnySucceeded());
  },
};

export function forgetScriptsInAllWorkers(node: ProxyNode): void {
  forgetScripts(node);
  node.workers.ask('forgetScripts', undefined);
}

export function forgetScripts({ backends, scripts }: ProxyNode): void {
  scripts.clear();
  for (const backend of backends.all) backend.scripts.clear();
}

function mergeExistence(parts: PartReplies, isUsable: Uint8Array, reply: ReplyWriter): void {
  const lists = parts.map((part) => eachElement(part));
  const count = elementCount(parts[0]);
  reply.array(count);
  for (let i = 0; i < count; i++)
    reply.integer(lists.map((list) => integerOf(list.next().value)).every((exists) => exists === 1) ? isUsable[i] : 0);
}
