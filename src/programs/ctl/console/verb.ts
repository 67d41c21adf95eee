/**
 * `slotcache console`. Its steps are loaded when it runs, because they need the admin.
 */
import { ONE_OF_PROJECT, orAtProject } from '../project/options';
import { long } from '../verb';

export const CONSOLE_PORT = 6398;

export const CONSOLE_VERB = long('console', '', 'serve the web console of this cluster, and print its link', {
  daily: ['look', 'all this in a browser'],
  options: [
    ['--port <number>', `0 for any free one (default: ${CONSOLE_PORT})`],
    ['--bind <address>', 'the console has no TLS, so prefer a tunnel to another address (default: 127.0.0.1)'],
    ['--read-only', 'refuse every change; keys and values can still be read'],
    ['--server-password-file <file>', 'password of the data nodes, if it differs (env: CACHECTL_SERVER_PASSWORD_FILE)'],
    ['--proxy-password-file <file>', 'password of the proxies, if it differs (env: CACHECTL_PROXY_PASSWORD_FILE)'],
    ['--survivor <address>', 'a data node, through which the groups are found if no config server answers'],
    ['--proxy <address>', 'a proxy for that case'],
    ...ONE_OF_PROJECT,
  ],
  steps: async (context, _words, options) =>
    orAtProject(context, { port: String(CONSOLE_PORT), ...options }, (await import('./serve')).serveConsole),
});
