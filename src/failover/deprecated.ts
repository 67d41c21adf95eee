/**
 * Names that this module exported earlier. They still work; use the new ones.
 */
import type { FailoverInput } from './machine';
import { withHistoryEntry, type HistoryEntry, type ReplicationHistory } from './replication-history';
import type { LastSeenPosition, MemberStatus } from './report';

/** @deprecated Use `HistoryEntry`. */
export type Era = HistoryEntry;
/** @deprecated Use `ReplicationHistory`. */
export type Lineage = ReplicationHistory;
/** @deprecated Use `MemberStatus`. */
export type MemberSight = MemberStatus;
/** @deprecated Use `LastSeenPosition`. */
export type Sighting = LastSeenPosition;
/** @deprecated Use `FailoverInput`. */
export type Surroundings = FailoverInput;
/** @deprecated Use `withHistoryEntry`. */
export const withEra = withHistoryEntry;
