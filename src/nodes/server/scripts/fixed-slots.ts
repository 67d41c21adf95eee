/**
 * FixedSlots: refuses the calls of a script that need another server, if a proxy with fixed groups has sent the script.
 * In a cluster, moves/script-keys.ts does the same by the view.
 */
import { NameSet, stringOfBytes } from '../../../base';
import type { CommandArguments, CommandSpec } from '../../../commands';
import type { User } from '../../../parts/acl';
import { NON_LOCAL_KEY, placeOfCaller, type ScriptPlace } from '../../../parts/places';
import { DatabaseModes, SlotRules } from '../../../slots';
import { ALL_SLOTS, CommandSlots, UNDECLARED, type SlotTest } from '../moves/command-slots';

/** The callers of a link change with each client, and their place does not. */
const byCaller = new WeakMap<User, FixedSlots | null>();

export class FixedSlots implements SlotTest {
  private readonly slots = new CommandSlots(this, true);
  private readonly ranges: ScriptPlace['slots'];
  /** The keys of the running script. They are collected only if there are no ranges. */
  private readonly declared = new NameSet();
  private isDeclaring = false;
  private args!: CommandArguments;

  private constructor({ databases, rules, slots }: ScriptPlace) {
    this.ranges = slots?.map(([from, to]) => [from, to] as const) ?? null;
    this.slots.view = { databases: new DatabaseModes(databases), rules: new SlotRules(rules) };
  }

  /** Returns null if this line of SLOTCACHE CALLER is no place. Throws if it is an invalid one. */
  static ofCaller(caller: User): FixedSlots | null {
    if (!byCaller.has(caller)) {
      const place = placeOfCaller(caller.name);
      byCaller.set(caller, place && new FixedSlots(place));
    }
    return byCaller.get(caller)!;
  }

  /** Must be called with the EVAL or FCALL before its script starts. */
  begin(database: number, spec: CommandSpec, args: CommandArguments): void {
    if (this.ranges !== null) return;
    this.declared.clear();
    this.args = args;
    this.isDeclaring = true;
    this.slots.some(database, spec, args);
    this.isDeclaring = false;
  }

  /** The error reply for a command of the script; null if it may run. */
  reasonAgainst(database: number, spec: CommandSpec, args: CommandArguments): string | null {
    this.args = args;
    if (!this.slots.some(database, spec, args)) return null;
    return this.ranges === null
      ? `${NON_LOCAL_KEY}: ${spec.name} may need another server; with \`route\`, a script must declare all its keys.`
      : `${NON_LOCAL_KEY}: ${spec.name} needs another server; give the keys of a script one hash tag.`;
  }

  stopsAt(_database: number, slot: number, at: number): boolean {
    const { args, declared, ranges } = this;
    if (slot === ALL_SLOTS || slot === UNDECLARED) return slot === ALL_SLOTS;
    if (ranges !== null) return !ranges.some(([from, to]) => slot >= from && slot <= to);
    const key = stringOfBytes(args.buffer, args.starts[at], args.ends[at]);
    if (this.isDeclaring) declared.add(key);
    return !declared.has(key);
  }
}
