/**
 * ConfigMachine: the state machine that applies the entries of the Raft log.
 *
 * An entry is JSON, `{ v, command, atMs, by, requestId }`. It has the time and the client, because applying it must not
 * read a clock. An entry with a newer format or an unknown command stops the node: if it skipped the entry, its state
 * would differ from the others for ever. So new commands are used only when all config servers know them (levels.ts).
 *
 * A request whose id already has an outcome gets that outcome again, and nothing is done. So a client that got no
 * answer may repeat its request (promise C2).
 */
import * as v from 'valibot';
import { CacheError, readJson } from '../../../base';
import type { Entry, StateMachine } from '../../../raft';
import { COMMAND_LEVELS, knownLevel } from './levels';
import type { ConfigCommand } from './records';
import { ConfigState, type Acceptance, type Refusal } from './state';
import type { ConfigEvent, Stamp } from './state-parts';

/** The state keeps many answers, and a refusal may repeat a long word. It is copied, because a slice keeps the whole. */
const ANSWER_CHARS_MAX = 4096;

/** A command as it is stored in the log. */
export interface LoggedCommand extends Stamp {
  readonly command: ConfigCommand;
  /** '' for a request without an id. */
  readonly requestId: string;
}

/** The result of an entry, for the node that proposed it. */
export interface Applied {
  /** Null if the request was carried out earlier. */
  readonly outcome: Acceptance | Refusal | null;
  /** The outcome as the text of a reply: `:17` or `-REFUSED …`. */
  readonly answer: string;
}

const FORM = 1;
const HEAD = v.looseObject({ v: v.number() });
const ENTRY = v.object({
  command: v.looseObject({ does: v.string() }),
  atMs: v.number(),
  by: v.string(),
  requestId: v.string(),
});

export class ConfigMachine implements StateMachine {
  private current = ConfigState.empty;

  /**
   * @param changed called after each change; with null if the whole state was replaced
   * @param failed called once, if an entry cannot be understood; nothing is applied after that
   */
  constructor(
    private readonly changed: (event: ConfigEvent | null) => void,
    private readonly failed: (error: CacheError) => void,
  ) {}

  private isFailed = false;

  get state(): ConfigState {
    return this.current;
  }

  apply(entry: Entry): Applied {
    const notApplied: Applied = { outcome: null, answer: '-ERR this node has stopped' };
    if (this.isFailed) return notApplied;
    let logged: LoggedCommand;
    try {
      logged = decodeCommand(entry.data);
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      this.isFailed = true;
      this.failed(new CacheError('BAD_LOG', `entry ${entry.index} of the log: ${error.message}`, { cause: error }));
      return notApplied;
    }
    return this.carryOut(logged);
  }

  snapshot(): Uint8Array {
    return Buffer.from(JSON.stringify(this.current));
  }

  /** @throws CacheError BAD_VIEW, BAD_MESSAGE */
  restore(data: Uint8Array): void {
    this.current = ConfigState.parse(Buffer.from(data.buffer, data.byteOffset, data.length).toString());
    this.changed(null);
  }

  private carryOut({ command, requestId, atMs, by }: LoggedCommand): Applied {
    const former = this.current.outcomeOf(requestId);
    if (former !== null) return { outcome: null, answer: former };
    const outcome = this.current.apply(command, { atMs, by });
    const answer = outcome.accepted
      ? `:${outcome.event.version}`
      : `-${outcome.code} ${Buffer.from(outcome.message.slice(0, ANSWER_CHARS_MAX)).toString()}`;
    if (outcome.accepted) this.current = outcome.state;
    if (requestId !== '') this.current = this.current.withOutcome(requestId, answer);
    if (outcome.accepted) this.changed(outcome.event);
    return { outcome, answer };
  }
}

export function encodeCommand({ command, atMs, by, requestId }: LoggedCommand): Uint8Array {
  return Buffer.from(JSON.stringify({ v: FORM, command, atMs, by, requestId }));
}

/** @throws CacheError BAD_MESSAGE */
function decodeCommand(data: Uint8Array): LoggedCommand {
  const text = Buffer.from(data.buffer, data.byteOffset, data.length).toString();
  const json = readJson(HEAD, text, 'the command');
  if (json.v !== FORM) throw new CacheError('BAD_MESSAGE', `it has the form ${json.v}; this version knows ${FORM}`);
  const { command, ...rest } = readJson(ENTRY, json, 'the command');
  if (!Object.hasOwn(COMMAND_LEVELS, command.does))
    throw new CacheError('BAD_MESSAGE', `this version does not know the command '${command.does}'`);
  if (command.does === 'raise-level')
    knownLevel(readJson(v.object({ level: v.number() }), command, 'the command').level);
  // Only config servers write to the log, and the command is a known one, so it has this type.
  return { command: json['command'] as ConfigCommand, ...rest };
}
