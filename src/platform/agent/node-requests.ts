/**
 * What the agent says to daemons over TCP.
 */
import { connect, createServer } from 'node:net';
import { CacheError, type Timers } from '../../base';
import { addressOf, asInsider, Client, systemNetwork, type Address, type ClientEvents } from '../../net';
import { appliedSettingsIn } from '../../parts/views';
import { settingOf } from './node-settings';
import { tlsContextOf } from './node-tls';
import type { NodeSpec } from './protocol';

/** A daemon of a cluster. `tls` is that of any of its nodes. */
export type NodeAddress = Address & { readonly tls: NodeSpec['tls'] };

const CONNECT_MS_MAX = 1000;
const REPLY_MS_MAX = 10_000;
const NOT_AT_RUN_TIME = /argument '(.+)'\) - can't set (?:immutable|protected) config/;

export function acceptsConnections(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: CONNECT_MS_MAX });
    const settle = (accepts: boolean) => (): void => {
      socket.destroy();
      resolve(accepts);
    };
    socket.on('connect', settle(true)).on('error', settle(false)).on('timeout', settle(false));
  });
}

export function canListen(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.on('error', () => resolve(false)).listen(port, host, () => server.close(() => resolve(true)));
  });
}

/** Tells the config servers of a data node that this run of it is over. If they miss it, its lease lapses as usual. */
export function attestEnd(timers: Timers, spec: NodeSpec, runId: string): void {
  for (const address of settingOf(spec, 'config-servers').split(' ').filter(Boolean)) {
    const server = { ...addressOf(address), tls: spec.tls };
    ask(timers, server, [settingOf(spec, 'config-password')], ['NODE', 'ENDED', runId]).catch(() => {});
  }
}

/** Changes all settings or none, but skips those that can only be set at a start. */
export async function changeSettings(
  timers: Timers,
  address: NodeAddress,
  passwords: readonly string[],
  changes: readonly (readonly [name: string, value: string])[],
): Promise<void> {
  if (changes.length === 0) return;
  try {
    await ask(timers, address, passwords, ['CONFIG', 'SET', ...changes.flat()]);
  } catch (error) {
    const immutable = NOT_AT_RUN_TIME.exec((error as Error).message)?.[1];
    const others = changes.filter(([name]) => name !== immutable);
    if (others.length === changes.length) throw error;
    await changeSettings(timers, address, passwords, others);
  }
}

/**
 * Leaves out the settings that a data node has from its cluster. They win over its file, and the node would pass a
 * CONFIG SET of one on to the whole cluster.
 */
export async function withoutShared<Change extends readonly [name: string, value: string]>(
  timers: Timers,
  address: NodeAddress,
  passwords: readonly string[],
  changes: readonly Change[],
): Promise<readonly Change[]> {
  if (changes.length === 0) return changes;
  const applied = appliedSettingsIn(String(await ask(timers, address, passwords, ['INFO', 'server'])));
  return changes.filter(([name]) => applied?.versions.has(name) !== true);
}

/** Returns an AUTH for each password. It is enough that one of them is right. */
export function logins(passwords: readonly string[]): string[][] {
  return [...new Set(passwords)].filter((password) => password !== '').map((password) => ['AUTH', password]);
}

export function connectTo(
  timers: Timers,
  { tls, ...address }: NodeAddress,
  events: ClientEvents = {},
): Promise<Client> {
  return Client.connect(address, timers, events, {}, tlsContextOf(tls), asInsider(systemNetwork));
}

async function ask(
  timers: Timers,
  address: NodeAddress,
  passwords: readonly string[],
  command: string[],
): Promise<unknown> {
  const client = await connectTo(timers, address);
  const cancel = timers.after(REPLY_MS_MAX, () => void client.close());
  try {
    const reply = (await client.pipeline([...logins(passwords), command])).at(-1);
    if (reply instanceof CacheError) throw reply;
    return reply;
  } finally {
    cancel();
    void client.close();
  }
}
