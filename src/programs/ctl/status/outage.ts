/**
 * What a verb says when no majority of the config servers answers.
 *
 * On a machine of `slotcache node`, it asks the machines and their data nodes itself. The machine notes an outage in its login
 * too, but if the others are silent, it does so only after its own requests have waited in vain for half a minute.
 */
import { realTimers, within } from '../../../base';
import { addressText, type TcpAddress } from '../../../net';
import { isRefusal } from '../../../operations/control/refusal';
import { logIn } from '../../../operations/login';
import { shellWord } from '../../../parts/documents';
import { infoField, keyCountOf } from '../../../parts/metrics';
import { EXIT, Failure } from '../failure';
import { tlsOf, type ConfigLogin } from '../login';
import { findMachineLogin, type MachineLogin } from '../machine-login';
import { textOf } from '../present';
import type { VerbContext } from '../verb';

const ANSWER_MS_MAX = 1500;
const NO_LEADER_REMEDY =
  'Most config servers are down, or cannot reach each other, so no master can be replaced. Start them, and check their peer ports.\n' +
  'If most have lost their disks, start all with empty directories. They then rebuild the cluster from the data nodes.';
const NO_MACHINE_REMEDY = "Check that 'slotcache node' runs on this machine and on the others.";

interface Holding {
  readonly host: string;
  readonly groups: readonly number[];
}

/**
 * Rejects with the ways on, or with `error` if that is about something else.
 * @param show gets the data nodes that can be seen from here
 */
export async function explainOutage(
  error: unknown,
  { directory }: Pick<ConfigLogin, 'directory'>,
  show?: VerbContext['show'],
): Promise<never> {
  if (directory === undefined && isRefusal(error, 'leaderless'))
    throw new Failure(EXIT.unreachable, `${error.message}\n${NO_LEADER_REMEDY}`);
  if (directory === undefined || !isRefusal(error, 'unreachable')) throw error;
  const login = findMachineLogin(directory)!;
  const { hosts = [], firstGroupPort = 0 } = login.machines ?? {};
  const { groupsOf } = await import('../relay');
  const asking = hosts.map(async (host) => ({ host, groups: await groupsOf(login, host, ANSWER_MS_MAX) }));
  const holdings = (await Promise.allSettled(asking)).flatMap((each) =>
    each.status === 'fulfilled' ? each.value : [],
  );
  const silent = hosts.filter((name) => !holdings.some(({ host }) => host === name));
  const nodes = holdings.flatMap(({ groups, host }) =>
    groups.map((group) => ({ group, host, port: firstGroupPort + group - 1 })),
  );
  if (show !== undefined && nodes.length > 0) {
    const rows = await Promise.all(nodes.map(async (node) => ({ group: node.group, ...(await stateOf(login, node)) })));
    const text = `verdict  failing: no majority of the config servers answers\n\n${textOf({ 'data-nodes': rows })}`;
    show({ verdict: 'failing', 'silent-machines': silent, 'data-nodes': rows }, text);
  }
  const own = nodes.find(({ host }) => host === login.application.host);
  const isCutOff = silent.length > 0 && !silent.includes(login.application.host);
  const ways = isCutOff
    ? silenceText(silent, holdings, own === undefined ? null : addressText(own))
    : NO_MACHINE_REMEDY;
  throw new Failure(EXIT.unreachable, `${error.message}\n${login.outage ?? ways}`);
}

/** @param survivor a data node of this machine */
export function silenceText(silent: readonly string[], holdings: readonly Holding[], survivor: string | null): string {
  return [
    `These machines do not answer: ${silent.join(', ')}. ${holdingsText(holdings)}.`,
    "Start them. If they have new addresses, see 'slotcache node --help' for 'rename'.",
    "If they are lost for good, 'slotcache machines recover --force' continues with the machines that answer. That is wrong if the silent ones only cannot be reached from here: they may still serve, and the cluster would be split.",
    ...(survivor === null
      ? []
      : [`'slotcache backups create FILE --survivor ${shellWord(survivor)}' saves the remaining data first.`]),
  ].join('\n');
}

export function holdingsText(holdings: readonly Holding[]): string {
  const nodesOf = ({ groups }: Holding): string =>
    groups.length === 0 ? 'no data node' : `data nodes of group ${groups.join(', ')}`;
  return holdings.map((holding) => `${holding.host} has ${nodesOf(holding)}`).join('; ');
}

async function stateOf(login: MachineLogin & ConfigLogin, address: TcpAddress) {
  const id = addressText(address);
  const ask = async (): Promise<unknown> => {
    const client = await logIn(
      realTimers,
      { ...address, password: login.password, tls: tlsOf(login) },
      { protocol: 2 },
    );
    return within(realTimers, ANSWER_MS_MAX, id, client.command('INFO')).finally(() => client.close());
  };
  const info = await ask().then(String, () => null);
  if (info === null) return { id, role: null, state: 'does not answer', keys: null, offset: null };
  const isMaster = infoField(info, 'role') === 'master';
  const ofMaster = Number(infoField(info, 'slotcache_lease_ms')) > 0 ? 'serves' : 'refuses clients: it has no lease';
  const ofReplica = infoField(info, 'master_link_status') === 'up' ? 'has a link to its master' : 'has lost its master';
  return {
    id,
    role: isMaster ? 'master' : 'replica',
    state: isMaster ? ofMaster : ofReplica,
    keys: keyCountOf(info),
    offset: Number(infoField(info, 'master_repl_offset')),
  };
}
