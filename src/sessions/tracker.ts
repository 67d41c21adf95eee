/**
 * Tracker: the options of a client that has sent CLIENT TRACKING ON.
 */
export interface Tracker {
  readonly mode: 'default' | 'bcast' | 'optin' | 'optout';
  /** The client is not told about its own writes. */
  readonly isNoLoop: boolean;
  /** The id of the client that gets the invalidations; 0 for this one. */
  readonly redirect: number;
  /** For `bcast`; one character per byte. */
  readonly prefixes: readonly string[];
  isRedirectBroken: boolean;
  /** The command or transaction to which the last CLIENT CACHING applies. */
  caching: 'none' | 'next' | 'current';
}
