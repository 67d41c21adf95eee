/**
 * How machines get new names or addresses, and keep their data (`slotcache node rename`).
 *
 * The operator gives each stopped machine the same list of former and new names, which changes only its record. The machine then
 * starts its config server alone, because the cluster still knows the other daemons by their former addresses. When all machines of
 * the list show it on their cards, the first of them changes the state (config/machines/renaming.ts), and all daemons start.
 *
 * So a mistake in the list changes nothing in the cluster, and the command can be repeated with a better one.
 */
import { CacheError, type World } from '../../base';
import type { ChangeRequest } from '../../operations';
import { on } from '../../operations/machines/layout';
import type { Trouble } from '../../parts/views';
import type { Card } from './cards';
import { readRecord, writeRecord, type MachineRecord } from './record';
import { nameFault, refuse } from './settings';

export interface Renaming {
  /** Each is `former=new`, and they are sorted. */
  readonly pairs: readonly string[];
  readonly token: string;
  readonly isDone: boolean;
}

/** Changes the record of a machine that does not run. Returns its new name. @throws CacheError BAD_SETTING, FILE_FAILED */
export function renameMachine({ files, random }: World, directory: string, words: readonly string[]): string {
  const stored = readRecord(files, directory) ?? refuse(`'${directory}' is not the directory of a machine`);
  if (stored.cluster === '')
    refuse(`the cluster of '${directory}' has not formed, so it has no data; give an empty --dir`);
  const pairs = words
    .flatMap((word) => word.toLowerCase().split(','))
    .filter(Boolean)
    .sort();
  const { renaming: last } = stored;
  const record = last?.isDone === false ? withNames(stored, namesOf(last.pairs, true)) : stored;
  const names = namesOf(pairs);
  if (last?.isDone === true && String(last.pairs) === String(pairs) && !names.has(record.host)) return record.host;
  checkNames(record, pairs);
  const unlock = lockStopped(files, directory);
  const renaming = { pairs, token: random.identifier(), isDone: false };
  try {
    writeRecord(files, directory, { ...withNames(record, names), renaming });
  } finally {
    unlock();
  }
  return names.get(record.host)!;
}

/**
 * The next step of a machine whose renaming is not done.
 * @returns the change that it must make, `done`, or the machines for which it waits
 */
export function renamingStep(
  { configs, host, renaming }: MachineRecord,
  cards: readonly Card[],
): ChangeRequest | 'done' | { readonly waitsFor: readonly string[] } {
  const { pairs, token } = renaming!;
  const hosts = newNamesOf(renaming!);
  const stateOf = (name: string) =>
    on(cards, name).find((card) => String(card.renaming?.pairs) === String(pairs))?.renaming;
  if (hosts.some((name) => stateOf(name)?.isDone)) return 'done';
  const waitsFor = hosts.filter((name) => name !== host && stateOf(name) === undefined);
  if (waitsFor.length > 0 || hosts[0] !== host) return { waitsFor };
  const seats = configs.filter((seat) => hosts.includes(seat.host)).map((seat) => `${seat.id}@${seat.host}`);
  return ['MACHINE RENAME', token, ...pairs, ...seats];
}

/** Why a renaming does not go on. The cluster still knows the machine by its former name. */
export function renamingTrouble(record: MachineRecord, waitsFor: readonly string[], cards: readonly Card[]): Trouble {
  const list = record.renaming!.pairs.join(' ');
  const others = waitsFor.map((host) => {
    const [card] = on(cards, host);
    if (card === undefined) return `${host} does not answer`;
    return `${host} has ${card.renaming?.isDone === false ? `the list ${card.renaming.pairs.join(' ')}` : 'no list'}`;
  });
  return {
    kind: 'renaming',
    id: clusterNameOf(record),
    problem: `${record.host} has a new name by the list ${list}, but ${others.join(', and ')}.`,
    remedy:
      "All machines of a list need the same one. Where it is wrong or missing, stop the machine, run 'slotcache node rename' with the right list, and start it.",
  };
}

/** The name under which the config servers know this machine. */
export function clusterNameOf({ host, renaming }: MachineRecord): string {
  return renaming?.isDone === false ? namesOf(renaming.pairs, true).get(host)! : host;
}

/** The list that gives this machine the name `host`. One that is not done yet is corrected. */
export function listFor(record: MachineRecord, host: string): string {
  const former = clusterNameOf(record);
  const names = namesOf(record.renaming?.isDone === false ? record.renaming.pairs : []).set(former, host);
  return Array.from(names, (pair) => pair.join('=')).join(' ');
}

export function newNamesOf({ pairs }: Renaming): string[] {
  return [...namesOf(pairs).values()].sort();
}

function checkNames({ configs, host, hosts = [] }: MachineRecord, pairs: readonly string[]): void {
  const known = [...new Set([host, ...hosts, ...configs.map((seat) => seat.host)])].sort();
  const names = namesOf(pairs);
  const taken = known.filter((name) => !names.has(name));
  for (const pair of pairs) {
    const [from, to = '', ...rest] = pair.split('=');
    if (to === '' || rest.length > 0) refuse(`'${pair}' is not of the form FORMER=NEW`);
    if (!known.includes(from)) refuse(`there is no machine ${from}, only ${known.join(', ')}`);
    const fault = nameFault(to) ?? (taken.includes(to) ? `two machines would have the name ${to}` : null);
    if (fault !== null) refuse(fault);
    taken.push(to);
  }
  if (names.size < pairs.length) refuse('a machine is named twice');
  if (!names.has(host)) refuse(`this is the machine ${host}, which the list does not name. It needs no command`);
}

function lockStopped(files: World['files'], directory: string): () => void {
  try {
    return files.lock(directory);
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    return refuse(`${error.message}. Stop 'slotcache node' first`);
  }
}

function namesOf(pairs: readonly string[], isReversed = false): Map<string, string> {
  return new Map(pairs.map((pair) => pair.split('=')).map(([from, to]) => (isReversed ? [to, from] : [from, to])));
}

/** The peers keep their order, which gives the founders their numbers. */
function withNames(record: MachineRecord, names: ReadonlyMap<string, string>): MachineRecord {
  const nameOf = (host: string): string => names.get(host) ?? host;
  return {
    ...record,
    host: nameOf(record.host),
    peers: record.peers.map(nameOf),
    configs: record.configs.map((seat) => ({ ...seat, host: nameOf(seat.host) })),
    hosts: (record.hosts ?? []).map(nameOf).sort(),
    outlived: [],
  };
}
