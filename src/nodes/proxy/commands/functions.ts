/**
 * The commands that change function libraries. They go to all masters, and what a master has accepted is kept for the
 * servers that come later (../common/store.ts). The reply and the client's next commands wait for that.
 */
import { asBuffer } from '../../../base';
import { replyTypes, type ReplyWriter } from '../../../resp';
import type { Member } from '../../../slots';
import { isLibraryName, type CommonValue } from '../../../parts/views';
import type { Ticket } from '../clients/ticket';
import { reencode } from '../clients/well-formed';
import { inventoryOf } from '../common/server-requests';
import type { ProxyNode } from '../proxy-node';
import type { Backend } from '../servers/backend';
import { contentOf, errorTextOf, isError } from '../servers/replies';
import { admitsAll } from './fan-out';
import type { LocalCall, LocalCommands } from './local-call';
import { failureOf } from './merge';
import { Split } from './split';

/** A master that gives one of these errors, while another one succeeds, gets the change from the config servers. */
const MENDABLE = /^(?:CLUSTERDOWN|UNKNOWNOUTCOME|LOADING|READONLY) |^ERR Library .*(?:already exists|not found)$/;
/** A longer argument might not fit into a string. */
const CODE_BYTES_MAX = 256 * 1024 * 1024;

/** Returns what a command has changed at a master that has accepted it; null if that cannot be found out. */
type Outcome = (reply: Uint8Array, master: Member) => readonly CommonValue[] | Promise<readonly CommonValue[] | null>;

export const functionCommands: LocalCommands = {
  'FUNCTION DELETE': (call) => change(call, [library(lastWordOf(call), '')]),

  'FUNCTION FLUSH': (call) => change(call, deletionOfAll(call.node)),

  'FUNCTION LOAD'(call) {
    const code = lastWordOf(call);
    const expectedName = /^#!.*?\bname=["']?(\w+)/i.exec(code.slice(0, 1024))?.[1] ?? '';
    change(call, [library(expectedName, code)], (reply) => [library(contentOf(reply).toString('latin1'), code)]);
  },

  'FUNCTION RESTORE'(call) {
    const { node } = call;
    const flushed = call.argc === 4 && call.is(3, 'flush') ? deletionOfAll(node) : [];
    change(call, [], async (_, master) => {
      const { libraries, libraryValues } = await inventoryOf(node, master, []);
      return libraries && [...flushed.filter(({ name }) => !libraries.has(name)), ...libraryValues];
    });
  },
};

function library(name: string, content: string): CommonValue {
  return { kind: 'library', name, content };
}

function lastWordOf({ args }: LocalCall): string {
  return asBuffer(args.buffer.subarray(args.starts[args.argc - 1], args.ends[args.argc - 1])).toString(
    'latin1',
    0,
    CODE_BYTES_MAX,
  );
}

function deletionOfAll({ common }: ProxyNode): CommonValue[] {
  return common.names.filter(({ kind }) => kind === 'library').map(({ name }) => library(name, ''));
}

/** @param expected what the command changes, as far as that is known before it runs */
function change(call: LocalCall, expected: readonly CommonValue[], outcome: Outcome = () => expected): void {
  const { args, node, session, spec } = call;
  const refusal = node.common.refusalOf(expected);
  if (refusal !== null) return session.refuse(refusal);
  const masters = node.backends.owners(session.lane);
  if (!admitsAll(session, masters, spec)) return;
  const message = reencode(args);
  new LibraryChange(node, session.openParent(), masters, outcome).expectFrom(masters);
  for (const { out } of masters) out.constant(message);
  session.raiseBarrier();
}

class LibraryChange extends Split {
  /** Why the change was not kept; else null. */
  private error: string | null = null;

  constructor(
    private readonly node: ProxyNode,
    parent: Ticket,
    private readonly masters: readonly Backend[],
    private readonly outcome: Outcome,
  ) {
    super(parent, 'all ok', masters.length);
  }

  protected override complete(): void {
    if (!this.node.common.isActive || this.replies.every(isError)) return super.complete();
    void this.keep().then((error) => {
      this.error = error;
      this.node.beginTurn();
      super.complete();
    });
  }

  private async keep(): Promise<string | null> {
    const { masters, node, replies } = this;
    const holders = masters
      .filter((_, i) => !isError(replies[i]))
      .map(({ group, member }) => node.router.view.group(group.id)?.master ?? member);
    const values = await this.outcome(
      replies.find((reply) => !isError(reply))!,
      holders[0],
    );
    if (values === null) return `ERR ${holders[0].id} does not list its libraries, so the change may not last`;
    return node.common.keep(
      values.filter(({ name }) => isLibraryName(name)),
      holders,
    );
  }

  override writeReply(reply: ReplyWriter): void {
    const { error, masters, node, replies } = this;
    if (error !== null) return reply.error(error);
    const isMended = node.isFollower && node.common.isActive && node.mayServe;
    const isFailure = (part: Uint8Array): boolean => isError(part) && !(isMended && MENDABLE.test(errorTextOf(part)));
    const success = replies.find((part) => !isError(part));
    const failure = replies.find(isFailure);
    if (success === undefined || failure === undefined) return reply.raw(success ?? failureOf(replies, 'other')!);
    const failed = masters.filter((_, i) => isFailure(replies[i])).map(({ group }) => group.id);
    reply.error(
      `${errorTextOf(failureOf([success, failure], 'other')!)} (in groups ${failed.join(', ')}; the others have succeeded)`,
    );
  }
}

/** Gives the libraries to a group that gets its first slots, where no config servers do that. */
export function copyFunctions({ sideLinks, world }: ProxyNode, from: Member, to: Member): void {
  sideLinks.controlOf(from).request(['FUNCTION', 'DUMP'], (dump) => {
    // Redis 6 has no functions.
    if (dump[0] !== replyTypes.BULK) return;
    sideLinks.controlOf(to).request(['FUNCTION', 'RESTORE', contentOf(dump)], (reply) => {
      // Another proxy may have been faster.
      if (isError(reply) && !reply.includes('already exists'))
        world.log('warning', `Functions could not be copied to ${to.id}: ${errorTextOf(reply)}`);
    });
  });
}
