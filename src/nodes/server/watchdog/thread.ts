/**
 * The code of the watchdog thread (watchdog.ts).
 *
 * The thread gets the source text of `watch`. So it loads none of this package, which saves memory, and needs no file
 * that a bundler could lose. Therefore `watch` must use nothing of this module but types, and neither `??`
 * nor `?.`, which the CommonJS build turns into calls of its own functions.
 *
 * The thread counts its own ticks, and not time. After a pause of the whole process it has missed one beat at most.
 */
import type * as Net from 'node:net';
import type * as Tls from 'node:tls';
import type * as Threads from 'node:worker_threads';

export interface WatchData {
  /** One shared number, which the main thread changes once per tick. Nothing is reported while it is 0. */
  readonly beat: Int32Array;
  readonly tickMs: number;
  readonly runId: string;
}

/** Where the reports go. The main thread sends this as a message. */
export interface Recipients {
  readonly servers: readonly { readonly host: string; readonly port: number }[];
  /** The first bytes of each connection. */
  readonly login: Uint8Array;
  readonly tls: Tls.SecureContextOptions | null;
}

export function watch(load: (name: string) => unknown): void {
  const missedBeatsMin = 2;
  const unansweredReportsMax = 20;
  const sleepsMax = 50;
  const neverChanged = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const { parentPort, workerData } = load('node:worker_threads') as typeof Threads;
  const { beat, tickMs, runId } = workerData as WatchData;
  const links = new Map<object, { readonly socket: Net.Socket; unanswered: number }>();
  let recipients: Recipients | null = null;
  let lastBeat = 0;
  let missedBeats = 0;

  function open(server: Recipients['servers'][number], { login, tls }: Recipients) {
    // As in net/tls-context.ts, the chain of the certificate is checked, and its name is not.
    const socket =
      tls === null
        ? (load('node:net') as typeof Net).connect(server)
        : (load('node:tls') as typeof Tls).connect({ ...server, ...tls, checkServerIdentity: () => undefined });
    const link = { socket, unanswered: 0 };
    // An error is an answer too, because it shows that the connection works.
    socket.on('data', () => (link.unanswered = 0));
    socket.on('error', () => undefined);
    socket.setNoDelay(true).write(login);
    links.set(server, link);
    return link;
  }

  function tick(): void {
    const present = Atomics.load(beat, 0);
    missedBeats = present === lastBeat && present !== 0 ? missedBeats + 1 : 0;
    lastBeat = present;
    for (const [server, { socket, unanswered }] of links) {
      if (missedBeats > 0 && !socket.destroyed && unanswered < unansweredReportsMax) continue;
      socket.destroy();
      links.delete(server);
    }
    if (missedBeats < missedBeatsMin || recipients === null) return;
    for (const server of recipients.servers) {
      const link = links.get(server) || open(server, recipients);
      link.unanswered++;
      link.socket.write(`NODE BUSY ${runId} ${missedBeats * tickMs}\r\n`);
    }
  }

  /** Sleeping costs much less than a timer. The event loop is needed only for new recipients, and after a missed beat. */
  function run(): void {
    tick();
    for (let i = 0; i < sleepsMax && missedBeats === 0; i++) {
      Atomics.wait(neverChanged, 0, 0, tickMs);
      tick();
    }
    setTimeout(run, tickMs);
  }

  parentPort!.on('message', (message: Recipients) => (recipients = message));
  setTimeout(run, tickMs);
}
