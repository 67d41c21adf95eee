/**
 * With `SLOTCACHE_TRANSPORT=native`, the nodes and clients within the test process use the addon. Daemons have their own
 * setting.
 */
import type { Transport } from '../src/net';

const wanted = process.env.SLOTCACHE_TRANSPORT;
if (wanted !== undefined) (await import('../src/net')).useTransport(wanted as Transport);
