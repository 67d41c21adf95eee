/**
 * The differences between what is wanted and what a machine can do, in words for the operator. These are pure functions.
 */
import { join } from 'node:path';
import { MINUTE_MS } from '../../base';
import { lackOf, orLighten } from '../../operations/machines/capacity';
import type { Facts } from '../../operations/machines/facts';
import { hostNamed, on, type Layout } from '../../operations/machines/layout';
import { holds, SAME_SIZE } from '../../operations/machines/memory';
import { nextMasterOf, without, zoneArrivalOf, type Plan } from '../../operations/machines/placement';
import { bytesText, durationText, shellWord } from '../../parts/documents';
import { CLOCK_REMEDY, type Trouble } from '../../parts/views';
import { holdingsText, silenceText } from '../ctl/status/outage';
import type { Card } from './cards';
import type { DaemonFault } from './daemons';
import type { Site } from './site';

type MachineTime = Pick<Card, 'host' | 'wallMs'>;

/** Cards are some seconds old when they are compared. */
const CLOCKS_APART_MS_MAX = 5 * MINUTE_MS;

/** The members that find no place. */
export function* placementTroubles(layout: Layout, plan: Plan): Iterable<Trouble> {
  const { configs, draining, members } = layout;
  if (plan.short.length > 0) yield { kind: 'few-members', id: '', ...lackOf(layout, plan.short[0]) };
  const arrival = layout.restoresPlacement === true ? zoneArrivalOf(layout, members) : null;
  if (arrival !== null && !layout.isMoving) {
    const remedy = `Wait until ${arrival.host} has a copy, and mend the other problems.`;
    yield { kind: 'one-zone', id: '', problem: sharedZoneText(arrival.group), remedy };
  }
  for (const id of draining.filter(
    (host) => hostNamed(layout, host) && on([...members, ...configs], host).length > 0,
  )) {
    const stuck = without(layout, [id]).short.at(0);
    const { problem, remedy } =
      stuck === undefined
        ? { problem: 'Its daemons move to other machines.', remedy: 'Wait, and mend the other problems.' }
        : lackOf(layout, stuck);
    yield { kind: 'draining', id, problem, remedy: `${remedy} 'slotcache machines add ${id}' ends the drain.` };
  }
}

/** A cluster that has grown from one machine has no replicas, although nobody has chosen that. */
export function* replicaTroubles({ options }: Site, { draining, groups, hosts, replicas }: Layout): Iterable<Trouble> {
  if (replicas > 0 || hosts.length - draining.length < 3 || options.wantsNoReplicas) return;
  const remedy = `Run 'slotcache shape --groups ${groups} --replicas 2'. Add a machine if that does not fit. If you want no copies, give all machines --replicas 0.`;
  yield {
    kind: 'no-failover',
    id: '',
    problem: 'No group has a replica, so a lost machine takes its keys along.',
    remedy,
  };
}

/** A lost machine is one finding already, so what else there is to say about it is a note. */
export function placementNotes(layout: Layout): string[] {
  const { configs, draining, lost, members } = layout;
  const empty = draining.filter((host) => on([...members, ...configs], host).length === 0);
  const kept = lost.flatMap((host) => {
    const { short } = without({ ...layout, isMoving: false }, [host]);
    const stuck = on(members, host).find(({ group }) => short.includes(group));
    if (stuck === undefined) return [];
    const { problem, remedy } = lackOf(layout, stuck.group);
    return `The copies of ${host} are not rebuilt. ${problem} ${remedy}`;
  });
  return [
    ...kept,
    ...driftNotes(layout),
    ...empty.map((host) => `${host} runs only its proxy. 'slotcache machines remove ${host}' ends that too.`),
  ];
}

/** With `restore-placement 0`, the machines only note what they would change. */
function driftNotes(layout: Layout): string[] {
  if (layout.restoresPlacement === true || layout.isMoving) return [];
  const arrival = zoneArrivalOf(layout, layout.members);
  const heir = nextMasterOf(layout);
  return [
    arrival && sharedZoneText(arrival.group),
    heir && `${heir.host} has fewer masters than it could have.`,
  ].flatMap((drift) =>
    drift === null ? [] : `${drift} 'slotcache settings set restore-placement 1' mends that, now and later.`,
  );
}

function sharedZoneText(group: number): string {
  return `Group ${group} has several members in one zone, and none in another that has room.`;
}

