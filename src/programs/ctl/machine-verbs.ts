/**
 * The verbs for machines. Each checks its change first, and then only records what is wanted. The machines do the rest, so a
 * verb that waits may be interrupted.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { realTimers, shownWord, sleep } from '../../base';
import type { MachineListRow } from '../../nodes/config';
import type { ConfigClient } from '../../operations';
import { isRefusal, Refusal } from '../../operations/control/refusal';
import { lackOf, orLighten } from '../../operations/machines/capacity';
import { readFacts, wantedLayoutOf } from '../../operations/machines/facts';
import { on } from '../../operations/machines/layout';
import { holds } from '../../operations/machines/memory';
import { without } from '../../operations/machines/placement';
import { bytesText } from '../../parts/documents';
import { EXIT, Failure } from './failure';
import { findMachineLogin, KEEP_REQUEST, RECOVERY_REQUEST } from './machine-login';
import { textOf } from './present';
import { change, progressOf, read, type Verb, type VerbContext, type VerbOptions } from './verb';

const POLL_MS = 500;
/** A round of a machine takes this long at most while the others are silent. */
const TAKEN_MS_MAX = 60_000;
const FOLLOWED_MS_MAX = 180_000;

export const MACHINE_VERBS: readonly Verb[] = [
  read('machines list', '', 'what each machine runs, its memory, and whether it may stop', {
    async steps({ control, show }) {
      const rows = await control.read('MACHINE LIST');
      const shown = rows.map(
        ({ 'data-bytes': bytes, 'planned-bytes': _planned, reserved: _reserved, obstacle, ...row }) => ({
          ...row,
          memory: bytes && bytesText(bytes),
          obstacle,
        }),
      );
      show(rows, textOf(shown));
    },
  }),
  read('machines ok-to-stop', '[host]', 'whether the cluster serves without that machine, or this one: code 0 or 1', {
    options: [
      ['--reserve', 'after a yes, the other machines get a no until this one has restarted (default: on that machine)'],
      ['--no-reserve', 'only look'],
    ],
    async steps({ args, control, login, show }, _words, { reserve }) {
      const own = login?.directory && findMachineLogin(login.directory)!.application.host;
      const name = args.at(0) ?? own;
      if (!name) throw new Failure(EXIT.usage, "name a host of 'slotcache machines'");
      const isWanted = reserve === undefined ? name.toLowerCase() === own : reserve === true;
      const row = await requireMayStop(control, name, isWanted);
      show(row, `${row.host} may stop`);
    },
  }),
  change('machines drain', '<host>', 'move its data nodes and its config server to the other machines, and wait', {
    options: [['--force', 'even if only two machines stay, which have no majority when one fails']],
    async steps(context, _words, { force }) {
      const host = await drainMachine(context.control, context.args[0], force === true);
      await untilEmpty(context, host);
      context.show({ host }, `${host} runs only its proxy; 'slotcache machines remove ${host}' ends that too`);
    },
  }),
  change('machines remove', '<host>', 'take a machine out that is drained, or will not return', {
    async steps({ args, control, show }) {
      const host = await removeMachine(control, args[0]);
      show({ host }, `${host} is removed`);
    },
  }),
  change(
    'machines add',
    '<host>',
    'use a known machine as it is now: end its drain or removal, or accept that it has less memory',
    {
      async steps({ args, control, show }) {
        const host = await addMachine(control, args[0]);
        show({ host }, `${host} is active`);
      },
    },
  ),
  change('machines recover', '', 'on a surviving machine: continue the cluster without the lost majority', {
    options: [['--force', 'the silent machines are off, not just cut off; writes that only they have are lost']],
    steps: (context, _words, options) => recover(context, options),
  }),
  change('machines keep', '', 'on a machine of a split cluster: go on with its side, and let the other side join it', {
    options: [['--force', 'writes that only the other side has leave the cluster; its machines set their data aside']],
    steps: (context, _words, options) => keep(context, options),
  }),
];

function rowOf(rows: readonly MachineListRow[], name: string): MachineListRow {
  const row = rows.find(({ host }) => host.toLowerCase() === name.toLowerCase());
  return row ?? refuse(`there is no machine ${shownWord(name)}, only ${rows.map(({ host }) => host).join(', ')}`);
}

export async function requireMayStop(control: ConfigClient, name: string, reserves: boolean): Promise<MachineListRow> {
  const row = rowOf(await control.read('MACHINE LIST'), name);
  const deny = (obstacle: string): never => refuse(`${row.host} must not stop now: ${obstacle}`);
  if (row['may-stop'] === 'no') deny(row.obstacle);
  if (!reserves) return row;
  await control.change('MACHINE RESERVE', row.host).catch((error: unknown) => {
    if (!(error instanceof Refusal) || !error.message.startsWith('REFUSED ')) throw error;
    deny(error.message.slice('REFUSED '.length));
  });
  return { ...row, reserved: 'yes' };
}

async function factsAbout(control: ConfigClient, name: string) {
  const facts = await readFacts(control);
  if (facts.machines.every(({ state }) => state === ''))
    refuse("this needs a cluster of 'slotcache node', with this version on all machines");
  return { facts, row: rowOf(facts.machines, name) };
}

