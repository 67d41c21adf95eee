/**
 * Action: the declaration of one change that the console can make. Its dialog, its entry in the palette and its command for
 * cachectl are made from it. A test runs each command, and compares the requests.
 */
import type { Right, WantedChange } from '../../src/platform/admin';
import { api, CONTROL_WORDS, type ApiRequest, type ControlVerb } from '../../src/platform/api';

/** By the names of the fields. '' is a field that is left out; a checked box is `yes`. */
export type Values = Readonly<Record<string, string>>;

export interface Field {
  /** For an option, also its name in the command. */
  readonly name: string;
  readonly label: string;
  /** `cluster`: the option `--cluster`, before the verb. `secret`: never part of the command. */
  readonly place: 'argument' | 'option' | 'cluster' | 'secret';
  /**
   * `words` are separated by blanks. `lines` are values of a repeated option. A `time` is in UTC, as in RFC 3339.
   * Each choice of a `flag` is an option of its own, such as `--later`.
   */
  readonly kind?: 'number' | 'check' | 'words' | 'lines' | 'file' | 'time' | 'flag';
  readonly choices?: readonly string[] | 'clusters' | 'hosts';
  /** A title and a sentence for each choice. With them, the choices are radio buttons. */
  readonly meanings?: Readonly<Record<string, readonly [title: string, text: string]>>;
  readonly hint?: string;
  /** Whether cachectl asks for this secret only after a flag with its name. */
  readonly hasFlag?: boolean;
  readonly isRequired?: boolean;
  /** What it means to leave the field empty. */
  readonly placeholder?: string;
}

export interface Action<Answer = unknown> {
  /** The verb of cachectl that does the same. */
  readonly verb: string;
  /** Options that its command always has. */
  readonly flags?: readonly string[];
  /** Verb and object: the title of the dialog, and the text of its button. */
  readonly title: string;
  /** The consequence. */
  readonly text: string;
  /** By default `operator`. */
  readonly role?: Right;
  readonly fields: readonly Field[];
  readonly request: (values: Values) => ApiRequest<Answer>;
  /** For an action that adds with a request that would also change: the field with the name, and the request that lists those in use. */
  readonly unique?: readonly [field: string, list: (values: Values) => ApiRequest<readonly { name: string }[]>];
  /** The request changes nothing, and returns this for a second look. */
  readonly review?: 'plan' | 'drill' | 'rebalance' | 'adoption' | 'change';
  /** The field whose value must be typed again, because the action cannot be undone or disturbs clients. */
  readonly confirm?: string;
  /** The dialog that opens next, for the same values. */
  readonly followedBy?: Action;
  /** The user is logged out afterwards, and is told this. */
  readonly logoutText?: string;
  /** What to announce when it is done, although it opens another address. */
  readonly success?: string;
  /** The work goes on after the answer. So the dialog announces nothing, and the page says when it has ended. */
  readonly endsLater?: boolean;
  /** The answer is a ticket, with which the file of the dialog is uploaded, or else one is downloaded. */
  readonly isTransfer?: boolean;
  /** What to show of the answer. Without it the dialog closes. */
  result?(this: void, answer: Answer): string;
  /** The address to open afterwards. */
  next?(this: void, answer: Answer, values: Values): string;
}

type Details = Partial<Omit<Field, 'name' | 'label'>>;

export function argument(name: string, label: string, details: Details = {}): Field {
  return { name, label, place: 'argument', isRequired: true, ...details };
}

export function option(name: string, label: string, details: Details = {}): Field {
  return { name, label, place: 'option', ...details };
}

export const CLUSTER = argument('cluster', 'Cluster', { choices: 'clusters' });

/** Gives `result` and `next` the type of the answer to the request. */
export function action<Answer>(declaration: Action<Answer>): Action<Answer> {
  return declaration;
}

/** An action that goes to the config servers of a cluster. Its fields are the arguments and options of its verb. */
export function control(declaration: Omit<Action<{ reply: unknown }>, 'request'> & { verb: ControlVerb }): Action {
  const { fields, review, verb } = declaration;
  const request = (values: Values): ApiRequest => {
    const args: string[] = [];
    const options: Record<string, string | boolean> = {};
    for (const { kind, name, place } of fields.filter((field) => values[field.name] !== '')) {
      if (place === 'option')
        options[name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase())] = kind === 'check' || values[name];
      else args.push(...(kind === 'words' ? wordsOf(values[name]) : [values[name]]));
    }
    if (review === 'change')
      return api('POST /changes', { verb: verb as WantedChange['verb'], args, options, dryRun: true });
    const words = CONTROL_WORDS[verb](args, options);
    return api('POST /clusters/{cluster}/control', { cluster: values['cluster'], words });
  };
  return { ...declaration, fields: [{ ...CLUSTER, place: 'cluster' }, ...fields], request };
}

export function wordsOf(text: string): string[] {
  return text.match(/\S+/g) ?? [];
}

const UNIT_MS: Readonly<Record<string, number>> = { m: 60_000, h: 3_600_000, d: 86_400_000 };

export function durationMsOf(text: string): number {
  return parseInt(text) * UNIT_MS[text.at(-1)!];
}

export function linesOf(text: string): string[] {
  return text.split('\n').flatMap((line) => line.trim() || []);
}

/** The fields that are not empty. */
export function given(values: Values): Record<string, string> {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== ''));
}

/** A value for each field of the action and for no other, without blanks around it. */
export function completed({ fields }: Action, values: Partial<Values>): Values {
  const valueOf = ({ name, place }: Field): string =>
    place === 'secret' ? (values[name] ?? '') : (values[name] ?? '').trim();
  return Object.fromEntries(fields.map((field) => [field.name, valueOf(field)]));
}
