/**
 * The credentials in the record of a cluster.
 *
 * Applications log in as `default`, a user in the view whose rights are in acl/levels.ts. The admin and the agents log in at
 * the proxies as a user that is not in the view, so no change of users can lock them out. Nodes give each other the secret.
 *
 * A new cluster has no such user yet: `password` is then the proxies' `requirepass`, and gives all rights. The step `restrict`
 * ends that (steps.ts). Version 0.1.0 left its clusters in that state, so the admin runs the step for them (rotation.ts).
 */
import type { ClusterSecrets } from '../../agent';

export interface Credentials extends ClusterSecrets {
  /** Whether an operator has turned `default` off, or has left it only passwords that the admin does not know. */
  readonly isUrlOff?: boolean;
  /** The password that enters the URL when all proxies accept it. */
  readonly nextPassword?: string | undefined;
  /** The task that has made the last password, so that a repeated step makes no further one. */
  readonly passwordTask?: string;
  readonly formerPasswords?: readonly FormerPassword[];
}

/** A password of `default` that still works. */
export interface FormerPassword {
  /** Its SHA-256, as in ACL LIST. */
  readonly hash: string;
  readonly endsAtMs: number;
}
