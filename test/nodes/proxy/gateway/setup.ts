import { onTestFinished } from 'vitest';
import { connect, startGateway, type Middleware } from 'slotcache';
import type { GatewayOptions } from 'slotcache/proxy';
import { startServer, type TestServer } from 'slotcache/testing';
import { watchInvariants } from '../../../invariants';
import { TextClient } from '../../../net/text-client';
import type { SteppedTime } from '../../../sim/stepped-time';

/** A gateway before a new server, or before the given one. */
export async function gatewayWith(
  use: Middleware[],
  settings: GatewayOptions['settings'] = {},
  shared?: TestServer,
  time?: SteppedTime,
) {
  const server = shared ?? (await startServer());
  const gateway = await startGateway({ servers: [server.url], use, settings }, time?.world);
  watchInvariants(gateway.node);
  onTestFinished(() => (time?.passDuring(gateway.stop()) ?? gateway.stop()).then(() => server.stop()));
  return { client: await connect(gateway.url), gateway, server, text: () => new TextClient(gateway.port) };
}

/** A promise that the test resolves. */
export function latch<Value = void>() {
  let open!: (value: Value) => void;
  return Object.assign(new Promise<Value>((resolve) => (open = resolve)), { open });
}
