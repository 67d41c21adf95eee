/**
 * CONFIG subcommands that change something: settings, their file, statistics.
 *
 * `Settings` knows which settings exist, which values they accept and how the file is rewritten; the handlers turn
 * its results into replies. CONFIG GET is in src/commands/common-connection.ts.
 */
import { rewriteSettingsFile } from '../../base';
import type { Handlers, server } from '../../commands';
import { changedListenerSetting, LISTENER_SETTINGS } from '../../net';
import type { NodeHandler } from '../node-call';
import { changeListeners } from './config-listeners';

type ServerHandlers = Handlers<typeof server, NodeHandler>;

export const configHandlers: Pick<ServerHandlers, 'CONFIG RESETSTAT' | 'CONFIG REWRITE' | 'CONFIG SET'> = {
  'CONFIG RESETSTAT'(call) {
    const { eviction, expiredFields, expiredKeys } = call.keyspace;
    call.node.statistics.reset(expiredKeys, eviction.evictedKeys, expiredFields);
    call.keyspace.lazyFrees.freed = 0;
    call.node.replication.feeds.sentBytes = 0;
    call.reply.ok();
  },

  'CONFIG REWRITE'(call) {
    const { node } = call;
    node.users.updateSettings();
    const error = rewriteSettingsFile(node.settings, node.configFile);
    if (error === null) {
      node.world.log('notice', 'CONFIG REWRITE executed with success.');
      call.reply.ok();
    } else {
      node.world.log('warning', `CONFIG REWRITE failed: ${error}`);
      call.reply.error(error);
    }
  },

  'CONFIG SET'(call) {
    const { settings } = call.node;
    const mayChangeProtected = call.session.isPermitted(settings.values['enable-protected-configs']);
    const pairs = call.textsFrom(2);
    const listener = changedListenerSetting(call.node, pairs);
    if (listener !== undefined) return changeListeners(call, listener, pairs, mayChangeProtected);
    const error = settings.change(pairs, mayChangeProtected, LISTENER_SETTINGS);
    if (error === null) call.reply.ok();
    else call.reply.error(error);
  },
};
