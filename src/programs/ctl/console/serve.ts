/**
 * Gives the console the logins of cachectl. On a machine of `slotcache node` they are read anew for each use, so the console
 * outlasts a change of the secret.
 */
import type { CacheError } from '../../../base';
import { addressText, isLoopback } from '../../../net';
import type { DualWriteFactsReply } from '../../../nodes/config';
import { Caller, ConfigClient, isRefusal } from '../../../operations';
import { serveSingle, type SingleReach } from '../../../platform/admin';
import { OWNERS, TABLES } from '../daemon-settings';
import { effectiveSettings, type EffectiveSetting } from '../effective-settings';
import { EXIT, Failure } from '../failure';
import { callerOptions, checkedAddress, proxyAccessOf, serverAccessOf, type ConfigLogin } from '../login';
import { findMachineLogin, type MachineLogin } from '../machine-login';
import { askProxyOf } from '../relay';
import { countOf } from '../shape/verb';
import { operationOf, valuesOf, type VerbContext, type VerbOptions } from '../verb';
import { Changes, readableValue } from './changes';

const FIRST_CALL_MS_MAX = 3000;

export async function serveConsole(context: VerbContext, options: VerbOptions): Promise<void> {
  const { login: first } = context;
  if (first === null) throw new Failure(EXIT.usage, 'cache-admin has the console of its clusters: open its address');
  const { bind = '127.0.0.1', port: portText, proxy, survivor } = valuesOf(options);
  const wantedPort = countOf('--port', portText!, 0, 65_535);
  for (const address of [proxy, survivor]) if (address !== undefined) checkedAddress(address);
  const loginNow = (): ConfigLogin => (first.directory === undefined ? first : findMachineLogin(first.directory)!);
  const control = new ConfigClient((words, retry) =>
    Caller.send(callerOptions(loginNow(), context.timeoutMs), words, retry),
  );
  const isLocal = first.socket !== undefined;
  if (!isLocal)
    await Caller.send(callerOptions(first, FIRST_CALL_MS_MAX), ['STATUS'], 'always').catch((error: Error) => {
      if (!isRefusal(error, 'unreachable')) throw error;
      context.say(`${error.message}\nThe console shows what the other nodes know, and keeps trying.`);
    });
  const { port, token } = await serveSingle(operationOf(context).world, {
    bind,
    port: wantedPort,
    isLocal,
    isReadOnly: options.readOnly === true,
    control,
    changes: new Changes(() => ({ ...context, control, login: loginNow() }), options),
    settings: async () => Promise.all((await effectiveSettings(control, { ...loginNow(), options })).map(forForm)),
    async dumps() {
      const login = loginNow();
      return login.backups === undefined ? null : (await import('../dump/steps')).dumpsOf({ ...context, login });
    },
    reachOf: (facts) => reachOf(loginNow(), options, facts),
  }).catch((error: CacheError) => {
    throw error.code === 'LISTEN_FAILED' ? new Failure(EXIT.refused, `${error.message}; see --port and --bind`) : error;
  });
  // A browser never sends the part after the # to a server, so no log has the token.
  const url = `http://${addressText({ host: /^[0.:]*$/.test(bind) ? '127.0.0.1' : bind, port })}/#token=${token}`;
  context.show({ url }, url);
  context.say(
    isLoopback(bind) || bind === 'localhost'
      ? `Open this link; Ctrl-C ends the console. From another computer, first run: ssh -L ${port}:${bind}:${port} THIS-MACHINE`
      : 'warning: the token, the keys and their values cross the network unencrypted',
  );
  await new Promise(() => undefined);
}

async function forForm(row: EffectiveSetting) {
  if (row.of === 'cluster') return row;
  const { traits } = (await TABLES[row.of === OWNERS.server ? 'server' : 'proxy']()).settings.table[row.name];
  const choices = /^one of (.*)/.exec(traits.takes ?? '')?.[1].split(', ');
  return { ...row, value: readableValue(traits, row.value), ...(choices && { choices }) };
}

function reachOf(
  login: ConfigLogin & Partial<MachineLogin>,
  options: VerbOptions,
  facts: DualWriteFactsReply | null,
): SingleReach {
  const { application, machines, outage } = login;
  const { proxy, survivor } = valuesOf(options);
  const { servers: configs } = callerOptions(login, 0);
  const ofServers = serverAccessOf(login, options, facts);
  const ofProxies = proxyAccessOf(login, options);
  const seedsOf = (given: string | undefined, port = 0): string[] =>
    given === undefined ? (machines?.hosts ?? []).map((host) => addressText({ host, port })) : [given];
  return {
    configs,
    outage,
    ...(login.socket !== undefined && { alone: String(options.standalone) }),
    seeds: { server: seedsOf(survivor, machines?.firstGroupPort), proxy: seedsOf(proxy, application?.port) },
    secrets: [login, ofServers, ofProxies].flatMap(({ password }) => password || []),
    loginAt({ address: host, id: name, kind, port }) {
      if (kind === 'proxy') return { host, port, ...login.proxy, ...ofProxies };
      return { ...(kind === 'config' ? configs[0] : ofServers), host, port, name };
    },
    adviceOn: ({ kind }) =>
      login.directory === undefined
        ? `If it has a password of its own, give slotcache console --${kind}-password-file.`
        : "Check that 'slotcache node' runs there, in this version.",
    ...(login.directory !== undefined && {
      relay: ({ address }, words, limitMs) => askProxyOf(login, address, words, limitMs),
    }),
  };
}
