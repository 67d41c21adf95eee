/**
 * addresses: keeps a cluster reachable while its load balancers change.
 *
 * dns-name.ts has what a DNS name demands of a plan. The Announcer tells `address-hook` which entrances serve, and
 * Retirement removes a replaced load balancer when its clients have left. Both work outside of tasks, because they may
 * wait for days, and an open task would block every other change of the cluster.
 */
import { Table } from '../store';

export interface Entrance {
  readonly node: string;
  readonly address: string;
  readonly port: number;
  readonly zone: string;
}

/** What the hook gets. It has the whole state, so it may be repeated, and replaces all earlier messages. */
export interface AddressMessage {
  readonly cluster: string;
  readonly business: string;
  /** A newer message has a higher one. */
  readonly serial: number;
  /** The DNS name without its port. */
  readonly dnsName: string | null;
  /** The list is empty only if the cluster was deleted. */
  readonly addresses: readonly Entrance[];
  /** What earlier messages have named, and the hook may not have removed yet. */
  readonly removed: readonly Entrance[];
  readonly removedDnsNames: readonly string[];
}

export interface Announcement {
  readonly message: AddressMessage;
  /** The hash of the setting. Another hook gets the message again. */
  readonly hookHash: string;
  readonly isConfirmed: boolean;
  /** When the hook confirmed it; until then, when the oldest unconfirmed change happened. */
  readonly sinceMs: number;
}

/** The last message about each cluster. A row outlives its cluster until the hook has confirmed the deletion. */
export const ANNOUNCEMENTS = new Table<Announcement>('announcements');
