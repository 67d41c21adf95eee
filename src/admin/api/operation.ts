/**
 * Operation: the declaration of one request of the API. The router checks role and input by it, and writes the audit
 * entry for every method but GET. Each part of the admin has a function that returns its operations.
 */
import type { GenericSchema } from 'valibot';
import type { ClusterRecord } from '../clusters/records';

/** `auditor` is a viewer that may also read the audit log. Each of viewer, operator and admin includes the one before. */
export const ROLES = ['viewer', 'auditor', 'operator', 'admin'] as const;
export type Role = (typeof ROLES)[number];

export interface Call<Input> {
  /** The name of the account. */
  readonly by: string;
  /** The address from which the request came. */
  readonly from: string;
  /** The parts of the path that the route has in braces. */
  readonly params: Readonly<Record<string, string>>;
  readonly input: Input;
  /** Whether the account may see what belongs to this business. */
  sees(business: string): boolean;
  /** @throws Problem not-found, also for a cluster that the account may not see */
  cluster(name: string): ClusterRecord;
}

export interface Operation<Input = never> {
  /** Method and path below /api/v1, such as `POST /clusters/{cluster}/restart`. */
  readonly route: `${'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'} /${string}`;
  /** `anyone`: without a token, and with a limit on failures. */
  readonly role: Role | 'anyone';
  /** Of the JSON body; for GET, of the query, whose values are strings. */
  readonly input?: GenericSchema<unknown, Input>;
  /** A GET that shows a secret, and therefore gets an audit entry. */
  readonly isAudited?: boolean;
  /** What the audit shows of the input. By default all fields but `password`, `token` and `key`. */
  audited?(this: void, input: Input): unknown;
  /** Returns the answer: a string is sent as plain text, anything but a RawAnswer as JSON. @throws Problem */
  run(call: Call<Input>): unknown;
}

export type AnyOperation = Operation<unknown>;

/** Gives `run` the type of `input`. */
export function operation<Input>(declaration: Operation<Input>): AnyOperation {
  return declaration;
}
