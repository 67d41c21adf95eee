/**
 * How one machine continues a cluster that has lost most of its config servers (`cachectl machines recover`).
 *
 * The machine gives its config server up, and founds a new control plane alone, under a higher *generation*. Other
 * machines see this on its card, and split.ts says whether they follow. Then the steps here bring the groups back. Each
 * depends only on the facts, so they may be interrupted anywhere.
 */
import type { ChangeRequest, ConfigClient } from '../../operations';
import type { Facts } from '../../operations/machines/facts';
import type { Card } from './cards';
import type { MachineRecord } from './record';
import type { Ports } from './settings';

/** The time makes the generations of two machines differ that recover without knowing of each other. */
export function newGeneration(record: MachineRecord, wallMs: number): Partial<MachineRecord> {
  const { generation: former = 0, host, overruled = [] } = record;
  const generation = Math.max(Math.max(former, ...overruled) + 1, Math.floor(wallMs));
  return { generation, peers: [host], configs: [{ host, id: 1 }], isRecovering: true };
}

/**
 * @param cards those of all machines that answer, including this one
 * @returns the next changes; null when each group that has a surviving member serves
 */
export async function recoverySteps(
  control: ConfigClient,
  { hosts, members, sizes, view }: Facts,
  cards: readonly Card[],
  ports: Ports,
): Promise<ChangeRequest[] | null> {
  const seeds = cards.flatMap(({ groups, host }) => groups.map((group) => `${host}:${ports.ofGroup(group)}`));
  if (view.groups.length === 0) return [['CLUSTER RECOVER', ...seeds, 'FORCE']];
  const silent = hosts.filter((name) => !cards.some(({ host }) => host === name));
  if (silent.length > 0) return silent.map((host) => ['MACHINE SET', host, 'STATE', 'replaced']);
  const survivors = members.filter(({ id }) => seeds.includes(id));
  if (survivors.every(({ group }) => sizes.has(group))) return null;
  const { problems = [] } = await control.read('STATUS');
  return problems.flatMap(({ command = '', 'waits-for': awaited = [] }): ChangeRequest[] => {
    const best = survivors.find(({ id }) => command.split(' ').includes(id));
    if (best === undefined || awaited.some((id) => seeds.includes(id))) return [];
    return [['GROUP FAILOVER', best.group, 'TO', best.id, 'FORCE']];
  });
}
