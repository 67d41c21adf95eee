import type { GenericSchema, ObjectEntries } from 'valibot';
import type { ClusterRecord } from '../clusters/records';
import type { RawAnswer } from './answers';
import { fields } from './inputs';

/** `auditor` is a viewer that may also read the audit log. Each of viewer, operator and admin includes the one before. */
export const ROLES = ['viewer', 'auditor', 'operator', 'admin'] as const;
export type Role = (typeof ROLES)[number];
/** What a route can demand. The rights to keys are given apart from the role. */
export type Right = Role | 'read-keys' | 'write-keys';

/** Who has sent a request, and what that account may see. */
export interface Requester {
  /** The name of the account. */
  readonly by: string;
  /** The address from which the request came. */
  readonly from: string;
  /** Whether the account may see what belongs to this business. */
  sees(business: string): boolean;
  /** @throws Problem not-found, also for a cluster that the account may not see */
  cluster(name: string): ClusterRecord;
}

/** One row of the table of routes. */
export class Route<Answer, Schema extends GenericSchema = GenericSchema<object>> {
  /** This field only carries the type. */
  declare readonly answer: Answer;

  constructor(
    /** A route for `anyone` needs no token, and has a limit on failed attempts. */
    readonly role: Right | 'anyone',
    readonly description: string,
    /** The schema of the JSON body; for GET that of the query, whose values are strings. */
    readonly input: Schema | null = null,
  ) {}

  /** The input has these fields and no others. */
  takes<const Entries extends ObjectEntries>(entries: Entries) {
    return this.checks(fields(entries));
  }

  checks<Input extends GenericSchema>(input: Input): Route<Answer, Input> {
    return new Route(this.role, this.description, input);
  }
}

export const anyone = <Answer>(description: string) => new Route<Answer>('anyone', description);
export const viewer = <Answer>(description: string) => new Route<Answer>('viewer', description);
export const auditor = <Answer>(description: string) => new Route<Answer>('auditor', description);
export const operator = <Answer>(description: string) => new Route<Answer>('operator', description);
export const admin = <Answer>(description: string) => new Route<Answer>('admin', description);
export const keyReader = <Answer>(description: string) => new Route<Answer>('read-keys', description);
export const keyWriter = <Answer>(description: string) => new Route<Answer>('write-keys', description);

/** A string is sent as plain text, and any other answer as JSON. @throws Problem */
type Run<Call, Answer> = (call: Call) => Answer | RawAnswer | Promise<Answer>;

/**
 * The audit log gets every request but a GET, with all fields of its input but `password`, `token` and `key`. A handler
 * with `audited` chooses what the log shows of the input, and is logged even for a GET.
 */
export type Handler<Call extends { input: unknown }, Answer> =
  Run<Call, Answer> | { readonly run: Run<Call, Answer>; readonly audited: (input: Call['input']) => unknown };
