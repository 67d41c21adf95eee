/**
 * DualWrite: the part of a view that describes a move between this cluster and an *external* Redis.
 *
 * Proxies send all commands to one side, the *primary*. A mirror copies its changes to the other side, the *secondary*.
 * The source of the move is primary at first, and `mode` exchanges the roles.
 */
import { GROUP_ID_MAX, makeGroup, refuse, type Group } from './groups';
import type { SlotRange } from './view-text';

export const DUAL_WRITE_MODES = ['source-first', 'target-first'] as const;
export type DualWriteMode = (typeof DUAL_WRITE_MODES)[number];

/**
 * `starting`: mirror and proxies check the external server, and nothing has changed yet. In the last three, proxies hold
 * all commands: until the mirror has copied everything (`switching`), or until it has lost its lease.
 */
export const DUAL_WRITE_PHASES = ['starting', 'running', 'switching', 'forcing', 'stopping'] as const;

/** The ways in which a mirror learns of changes, best first. `none` is a plain copy, and is used only on request. */
export const FEEDS = ['replication', 'tracking', 'notifications', 'none'] as const;
export type FeedName = (typeof FEEDS)[number];

/** The kinds of external server that have more than one address. */
export const EXTERNAL_KINDS = ['sentinel', 'cluster'] as const;

/** Where an external server is. */
export interface ExternalTarget {
  /** Host and port are those that the user gave. */
  readonly host: string;
  readonly port: number;
  /** It is absent if that address has all keys. */
  readonly kind?: (typeof EXTERNAL_KINDS)[number];
  /** The name of the master at its Sentinels. */
  readonly masterName?: string;
  /** Further Sentinels or nodes, as host:port. They are asked for the masters if the first address is lost. */
  readonly seeds?: readonly string[];
}

export interface DualWrite extends ExternalTarget {
  /** Random; the same from start to stop. */
  readonly id: string;
  /** The feed that the user has chosen for the external server. Without it, the first that works is used. */
  readonly feed?: FeedName;
  /** Whether keys of types that the other side lacks are left out. */
  readonly skipsUnknownKeys?: boolean;
  /** User, password and TLS for the external server, sealed (external/access.ts). Without it, settings give them. */
  readonly access?: string;
  /** Whether TLS checks the name of the external server. An upgrade must not stop a dual write that began without. */
  readonly checksName?: boolean;
  /** The part that the external server has in the move. */
  readonly external: 'source' | 'target';
  /** Whether the target may have keys at the start. They are replaced. */
  readonly isForced: boolean;
  readonly mode: DualWriteMode;
  readonly phase: (typeof DUAL_WRITE_PHASES)[number];
  /** The run id of the only mirror that gets a lease; '' for none. */
  readonly mirror: string;
  /** Grows when a mirror is assigned. */
  readonly epoch: number;
  /** The number of the last verification that was requested. */
  readonly verification: number;
  /** The version of the view in which any of this last changed. */
  readonly version: number;
}

export function isExternalPrimary({ external, mode }: DualWrite): boolean {
  return (external === 'source') === (mode === 'source-first');
}

/** Whether proxies send commands to the external server. */
export function routesOutside(dualWrite: DualWrite | null): boolean {
  return dualWrite !== null && dualWrite.phase !== 'starting' && isExternalPrimary(dualWrite);
}

export function holdsCommands(dualWrite: DualWrite | null): boolean {
  return dualWrite !== null && dualWrite.phase !== 'starting' && dualWrite.phase !== 'running';
}

/**
 * The external server as a group. Its number is above those of all owners of slots, so that a SCAN cursor shows its side.
 * @throws CacheError BAD_VIEW
 */
export function externalGroupOf({ host, port }: DualWrite, slots: readonly SlotRange[]): Group {
  const id = Math.max(0, ...slots.map(([, , group]) => group)) + 1;
  if (id > GROUP_ID_MAX) refuse(`group ${GROUP_ID_MAX} cannot own slots during a dual write`);
  return makeGroup({ id, epoch: 0, members: [{ host, port, zone: '', role: 'master' }] });
}
