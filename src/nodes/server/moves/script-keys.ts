/**
 * ScriptKeys: watches the keys that a script uses without having declared them.
 *
 * A script runs at the owner of its declared keys. A key of another slot is there only by chance, and a move would
 * separate the two, so the config servers are told of such a use. If the slot belongs to another group already, the
 * script would miss the key or write a stray. That is an error.
 * KEYS, FLUSHDB and the like use all slots, unless a pattern confines them to one.
 */
import { isFailpointOn, quote } from '../../../base';
import type { CommandArguments, CommandSpec } from '../../../commands';
import { GROUP_NONE, NO_HOME, SLOT_COUNT, type ClusterView } from '../../../slots';
import { NON_LOCAL_KEY } from '../../../parts/places';
import { CrossSlotUses } from '../../../parts/views';
import type { DataNode } from '../data-node';
import type { Session } from '../session';
import { ALL_SLOTS, CommandSlots, UNDECLARED, type SlotTest } from './command-slots';

const SHOWN_BYTES_MAX = 64;

export class ScriptKeys implements SlotTest {
  /** The number of commands of scripts that were refused because they need another group. */
  refusals = 0;
  readonly uses: CrossSlotUses;
  private readonly slots = new CommandSlots(this, true);
  private isInGroup = false;
  /** By slot: 1 if another group owns it. */
  private readonly foreign = new Uint8Array(SLOT_COUNT);
  private isAnyForeign = false;

  /** The number of the running script. A slot that it has declared has this number in `declaredBy`. */
  private number = 0;
  private readonly declaredBy = new Float64Array(SLOT_COUNT);
  private name = '';
  private firstKey: string | null = null;
  private firstDatabase = 0;
  /** A proxy has sent the script by owners that this node does not know yet, so its keys cannot be judged. */
  private isViewOutdated = false;
  private declaresForeign = false;
  /** The command that is being looked at. Its arguments are null while the script declares its keys. */
  private spec!: CommandSpec;
  private args: CommandArguments | null = null;
  /** Where `stopsAt` has found a key of another group. */
  private readonly found = { database: 0, at: 0 };

  constructor(private readonly node: Pick<DataNode, 'controlPlane' | 'clusterClients' | 'keyspace' | 'slotGate'>) {
    this.uses = new CrossSlotUses((words) => node.controlPlane!.ask(words, () => undefined));
  }

  /** Not while a script runs. */
  follow(view: ClusterView, group: number): void {
    this.slots.view = view;
    this.uses.follow(view);
    this.isInGroup = group !== GROUP_NONE;
    this.foreign.fill(0);
    for (const [from, to, owner] of view.ranges()) if (owner !== group) this.foreign.fill(1, from, to + 1);
    this.isAnyForeign = this.foreign.includes(1);
  }

  /** Must be called with the EVAL or FCALL before its script starts. */
  begin(session: Session, spec: CommandSpec, args: CommandArguments, name: string, firstKey: string | null): void {
    this.number++;
    this.name = name;
    this.firstKey = firstKey;
    this.firstDatabase = session.database.index;
    this.declaresForeign = false;
    this.args = null;
    this.slots.some(this.firstDatabase, spec, args);
    this.isViewOutdated = this.declaresForeign && this.node.slotGate?.isAhead(session) === true;
  }

  /** The error reply for a command of the script; null if it may run. */
  reasonAgainst(session: Session, database: number, spec: CommandSpec, args: CommandArguments): string | null {
    const { clusterClients, slotGate } = this.node;
    this.spec = spec;
    this.args = args;
    if (!this.isInGroup || this.isViewOutdated || !this.slots.some(database, spec, args))
      return (
        slotGate?.reasonInScript(database, spec, args) ?? clusterClients?.reasonInScript(session, spec, args) ?? null
      );
    this.refusals++;
    return `${NON_LOCAL_KEY}: ${this.commandText(this.found.at)} needs another group; ${this.remedy}.`;
  }

  stopsAt(database: number, slot: number, at: number): boolean {
    if (this.args === null) return this.declare(slot);
    if (slot !== ALL_SLOTS && this.declaredBy[slot] === this.number) return false;
    if (isFailpointOn('script-keys-unchecked')) return false;
    const divided = this.isDivided(database) ? database : this.firstDatabase;
    const isForeign = slot === ALL_SLOTS ? this.isAnyForeign : this.foreign[slot] === 1;
    // No move can break a use that is refused already, so such a use must not prevent one.
    if (!isForeign && this.isDivided(divided) && this.uses.isNew(divided, 'script'))
      this.uses.note(divided, 'script', this.example(at));
    this.found.database = divided;
    this.found.at = at;
    return isForeign;
  }

  private declare(slot: number): false {
    if (slot === UNDECLARED) return false;
    this.declaredBy[slot] = this.number;
    this.declaresForeign ||= this.foreign[slot] === 1;
    return false;
  }

  private isDivided(database: number): boolean {
    return this.node.keyspace.isDatabaseIndex(database) && this.slots.view.databases.homeOf(database) === NO_HOME;
  }

  private get remedy(): string {
    const { database } = this.found;
    return this.isDivided(database)
      ? `'slotcache databases set ${database} whole' keeps all keys together`
      : `'slotcache databases move' brings whole databases together`;
  }

  private example(at: number): string {
    const { firstKey, name } = this;
    const declared =
      firstKey === null ? 'no key' : shown(Buffer.from(firstKey.slice(0, SHOWN_BYTES_MAX + 1), 'latin1'));
    return `script ${name.slice(0, SHOWN_BYTES_MAX)} declares ${declared} and calls ${this.commandText(at)}`;
  }

  private commandText(at: number): string {
    const { buffer, ends, starts } = this.args!;
    return at === 0 ? this.spec.name : `${this.spec.name} ${shown(buffer.subarray(starts[at], ends[at]))}`;
  }
}

function shown(key: Uint8Array): string {
  return quote(key.subarray(0, SHOWN_BYTES_MAX)) + (key.length > SHOWN_BYTES_MAX ? '...' : '');
}
