/**
 * PeerCall: one question to whichever config server is at an address, on a connection of its own.
 *
 * A server that has no number yet cannot have links, but must find out whether its cluster exists. In the handshake of a
 * call, both numbers are 0. Both sides prove that they know the secret as usual, and no message of Raft is accepted. An
 * older version refuses a call, because it has another number than 0.
 */
import { NOBODY } from '../../raft';
import type { PeerMessage } from './messages';
import { DialerHandshake, type PeerIdentity } from './handshake';
import { PeerLink, type LinkEnding, type LinkOwner } from './peer-link';

export type CallOutcome =
  | { readonly kind: 'answered'; readonly answer: string }
  /** `silent`: a process has accepted the connection, and has not answered in time. */
  | { readonly kind: 'failed' | 'silent'; readonly reason: string };

export const CALL_MS_MAX = 1000;

export class PeerCall implements LinkOwner {
  /** The limit of the whole call ends first. */
  readonly handshakeMsMax = 2 * CALL_MS_MAX;
  readonly link: PeerLink;
  private outcome: CallOutcome | null = null;
  private readonly cancelLimit: () => void;

  constructor(
    readonly world: LinkOwner['world'],
    self: PeerIdentity,
    private readonly words: readonly string[],
    private readonly done: (outcome: CallOutcome) => void,
  ) {
    const handshake = new DialerHandshake({ ...self, id: NOBODY }, NOBODY, () => null);
    this.link = new PeerLink(this, handshake, handshake.hello);
    this.cancelLimit = world.timers.after(CALL_MS_MAX, () => {
      if (this.link.hasOpened) this.outcome = { kind: 'silent', reason: 'it does not answer' };
      this.link.leave('it cannot be reached');
    });
  }

  linkProven(link: PeerLink): void {
    link.send({ kind: 'request', number: 0, request: { words: this.words, by: '', requestId: '' } });
  }

  linkReceived(link: PeerLink, message: PeerMessage): void {
    if (message.kind === 'answer') this.outcome = { kind: 'answered', answer: message.answer };
    link.leave('the call is over');
  }

  linkEnded(_link: PeerLink, { reason }: LinkEnding): void {
    this.cancelLimit();
    this.done(this.outcome ?? { kind: 'failed', reason });
  }
}
