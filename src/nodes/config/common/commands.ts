/**
 * The commands for common settings and libraries. api/commands.ts adds them to its table.
 */
import { COMMON_KINDS } from '../../../slots';
import { storedValueOf, whyNotKept } from '../../../parts/settings';
import type { Declaration } from '../api/commands';
import { error, operate, printable, propose, refusalText, value, type ConfigReply } from '../api/config-reply';
import { refusalBeforeUpgrade } from '../api/upgrades';
import type { ConfigState } from '../state/state';
import { changesNothing, PROXY_SETTING, type SetCommon } from './changes';
import { describeDaemons } from './daemons';

export const COMMON_COMMANDS: Readonly<Record<string, Declaration>> = {
  'COMMON LIST': {
    usage: '',
    does: 'The settings and libraries that all servers get, and the settings of all proxies. The value of a library is its digest; empty if it is deleted.',
    isRead: true,
    run: ({ state: { view } }) =>
      value([...view.common, ...view.proxySettings].map((entry) => ({ kind: PROXY_SETTING, ...entry }))),
  },
  'COMMON DAEMONS': {
    usage: '',
    does: 'For each server and proxy, the settings that it has not confirmed, and for a server the size of its data.',
    isRead: true,
    run: ({ state, status }) => value(describeDaemons(state, status)),
  },
  'COMMON SET': {
    usage: 'setting|library|proxy-setting name content [NEW] [REPLACES version] [CLUSTER id] [UNANIMOUS]',
    does: 'Keeps a value for all servers or proxies, if the name belongs to the cluster. The value is not checked. NEW: only if that name is not kept yet. REPLACES: only if the entry is no newer than this. CLUSTER: only in this cluster. UNANIMOUS: only if all proxies have middleware.',
    run({ args: [kind, name, content], options, state, status }) {
      const early = name === 'require-middleware' ? refusalBeforeUpgrade(`${name} can be set`, state, status) : null;
      if (early !== null) return error(early);
      const hasMiddleware = (runId: string): boolean => status.reports?.ofProxy(runId)?.middleware === 'present';
      if (options.has('UNANIMOUS') && !state.proxies.values().every(({ runId }) => hasMiddleware(runId)))
        return error('REFUSED not all proxies have middleware');
      if ((options.get('CLUSTER') ?? state.clusterId) !== state.clusterId)
        return error('ERR these config servers belong to another cluster');
      const replaces = options.has('NEW') ? '0' : options.get('REPLACES');
      if (replaces === undefined) return request(state, kind, { name, content });
      if (!/^\d{1,15}$/.test(replaces)) return error('ERR the version is not a number');
      return request(state, kind, { name, content, unchangedSince: Number(replaces) });
    },
  },
  'COMMON UNSET': {
    usage: 'setting|library|proxy-setting name',
    does: 'Forgets a setting or library. The servers keep what they have.',
    run: ({ args: [kind, name], state }) => request(state, kind, { name, content: null }),
  },
  'COMMON AWAIT': {
    usage: '[host:port]',
    does: 'Replies when this server, or each reachable one, has the settings and libraries, or after a second.',
    isRead: true,
    run: ({ args }) => operate({ does: 'await-common', memberId: args.at(0) ?? null }),
  },
};

function request(state: ConfigState, word: string, fields: Omit<SetCommon, 'does' | 'kind'>): ConfigReply {
  const { content, name } = fields;
  const isOfProxies = word.toLowerCase() === PROXY_SETTING;
  const isNewValue = content !== null && (isOfProxies || word.toLowerCase() === 'setting');
  // A secret must not enter the log, not even in a command that is then refused.
  const reason = isNewValue ? whyNotKept(isOfProxies ? 'proxy' : 'server', name) : null;
  if (reason !== null) return error(`REFUSED ${printable(reason)}`);
  if (isOfProxies) return propose({ does: 'set-proxy-setting', name, content });
  const kind = COMMON_KINDS.find((each) => each === word.toLowerCase());
  if (kind === undefined) return error(`ERR the kind is ${COMMON_KINDS.join(', ')} or ${PROXY_SETTING}`);
  const stored = isNewValue ? storedValueOf(name, content) : content;
  return proposeIfNeeded(state, { does: 'set-common', kind, ...fields, content: stored });
}

/** Applications repeat their requests at each start, so those that are needless or refused do not enter the log. */
export function proposeIfNeeded(state: ConfigState, command: SetCommon): ConfigReply {
  if (changesNothing(state, command)) return value(state.view.version);
  const outcome = state.apply(command, { atMs: 0, by: '' });
  return outcome.accepted ? propose(command) : error(refusalText(outcome));
}
