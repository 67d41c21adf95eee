/**
 * Asks the proxy of any machine through its `slotcache node`. The port of a proxy may have no TLS, and its admin password must
 * not cross the network in plain text.
 */
import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import * as v from 'valibot';
import { readJson } from '../../base';
import { httpRequest } from '../../net';
import type { ConfigLogin } from './login';
import { RELAY_HEADER, type MachineLogin } from './machine-login';

const ANSWER = v.object({ error: v.optional(v.string()), reply: v.optional(v.unknown()) });

const agent = new Agent({ keepAlive: true });

/** @param words none of them may have a blank */
export async function askProxyOf(
  { cacert, machines }: ConfigLogin & Partial<MachineLogin>,
  host: string,
  words: readonly unknown[],
  limitMs: number,
): Promise<unknown> {
  if (machines === undefined) throw new Error("'slotcache node' was not restarted after its upgrade");
  const { body, status } = await httpRequest(new URL(`https://${host}:${machines.cardPort}`), {
    agent,
    ca: readFileSync(cacert!, 'utf8'),
    headers: { authorization: machines.token, [RELAY_HEADER]: words.map(String).join(' ') },
    signal: AbortSignal.timeout(limitMs),
  });
  const { error, reply } = readJson(ANSWER, status === 200 ? body : {}, 'its answer');
  if (reply === undefined) throw new Error(error ?? 'its machine does not pass questions on');
  return reply;
}
