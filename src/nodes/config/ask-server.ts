/**
 * Sends a few commands to a server over a connection of their own. It is for servers that the monitor does not command,
 * because they are no members, or not the expected ones.
 */
import type { World } from '../../base';
import type { LinkReply, ServerDialer, ServerLink } from './control-host';

export interface ServerAsker {
  readonly world: Pick<World, 'timers'>;
  readonly dial: ServerDialer;
}

const TIMEOUT_MS = 2000;

/**
 * `done` is called once, within two seconds. It gets the replies, or the end of a sentence about the server that says
 * why there are none. Only the first command must succeed.
 */
export function askServer(
  { dial, world }: ServerAsker,
  { host, port }: { readonly host: string; readonly port: number },
  commands: readonly (readonly string[])[],
  done: (replies: readonly (LinkReply | Error)[] | string) => void,
): void {
  const replies: (LinkReply | Error)[] = [];
  let link: ServerLink | null = null;
  let isOver = false;
  const end: typeof done = (result) => {
    if (isOver) return;
    isOver = true;
    cancel();
    link?.close();
    done(result);
  };
  const sendNext = (): void => {
    const [first] = replies;
    if (first instanceof Error) return end(`does not answer ${commands[0].join(' ')}: ${first.message}`);
    if (replies.length === commands.length) return end(replies);
    link?.command(commands[replies.length], (reply) => {
      replies.push(reply);
      sendNext();
    });
  };
  const cancel = world.timers.after(TIMEOUT_MS, () => end(`does not answer within ${TIMEOUT_MS} ms`));
  link = dial({ host, port }, { opened: sendNext, closed: (_, reason) => end(`cannot be reached: ${reason}`) });
}
