import { once } from 'node:events';
import { connect, type ConnectionOptions } from 'node:tls';

/** Checks a server as a client of TLS does. Resolves with `accepted`, or with the code of the refusal. */
export function handshake(options: ConnectionOptions): Promise<string | undefined> {
  const socket = connect(options);
  return once(socket, 'secureConnect')
    .then(
      () => 'accepted',
      ({ code }: NodeJS.ErrnoException) => code,
    )
    .finally(() => socket.destroy());
}
