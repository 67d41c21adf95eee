/**
 * Failpoints: deliberate bugs that tests switch on, to prove that the simulator would find them.
 *
 * Each rule of consensus and of failover that can be broken by leaving out one line calls
 * `isFailpointOn` and then leaves it out. The tests switch on one failpoint at a time, and the
 * simulator must find it within its budget of seeds (test/sim/mutants.ts).
 *
 * Only tests can switch one on: `setFailpoint` is not exported from this module, so no setting,
 * environment variable or user of the package can reach it.
 */

/** A misspelled name does not compile. Only tests read this list, so the build leaves it out. */
// prettier-ignore
export const FAILPOINTS = [
  'abandoned-copy-forgotten', 'abandoned-write-kept', 'abandoned-write-resent',
  'absent-members-ignored', 'ack-before-fsync',
  'alone-before-recorded', 'anti-flap-ignored', 'arriving-expires-by-itself', 'attestation-skips-proxies',
  'attestation-trusted', 'better-copy-destroyed', 'blocked-write-repeated', 'busy-taken-for-down',
  'closed-link-counted', 'commit-beyond-append', 'commit-old-term', 'confirmer-in-same-zone',
  'confirmer-not-awaited', 'copy-not-emptied-first',
  'crash-taken-for-power-loss', 'power-loss-keeps-standing',
  'crashed-master-in-sync', 'demoted-master-not-repointed', 'disks-forgotten', 'dispatch-ignores-view',
  'duplicate-append-acked', 'end-without-role-check', 'failover-freezes-members', 'floor-ignored',
  'flush-reaches-arriving', 'foreign-slots-served', 'forget-leases-on-new-leader', 'founder-ignores-cluster',
  'fsync-error-swallowed', 'give-before-proxies-settled', 'give-ignores-epochs', 'give-without-seal',
  'grant-forgets-epoch', 'grants-not-waited', 'hard-state-after-entries', 'held-pop-dropped',
  'hold-acked-before-drained',
  'hold-forgotten-by-new-leader', 'identity-ignored', 'ignore-term-of-reply', 'interval-blocks-silent-master',
  'lapse-destroys-replies', 'late-founder-trusted', 'late-write-runs', 'leader-counts-unsaved',
  'lease-counted-from-reply', 'lease-from-response', 'lease-read-ignores-clock', 'leftovers-forgotten',
  'leftovers-forgotten-by-new-master', 'lost-master-stays-client', 'lost-writes-block-demotion', 'lower-offset-chosen',
  'master-not-forced', 'message-before-confirmation',
  'minority-is-enough', 'mode-change-unfenced', 'move-limits-fixed', 'move-not-saved',
  'moving-keys-counted', 'named-target-ignored', 'no-check-quorum', 'no-group-lease', 'no-pre-vote',
  'own-stall-counts', 'pending-serves', 'plan-without-basis', 'promote-before-lease-expiry',
  'proxies-not-waited', 'proxy-ignores-lapsed-lease', 'proxy-reports-ignored', 'proxy-stops-without-lease',
  'queued-exec-not-judged', 'quorum-not-awaited', 'read-before-applied', 'read-before-own-term', 'read-without-quorum',
  'readiness-ignores-view', 'reads-without-lease', 'recovery-keeps-low-version', 'replay-checks-limits',
  'reply-flush-without-lease-check', 'request-applied-twice', 'request-never-ends', 'resend-ignores-mark',
  'restarted-master-goes-on', 'restarted-replica-in-sync', 'resumed-session-stays-listed', 'script-keys-unchecked',
  'seal-without-replica', 'second-failover-of-fresh-master', 'send-before-save', 'single-quorum-in-joint',
  'slots-not-held', 'snapshot-before-fsync', 'snapshot-keeps-conflicting-tail', 'source-reopens-by-timer',
  'source-stays-open', 'stale-epoch-accepted', 'stale-epoch-reply-accepted', 'stale-opinions-count',
  'stalled-proxy-reads-on', 'stop-without-hand-over', 'stranger-incarnation-accepted', 'stream-pending-dropped',
  'stuck-failover-counts', 'torn-tail-kept', 'transfer-skips-catch-up', 'truncate-on-stale-append',
  'two-changes-in-flight', 'unconfirmed-member-fences', 'unconfirmed-write-shown', 'unlinked-replica-in-sync',
  'unwritable-master-kept', 'view-acked-before-drained', 'volatile-member-awaited', 'vote-ignores-log',
  'vote-not-saved', 'vote-twice', 'wait-confirms-lost-write', 'wall-clock-lease', 'whole-moves-by-key',
] as const;

export type Failpoint = (typeof FAILPOINTS)[number];

let failpoint: Failpoint | null = null;

/** Whether this deliberate bug is switched on. Always false outside tests. */
export function isFailpointOn(name: Failpoint): boolean {
  return failpoint !== null && failpoint === name;
}

/**
 * Switches on this failpoint and switches off the previous one; null switches off all. Tests import
 * this file directly.
 */
export function setFailpoint(name: Failpoint | null): void {
  failpoint = name;
}
