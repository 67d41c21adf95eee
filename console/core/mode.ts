/**
 * `cachectl console` serves this page for a single cluster. It then leaves out all that needs the admin or the agents.
 */
export const IS_SINGLE = globalThis.document?.documentElement.dataset['mode'] === 'single';

/** The name of that cluster in addresses. */
export const SINGLE_NAME = 'cluster';

export const SERVER_NAME = IS_SINGLE ? 'slotcache console' : 'cache-admin';

/** For a request that only the admin answers. */
export function ofAdmin<Request>(request: Request): Request | null {
  return IS_SINGLE ? null : request;
}
