/**
 * A *draft* is the key at the secondary under which a value is built. RENAME then gives it its real name, so both must be
 * in one slot. The name ends with a mark, by which a later mirror finds it. A draft also expires, in case none comes.
 */
import { NEW_CLUSTER_RULES, SlotRules } from '../../../slots';
import { databaseOf } from '../key-name';
import type { Mirror } from '../mirror';
import type { Pair } from './pair';

export const DRAFT_LIFE_MS = 60_000;
const USUAL_RULES = new SlotRules(NEW_CLUSTER_RULES);

export function draftMark({ dualWrite }: Mirror): string {
  return `:slotcache-draft-${dualWrite.id}`;
}

/** Chooses the draft for a key, and deletes what an earlier attempt has left there. */
export async function openDraft(pair: Pair, mark: string): Promise<Buffer> {
  const { key, secondary, value } = pair;
  const database = databaseOf(value.name);
  const around = (before: string, after = ''): Buffer =>
    Buffer.concat([Buffer.from(before), key, Buffer.from(after + mark)]);
  const slotOf = (name: Buffer): number => secondary.slotOf(database, name) ?? USUAL_RULES.slotOf(name, 0, name.length);
  const slot = slotOf(key);
  const plain = [around(''), around('{', '}')];
  let draft = plain.find((name) => slotOf(name) === slot);
  for (let tag = 0; draft === undefined; tag++)
    if (slotOf(Buffer.from(`{${tag}}`)) === slot) draft = around(`{${tag}}`);
  // One address may be a proxy with slots of its own. Only a trial shows which names it keeps together.
  for (const name of secondary.slotOf(database, key) === null ? [draft, ...plain] : []) {
    const [removed] = await pair.ask(secondary, [['UNLINK', name]]);
    if (removed instanceof Error) continue;
    const [outcome] = await pair.ask(secondary, [['RENAMENX', name, key]]);
    if (outcome instanceof Error && /no such key/i.test(outcome.message)) return name;
  }
  const [removed] = await pair.ask(secondary, [['UNLINK', draft]]);
  if (removed instanceof Error) throw removed;
  return draft;
}
