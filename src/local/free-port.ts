/**
 * Finds out whether a port can be listened on, by trying it.
 */
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';

/** Returns the port, or one that the system chooses for 0; null if it cannot be listened on. */
export async function freePort(host: string, port: number): Promise<number | null> {
  const probe = createServer().listen(port, host);
  try {
    await once(probe, 'listening');
    return (probe.address() as AddressInfo).port;
  } catch {
    return null;
  } finally {
    await new Promise((resolve) => probe.close(resolve));
  }
}
