/**
 * The credentials in the record of a cluster.
 *
 * Applications log in as `default`, a user in the view whose rights are in rights.ts. The admin and the agents log in at
 * the proxies as a user that is not in the view, so no change of users can lock them out. Nodes give each other the secret.
 *
 * A cluster of an older release has no such user: `password` is then the proxies' `requirepass`, and gives all rights.
 * A new cluster starts in that way too, and the same step converts both (steps.ts).
 */
export interface Credentials {
  /** The password in the URL for applications. */
  readonly password: string;
  /** The password of the config servers and data nodes, and the secret of Raft. */
  readonly secret: string;
  /** Whether the proxies have `admin-user`. */
  readonly hasAdminUser?: boolean;
  /** Whether an operator has turned `default` off, or has left it only passwords that the admin does not know. */
  readonly isUrlOff?: boolean;
  /** The password that enters the URL when all proxies accept it. */
  readonly nextPassword?: string | undefined;
  /** The task that has made the last password, so that a repeated step makes no further one. */
  readonly passwordTask?: string;
  readonly formerPasswords?: readonly FormerPassword[];
  /** The secret that nodes accept too while it is rotated. At most one of the two is set; '' takes it away from them. */
  readonly nextSecret?: string | undefined;
  readonly formerSecret?: string | undefined;
}

/** A password of `default` that still works. */
export interface FormerPassword {
  /** Its SHA-256, as in ACL LIST. */
  readonly hash: string;
  readonly endsAtMs: number;
}
