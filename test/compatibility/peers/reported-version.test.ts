/**
 * Clients choose features by `redis_version`. So we must have all core commands of that version with all their options, as
 * the installed versions of Redis describe them. The default settings of all installed servers must load too.
 */
import { afterEach, expect, test } from 'vitest';
import { loadSettingsText } from '../../harness/settings-text';
import { absentFamilyOf } from '../../../src/commands';
import { REDIS_VERSION } from '../../../src/net';
import { SERVER_DIRECTIVES, serverSettings } from '../../../src/nodes/server/settings';
import { OwnPeer, stopAll, stopLater, type Peer } from '../../nodes/server/replicas';
import { installedPeers } from './installed';

type Docs = Map<string, unknown>;

const PEERS = installedPeers();
const REDIS_8 = PEERS.filter(({ level }) => level >= 8);
/** A Redis without cluster support refuses these too. */
const OF_CLUSTER_MODE = /^(?:cluster|trimslots|hotkeys\|start SLOTS)/;

afterEach(stopAll);

const isReported = (version: string): boolean => version.localeCompare(REDIS_VERSION, 'en', { numeric: true }) <= 0;

/** Returns the version of each command ('client|list') and of each of its options ('client|list TYPE'). */
async function featuresOf(peer: Peer): Promise<Map<string, string>> {
  const features = new Map<string, string>();
  const visit = (command: string, docs: Docs, outerSince: string): void => {
    const since = (docs.get('since') as string | undefined) ?? outerSince;
    const token = docs.get('token') as string | undefined;
    const name = token ? `${command} ${token.toUpperCase()}` : command;
    if (!features.has(name)) features.set(name, since);
    for (const argument of (docs.get('arguments') ?? []) as Docs[]) visit(command, argument, since);
    for (const [subcommand, inner] of (docs.get('subcommands') ?? []) as Map<string, Docs>)
      visit(subcommand, inner, since);
  };
  await peer.say('HELLO', '3');
  for (const [command, docs] of (await peer.say('COMMAND', 'DOCS')) as Map<string, Docs>) visit(command, docs, '1.0.0');
  return features;
}

test.skipIf(REDIS_8.length === 0)(
  'of the reported version, only cluster mode and the module of vector sets are missing',
  async () => {
    const ours = await featuresOf(stopLater(await OwnPeer.start()));
    for (const installed of REDIS_8) {
      const missing = [...(await featuresOf(await installed.start()))]
        .filter(([name]) => !ours.has(name) && !OF_CLUSTER_MODE.test(name))
        .map(([name, since]) => ({ what: absentFamilyOf(name.split(' ')[0]) ?? name, since }));
      const named = (chosen: typeof missing): string[] => [...new Set(chosen.map(({ what }) => what))].sort();
      expect(named(missing.filter(({ since }) => isReported(since)))).toEqual(['vector sets']);
      if (installed.level === 8.8) expect(named(missing)).toEqual(['arrays', 'vector sets']);
    }
  },
);

test.skipIf(PEERS.length === 0)('a file may have all settings that the newest servers have by default', async () => {
  const reader = { readFile: (): string => '', readStdin: (): string => '' };
  for (const installed of PEERS.filter(({ level }) => level >= 7.4)) {
    const peer = await installed.start();
    await peer.say('HELLO', '3');
    for (const [name, value] of (await peer.say('CONFIG', 'GET', '*')) as Map<string, string>) {
      // CONFIG GET does not show whether a value with blanks is one word.
      if (!/^\S+$/.test(value)) continue;
      const load = (): void =>
        loadSettingsText(serverSettings(), `${name} ${value}`, reader, { directives: SERVER_DIRECTIVES });
      expect.soft(load, `${installed.name}: ${name} ${value}`).not.toThrow();
    }
  }
});
