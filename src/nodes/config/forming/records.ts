/**
 * What the state and the log have about nodes that join by themselves. The commands need level 1.
 */
import * as v from 'valibot';
import { FLAG, TRUE_OR_MISSING, type Parsed } from '../../../base';
import type { DatabaseMode, MemberParts } from '../../../slots';
import type { ClusterSettings } from '../state/cluster-settings';

/** The wanted size of the cluster. It limits who may join, and removes nobody. */
export type Shape = Parsed<typeof SHAPE>;
export const SHAPE = v.object({
  /** The groups are numbered from 1 to this. */
  groups: v.number(),
  /** The replicas of each group; null for any number. */
  replicas: v.nullable(v.number()),
  /** Whether groups were added that may not have their share of the slots yet. */
  needsRebalance: TRUE_OR_MISSING,
});

/** A cache-server that was removed from its group. */
export type FormerMember = Parsed<typeof FORMER_MEMBER>;
export const FORMER_MEMBER = v.object({
  /** `host:port`, as it was in the view. */
  id: v.string(),
  group: v.number(),
  /** The id of the node, which stays with its directory; '' if it was not known. */
  node: v.string(),
  /** The keys of a replica were only a copy. */
  wasReplica: FLAG,
  /** Whether this address may join the group again, because the shape has grown since or an operator has said so. */
  mayReturn: FLAG,
});

export interface Joiner {
  readonly group: number;
  readonly member: MemberParts;
  readonly runId: string;
}

/** What the settings of a config server say about a new cluster. */
export interface InitialCluster {
  /** Null if the slots are left to an operator. */
  readonly shape: Shape | null;
  readonly modes: readonly { readonly database: number; readonly mode: DatabaseMode }[];
  readonly settings: Partial<ClusterSettings>;
}

export type FormingCommand =
  | { readonly does: 'set-shape'; readonly shape: Shape; readonly isInitial?: true }
  | { readonly does: 'note-balance'; readonly groups: number }
  | { readonly does: 'drop-group'; readonly group: number }
  /** Adds members, and their groups if those do not exist. */
  | { readonly does: 'join-members'; readonly joiners: readonly Joiner[] }
  /** Does the same, and spreads the slots over `owners`. It is one command, so that no write comes before the modes. */
  | (InitialCluster & {
      readonly does: 'form-cluster';
      readonly shape: Shape;
      readonly joiners: readonly Joiner[];
      readonly owners: readonly number[];
    })
  | { readonly does: 'readmit'; readonly memberId: string }
  | { readonly does: 'set-zone'; readonly memberId: string; readonly zone: string };

/** The level of each command; see state/levels.ts. */
export const FORMING_COMMAND_LEVELS: Readonly<Record<FormingCommand['does'], number>> = {
  'set-shape': 1,
  'note-balance': 1,
  'drop-group': 1,
  'join-members': 1,
  'form-cluster': 1,
  readmit: 1,
  'set-zone': 1,
};

export function isFormingCommand(command: { readonly does: string }): command is FormingCommand {
  return Object.hasOwn(FORMING_COMMAND_LEVELS, command.does);
}

/** The command as the event log shows it. */
export function formingCommandText(command: FormingCommand): string {
  switch (command.does) {
    case 'set-shape':
      return `SHAPE SET ${shapeText(command.shape)}`;
    case 'note-balance':
      return `SHAPE BALANCED ${command.groups}`;
    case 'drop-group':
      return `SHAPE DROP ${command.group}`;
    case 'join-members':
      return command.joiners
        .map(({ group, member }) => `GROUP JOIN ${group} ${member.host}:${member.port} ROLE ${member.role}`)
        .join(', ');
    case 'form-cluster':
      return `CLUSTER FORM ${shapeText(command.shape)} (slots to ${command.owners.join(' ')})`;
    case 'readmit':
      return `NODE ADMIT ${command.memberId}`;
    case 'set-zone':
      return `NODE ZONE ${command.memberId} ${command.zone}`;
  }
}

function shapeText({ groups, replicas }: Shape): string {
  return replicas === null ? String(groups) : `${groups} REPLICAS ${replicas}`;
}

export function isSameShape(one: Shape, other: Shape): boolean {
  return one.groups === other.groups && one.replicas === other.replicas;
}
