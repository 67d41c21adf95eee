/**
 * Plan: a change of a cluster as a value. It names every host, port and slot, so a task that runs it decides nothing.
 */
import type { DatabaseMode, DualWriteMode } from '../../../slots';
import type { ClusterSpec, NodeRecord } from '../clusters/records';

export interface SlotTransfer {
  /** The slots as text, such as `0-15,40`. */
  readonly slots: string;
  readonly from: number;
  readonly to: number;
}

export interface Undo {
  readonly atMs: number;
  /** A pattern as for SCAN; null for all keys. */
  readonly pattern: string | null;
  readonly databases?: readonly number[] | undefined;
  readonly pass?: 'earlier' | 'later' | undefined;
  readonly ofRestore?: boolean;
  readonly onlyMissing?: boolean;
  readonly flushes: boolean;
  readonly isForced: boolean;
  /** Names the process that has made the preview, and has its changes. */
  readonly preview?: string;
}

export interface ModeChange {
  readonly database: number;
  readonly from: DatabaseMode;
  readonly to: DatabaseMode;
  /** The group of an empty database that becomes whole. By default the config servers choose it. */
  readonly group?: number;
}

/** The fields of each kind of step. Nodes are named by their ids. tasks/steps/ has what they do. */
export interface StepFields {
  start: { readonly nodes: readonly string[] };
  configure: { readonly nodes: readonly string[] };
  share: object;
  await: { readonly nodes: readonly string[] };
  restart: { readonly node: string };
  drain: { readonly node: string };
  retire: { readonly node: string };
  remove: { readonly nodes: readonly string[] };
  bind: { readonly nodes: readonly string[] };
  unbind: { readonly nodes: readonly string[] };
  /** Data nodes of one group, or a config server. */
  join: { readonly nodes: readonly string[] };
  leave: { readonly nodes: readonly string[]; readonly successor: string };
  spread: { readonly groups: readonly number[]; readonly rules: readonly string[] };
  'move-slots': { readonly transfers: readonly SlotTransfer[] };
  'set-mode': ModeChange;
  /** Sets `move-may-evict` of the control plane, which had the other value. */
  'allow-eviction': { readonly isAllowed: boolean };
  'back-up': { readonly isScheduled?: boolean };
  restore: { readonly backup: string };
  'check-backup': { readonly backup: string; readonly flushes?: boolean; readonly isForced?: boolean };
  /** Loads keys and functions into a cluster that is in use. */
  'restore-data': { readonly backup: string; readonly flushes: boolean; readonly isForced?: boolean };
  /** Brings keys back from the history of the data nodes. */
  'go-back': Undo;
  /** Fails if a new cluster has evicted keys of its backup. */
  'check-keys': object;
  certify: object;
  restrict: object;
  'new-password': { readonly graceMs: number };
  'offer-secret': object;
  'use-secret': object;
  'drop-secret': object;
  check: object;
  /** The other server, and the options as words of DUALWRITE. The login is `importAccess` of the cluster. */
  'update-import': { readonly addresses: readonly string[]; readonly options: readonly string[] };
  'begin-import': StepFields['update-import'] & { readonly external: 'source' | 'target' };
  'verify-import': object;
  'switch-import': { readonly mode: DualWriteMode; readonly ignoresWriters?: boolean };
  'stop-import': { readonly isForced: boolean };
}

export type Step<Does extends keyof StepFields = keyof StepFields> = {
  [Each in Does]: { readonly does: Each; readonly text: string } & StepFields[Each];
}[Does];

export interface AddedNode {
  readonly node: NodeRecord;
  readonly isMaster: boolean;
  /** The score of its host, from 0 to 100. `parts` has the reasons for it. */
  readonly score: number;
  readonly parts: Readonly<Record<string, number>>;
  readonly alternates: readonly { readonly host: string; readonly score: number }[];
}

export interface Plan {
  /** A hash of all else. It becomes the id of the task. */
  readonly id: string;
  readonly kind:
    | 'create'
    | 'change'
    | 'move'
    | 'restart'
    | 'backup'
    | 'restore'
    | 'undo'
    | 'delete'
    | 'rotate-password'
    | 'rotate-secret'
    | 'import'
    | 'end-import';
  readonly plannedAtMs: number;
  /** The generation of the cluster that the plan fits, or 0 for a new cluster. */
  readonly generation: number;
  readonly before: ClusterSpec | null;
  readonly spec: ClusterSpec;
  readonly changes: readonly string[];
  readonly added: readonly AddedNode[];
  /** Ids of the nodes that go away. */
  readonly leaving: readonly string[];
  /** Ids of the leaving and added nodes that move first, to make room for the others. */
  readonly makingRoom?: readonly string[];
  /** The list is empty if there is nothing to do. */
  readonly steps: readonly Step[];
  readonly warnings: readonly string[];
}
