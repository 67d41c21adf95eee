/**
 * CONFIG SET of the settings that say where a node listens. A port opens asynchronously. If that fails, all settings of
 * the command get their former values.
 */
import { changeFailed, type World } from '../base';
import type { ListenerSettings } from './listener-settings';
import type { Listeners } from './listeners';

export const LISTENER_SETTINGS = ['port', 'tls-port', 'bind'];

interface ListeningNode {
  readonly serverSockets: Listeners;
  readonly settings: ListenerSettings;
  readonly world: World;
}

const reopening = new WeakSet<ListeningNode>();

/** The first of these settings that the pairs of name and value would change; undefined if there is none. */
export function changedListenerSetting({ settings }: ListeningNode, pairs: readonly string[]): string | undefined {
  return pairs.find(
    (name, i) =>
      i % 2 === 0 && LISTENER_SETTINGS.includes(name.toLowerCase()) && settings.getText(name) !== pairs[i + 1],
  );
}

/** Returns the error at once if the values are refused; else a promise of the error, or of null. */
export function applyListenerSettings(
  node: ListeningNode,
  pairs: readonly string[],
  mayChangeProtected: boolean,
): string | Promise<string | null> {
  const { settings } = node;
  const name = changedListenerSetting(node, pairs) ?? pairs[0];
  if (reopening.has(node)) return changeFailed(name, 'another change of the listeners is in progress');
  const former = pairs.map((word, i) => (i % 2 === 0 ? word : (settings.getText(pairs[i - 1]) ?? '')));
  const reason =
    name.toLowerCase() === 'bind'
      ? 'Failed to bind to specified addresses.'
      : 'Unable to listen on this port. Check server logs.';
  return (
    settings.change(pairs, mayChangeProtected, LISTENER_SETTINGS) ??
    reopen(node, former).then((isOpen) => (isOpen ? null : changeFailed(name, reason)))
  );
}

async function reopen(node: ListeningNode, former: readonly string[]): Promise<boolean> {
  const { serverSockets, settings, world } = node;
  const log = (error: unknown): void => world.log('warning', (error as Error).message);
  reopening.add(node);
  try {
    await serverSockets.reopen(settings);
    return true;
  } catch (error) {
    log(error);
    settings.change(former, true, LISTENER_SETTINGS);
    await serverSockets.reopen(settings).catch(log);
    return false;
  } finally {
    reopening.delete(node);
  }
}