/** These three return the name as the cluster writes it. */
export async function drainMachine(control: ConfigClient, name: string, isForced: boolean): Promise<string> {
  const { facts, row } = await factsAbout(control, name);
  const { host } = row;
  if (row.health === 'down') refuse(`${host} is down. Start it, or run 'slotcache machines remove ${host}'`);
  if (facts.gone.includes(host)) refuse(`${host} is ${row.state} already`);
  const wanted = wantedLayoutOf(facts) ?? refuse('all machines must run this version first');
  const draining = [...new Set([...facts.draining, host])];
  const hosts = wanted.hosts.filter((each) => on(facts.machines, each.host)[0].health !== 'down');
  const layout = { ...wanted, hosts, draining, isMoving: false };
  const stuck = without(layout, draining).short.at(0);
  if (stuck !== undefined) refuse(`${host} cannot be drained. ${Object.values(lackOf(layout, stuck)).join(' ')}`);
  if (hosts.filter((each) => !draining.includes(each.host)).length === 2 && !isForced)
    refuse('two machines would stay, which have no majority when one fails. Add one first; --force does it anyway');
  await control.change('MACHINE SET', host, 'STATE', 'draining');
  return host;
}

export async function removeMachine(control: ConfigClient, name: string): Promise<string> {
  const { row } = await factsAbout(control, name);
  const { host } = row;
  if (row.health !== 'down' && !isEmpty(row))
    refuse(`${host} is at work; run 'slotcache machines drain ${host}' first`);
  await control.change('MACHINE SET', host, 'STATE', 'removed');
  return host;
}

export async function addMachine(control: ConfigClient, name: string): Promise<string> {
  const { facts, row } = await factsAbout(control, name);
  const { host, 'data-bytes': dataBytes } = row;
  const layout = { ...facts, hosts: [], lost: [] };
  const hasShrunk = dataBytes !== null && dataBytes < (row['planned-bytes'] ?? 0);
  const takesMemory = hasShrunk && row.state === 'active';
  if (takesMemory && !holds(layout, { ...row, dataBytes }, facts.members))
    refuse(
      `the data of ${host} do not fit into ${bytesText(dataBytes)}. Give it more memory${orLighten(layout, { ...row, dataBytes })}`,
    );
  await control.change('MACHINE SET', host, 'STATE', 'active', ...(takesMemory ? ['MEMORY', dataBytes] : []));
  return host;
}

function isEmpty({ config, groups }: MachineListRow): boolean {
  return config === null && groups.length === 0;
}

async function untilEmpty(context: VerbContext, host: string): Promise<void> {
  const sayProgress = progressOf(context);
  for (;;) {
    try {
      const row = rowOf(await context.control.read('MACHINE LIST'), host);
      if (isEmpty(row)) return;
      if (row.state !== 'draining') refuse(`${host} is ${row.state} now`);
      const { id = '', problem = '' } = (await context.control.read('STATUS')).problems.at(0) ?? {};
      sayProgress(`waiting: ${row.groups.length} data nodes are left. ${id && `${id}: `}${problem}`);
    } catch (error) {
      // The leader may be the config server that leaves.
      if (!isRefusal(error, 'unreachable')) throw error;
    }
    await sleep(realTimers, POLL_MS);
  }
}

async function recover(context: VerbContext, { force }: VerbOptions): Promise<void> {
  const directory = context.login?.directory ?? refuse("run this on a surviving machine of 'slotcache node'");
  const login = () => findMachineLogin(directory)!;
  if (login().isRecovering !== true) {
    const status = await context.control.read('STATUS').catch((error: unknown) => {
      if (!isRefusal(error, 'unreachable')) throw error;
    });
    if (status !== undefined && status.groups > 0) refuse("the config servers have a majority; see 'slotcache status'");
    if (force !== true)
      refuse(
        'writes that only the silent machines have would be lost. Make sure that they are off, and add --force. If they only cannot be reached from here, that splits the cluster',
      );
    await request(directory, RECOVERY_REQUEST);
  }
  const sayProgress = progressOf(context);
  while (login().isRecovering === true) {
    sayProgress(`waiting: ${login().split ?? login().outage ?? 'the surviving data nodes do not serve yet'}`);
    await sleep(realTimers, POLL_MS);
  }
  const { host } = login().application;
  context.show({ host }, `recovered. New machines join with --peers ${host}; 'slotcache status' says what is missing`);
}

async function keep(context: VerbContext, { force }: VerbOptions): Promise<void> {
  const directory = context.login?.directory ?? refuse("run this on a machine of 'slotcache node'");
  const login = () => findMachineLogin(directory)!;
  if (login().split === undefined) refuse("this machine sees no split; see 'slotcache status'");
  await context.control.read('STATUS').catch((error: unknown) => {
    if (!isRefusal(error, 'unreachable')) throw error;
    refuse("this side has no majority. Start its machines, or run 'slotcache machines recover' here first");
  });
  if (force !== true) refuse('writes that only the other side has would leave the cluster; add --force');
  await request(directory, KEEP_REQUEST);
  for (let waitedMs = 0; login().split !== undefined; waitedMs += POLL_MS) {
    if (waitedMs >= FOLLOWED_MS_MAX)
      refuse('this side stays, but the other one has not joined yet. Read its logs, and upgrade it if it is older');
    await sleep(realTimers, POLL_MS);
  }
  const { host } = login().application;
  context.show({ host }, `the cluster goes on with the side of ${host}; 'slotcache status' names what is set aside`);
}

/** Resolves when the machine has taken the request. */
async function request(directory: string, name: string): Promise<void> {
  const path = join(directory, name);
  writeFileSync(path, '');
  for (let waitedMs = 0; existsSync(path); waitedMs += POLL_MS) {
    await sleep(realTimers, POLL_MS);
    if (waitedMs < TAKEN_MS_MAX) continue;
    rmSync(path, { force: true });
    refuse("'slotcache node' does not run on this machine; start it, and repeat this");
  }
}

function refuse(message: string): never {
  throw new Failure(EXIT.refused, message);
}