/** @param promisedBytes the limits of all data nodes of this machine */
export function* memoryTroubles(
  { dataBytes, host: id, spareBytes }: Site,
  layout: Layout,
  promisedBytes: number,
): Iterable<Trouble> {
  const planned = hostNamed(layout, id);
  if (planned === undefined || promisedBytes <= SAME_SIZE * dataBytes + spareBytes) return;
  const hasShrunk = planned.dataBytes > SAME_SIZE * dataBytes;
  // While slots move, the groups that give and those that take both have room for them.
  if (layout.isMoving && !hasShrunk) return;
  const problem = `${id} has ${bytesText(dataBytes)} for data nodes, but they keep limits of ${bytesText(promisedBytes)}, so that no key is evicted. It may run out of memory.`;
  const accept = `let the cluster shrink with 'slotcache machines add ${id}'`;
  const fits = holds(layout, { ...planned, dataBytes }, layout.members);
  const relief = orLighten(layout, { ...planned, dataBytes }, hasShrunk ? ` and then ${accept}` : '');
  const other = hasShrunk && fits ? `, or ${accept}` : relief;
  yield { kind: 'machine-small', id, problem, remedy: `Give it more memory (see --memory-limit)${other}.` };
}

/** Whether most machines have another time than this one. @param cards with its own */
export function hasWrongClock(host: string, cards: readonly MachineTime[]): boolean {
  const { apart, count } = compareClocks(host, cards);
  return 2 * apart.length > count;
}

/** If there is no majority, all machines report it. */
export function clockTrouble(id: string, cards: readonly MachineTime[]): Trouble | null {
  const { apart, count } = compareClocks(id, cards);
  if (2 * apart.length < count) return null;
  const [{ aheadMs, host }] = apart;
  const doubt = count === 2 ? ' No third machine answers, so either may be the wrong one.' : '';
  const problem = `The clock of ${id} is ${durationText(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead of' : 'behind'} that of ${host}.${doubt} It takes no backups meanwhile.`;
  return { kind: 'clock-differs', id, problem, remedy: CLOCK_REMEDY };
}

function compareClocks(own: string, cards: readonly MachineTime[]) {
  const ownMs = on(cards, own)[0].wallMs!;
  const all = cards.flatMap(({ host, wallMs }) => (wallMs === undefined ? [] : { host, aheadMs: ownMs - wallMs }));
  return { count: all.length, apart: all.filter(({ aheadMs }) => Math.abs(aheadMs) > CLOCKS_APART_MS_MAX) };
}

/** A folder may be given up only while the cluster has what is in it. */
export function daemonTrouble({ host, options }: Site, facts: Facts | null, fault: DaemonFault): Trouble {
  const { error, group, id, port } = fault;
  const folder = join(options.dir, 'nodes', id);
  const hasCopy =
    id === 'config'
      ? on(facts?.configs ?? [], host).some(({ isUp }) => !isUp)
      : facts?.members.some(
          (each) => each.group === group && each.isMaster && each.host !== host && facts.sizes.has(group),
        );
  const isDiskFull = /ENOSPC|no space left/i.test(error);
  const afresh = ` If its files are damaged, run 'rm -r ${shellWord(folder)}' there: the other machines have its data.`;
  return {
    kind: 'daemon-fails',
    id: `${host}:${port}`,
    problem: `The daemon ${id} of ${host} fails: ${error.replace(/\.?$/, '.')}`,
    remedy: `Remove that cause on ${host}; the log is ${folder}/node.log.${hasCopy && !isDiskFull ? afresh : ''}`,
  };
}

/** What cachectl shows on this machine while the config servers do not answer. */
export function outageText({ host, ports }: Site, cards: readonly Card[], silent: readonly string[]): string {
  const [{ groups }] = on(cards, host);
  if (silent.length > 0)
    return silenceText(silent, cards, groups.length === 0 ? null : `${host}:${ports.ofGroup(groups[0])}`);
  const empty = cards.filter((card) => card.groups.length === 0).map((card) => card.host);
  const [holder] = [...cards].sort((a, b) => b.groups.length - a.groups.length);
  const remedy =
    empty.length > 0 && holder.groups.length > 0
      ? `If ${empty.join(' and ')} have started without their disks, stop them, mount those, and start them. If the disks are lost, run 'slotcache machines recover --force' on ${holder.host}. Do not empty its directory.`
      : `If that lasts, open port ${ports.peer} between them, and read nodes/config/node.log on each.`;
  return `All machines answer. ${holdingsText(cards)}.\n${remedy}`;
}
