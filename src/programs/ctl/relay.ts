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

const ANSWER = v.object({
  error: v.optional(v.string()),
  reply: v.optional(v.unknown()),
  groups: v.optional(v.array(v.number()), []),
});

type Login = ConfigLogin & Partial<MachineLogin>;

const agent = new Agent({ keepAlive: true });

/** @param words none of them may have a blank */
export async function askProxyOf(
  login: Login,
  host: string,
  words: readonly unknown[],
  limitMs: number,
): Promise<unknown> {
  const { error, reply } = await askMachine(login, host, { [RELAY_HEADER]: words.map(String).join(' ') }, limitMs);
  if (reply === undefined) throw new Error(error ?? 'its machine does not pass questions on');
  return reply;
}

/** The groups of which a machine runs a data node. Its card has them. */
export async function groupsOf(login: Login, host: string, limitMs: number): Promise<readonly number[]> {
  return (await askMachine(login, host, {}, limitMs)).groups;
}

async function askMachine({ cacert, machines }: Login, host: string, headers: Record<string, string>, limitMs: number) {
  if (machines === undefined) throw new Error("'slotcache node' was not restarted after its upgrade");
  const { body, status } = await httpRequest(new URL(`https://${host}:${machines.cardPort}`), {
    agent,
    ca: readFileSync(cacert!, 'utf8'),
    headers: { authorization: machines.token, ...headers },
    signal: AbortSignal.timeout(limitMs),
  });
  return readJson(ANSWER, status === 200 ? body : {}, 'its answer');
}
