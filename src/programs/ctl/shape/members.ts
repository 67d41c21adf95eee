/**
 * Which members a shape removes from a group that stays, and how. These are pure functions.
 */
import { addressOf } from '../../../net';
import type { ChangeRequest } from '../../../operations';
import { memberProblem, type MemberRow } from '../../../parts/views';
import { EXIT, Failure } from '../failure';

/** The next request for a group, or why it must wait. */
export type Removal = { readonly words: ChangeRequest; readonly text: string } | { readonly obstacle: string };

/** Returns null if no member of this group goes. A master that goes first hands over to a replica that stays. */
export function nextRemoval(members: readonly MemberRow[], replicas: number, usesOrdinals: boolean): Removal | null {
  // Unfit members go first, because otherwise a group could be left with a dead replica as its only one.
  const unfitness = (member: MemberRow): number => Number(!usesOrdinals && memberProblem(member) !== null);
  const sorted = members.toSorted(
    (a, b) => unfitness(a) - unfitness(b) || a.id.localeCompare(b.id, 'en', { numeric: true }),
  );
  const leaving = usesOrdinals ? sorted.filter(({ id }) => ordinalOf(id) > replicas) : sorted.slice(replicas + 1);
  if (leaving.length === 0) return null;
  const staying = sorted.filter((member) => !leaving.includes(member));
  const strict = members.find((member) => (member['replicas-needed'] ?? 0) > replicas);
  if (strict !== undefined) {
    const remedy = 'lower its write-quorum and min-replicas-to-write first, in a change of its own';
    throw new Failure(EXIT.refused, `${strict.id} would take no writes with ${replicas} replicas; ${remedy}`);
  }
  const master = members.find(({ role }) => role === 'master')!;
  const { group } = master;
  // A replica that goes may have the only copy of the data.
  const obstacle = firstProblem([master]);
  if (obstacle !== null) return { obstacle };
  if (!leaving.includes(master)) {
    const { id } = leaving.at(-1)!;
    return { words: ['GROUP REMOVE', group, id], text: `removed ${id} from group ${group}` };
  }
  const successor = staying.find((member) => memberProblem(member) === null)?.id;
  if (successor === undefined)
    return { obstacle: `the master ${master.id} has no successor: ${firstProblem(staying) ?? 'no member stays'}` };
  return { words: ['GROUP SWITCH', group, 'TO', successor], text: `made ${successor} the master of group ${group}` };
}

export function firstProblem(members: readonly MemberRow[]): string | null {
  const member = members.find((each) => memberProblem(each) !== null);
  return member === undefined ? null : `${member.id} ${memberProblem(member)}`;
}

function ordinalOf(id: string): number {
  const found = /^[^.]*-(\d+)(?:\.|$)/.exec(addressOf(id).host);
  if (found === null)
    throw new Failure(EXIT.refused, `the name of ${id} has no ordinal; remove it, or leave out --ordinals`);
  return Number(found[1]);
}
