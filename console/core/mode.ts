/**
 * `cachectl console` serves this page for a single cluster. It then leaves out all that needs the admin or the agents.
 */
const mode = globalThis.document?.documentElement.dataset['mode'];
/** With `--project`, it shows only the keys of a local server. */
export const IS_LOCAL = mode === 'local';
export const IS_SINGLE = mode === 'single' || IS_LOCAL;

/** The name of that cluster in addresses. */
export const SINGLE_NAME = 'cluster';

export const SERVER_NAME = IS_SINGLE ? 'slotcache console' : 'cache-admin';

/** For a request that only the admin answers. */
export function ofAdmin<Request>(request: Request): Request | null {
  return IS_SINGLE ? null : request;
}
