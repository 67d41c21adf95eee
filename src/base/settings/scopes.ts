/**
 * Scopes: to whom a setting belongs. Each row of a data node or a proxy declares its scope with one of the functions here.
 *
 * No program has a list of names. What the config servers keep, what a spec of the platform or a flag of a machine may
 * name, and what an application may read all follow from the rows.
 */
import { assert } from '../errors';
import type { Scope, Setting } from './kinds';

export type Scoped<Row = Setting<unknown>> = Row & { readonly scope: Scope };

/** A table that satisfies this type has no row without a scope. */
export type ScopedTable = Readonly<Record<string, Scoped>>;

/** One value suits all daemons, so the config servers may keep it. They store it in plain text, and show it. */
export function ofCluster<Row extends Setting<unknown>>(row: Row): Scoped<Row> {
  assert(row.traits.sensitive !== true, 'a secret does not belong to the cluster');
  return { ...row, scope: 'cluster' };
}

/** Declares that scope for each of these rows. */
export function allOfCluster<Rows extends Record<string, Setting<unknown>>>(rows: Rows) {
  const scoped = Object.entries(rows).map(([name, row]) => [name, ofCluster(row)]);
  return Object.fromEntries(scoped) as { [Name in keyof Rows]: Scoped<Rows[Name]> };
}

/** The right value depends on the machine or the data of one daemon. It is harmless to show. */
export function ofNode<Row extends Setting<unknown>>(row: Row): Scoped<Row> {
  assert(row.traits.sensitive !== true, 'a secret is not harmless to show');
  return { ...row, scope: 'node' };
}

/** It names the files or addresses of one daemon, its place in the cluster, or who gets access. It may be a secret. */
export function ofSetup<Row extends Setting<unknown>>(row: Row): Scoped<Row> {
  return { ...row, scope: row.traits.sensitive === true ? 'secret' : 'setup' };
}

/** Like `ofSetup`, for a setting that `slotcache node` gives to its daemons. Another value would break the cluster. */
export function ofSupervisor<Row extends Setting<unknown>>(row: Row): Scoped<Row> {
  return { ...ofSetup(row), isOfSupervisor: true };
}

/** Whether the setting only tunes a daemon. Its value then gives no access, and tells nothing about files or addresses. */
export function isTuning(scope: Scope | null): boolean {
  return scope === 'cluster' || scope === 'node';
}

const REASONS = {
  cluster: null,
  node: 'depends on the machine or the data of one daemon',
  setup: 'concerns the files, addresses, access or membership of one daemon',
  secret: 'is a secret',
} satisfies Record<Scope, string | null>;

/** Returns a sentence, or null if a cluster can keep the setting. The scope is null for an unknown name. */
export function whyNotShared(name: string, scope: Scope | null): string | null {
  if (scope === null) return `${name} is not a setting that a cluster can keep`;
  return REASONS[scope] === null ? null : `${name} ${REASONS[scope]}; give it by flags or files`;
}
