/**
 * Commands that reach more than their arguments name. A server checks that access against its own user, which is the
 * proxy's. So the proxy refuses them to users whose rules they could bypass.
 */
import type { CommandSpec } from '../../commands';
import type { Session } from '../clients/session';
import type { ProxySettings } from '../settings';
import { patternsStayIn } from './argument-checks';

const SCRIPTS_DENIED =
  "NOPERM a script could bypass the rules of this user; with 'trust-scripts yes' cache-proxy checks only its declared keys";
const PATTERNS_DENIED = 'ERR BY and GET options of SORT denied due to insufficient ACL permissions.';

/** Returns the error; null if the user may run the command. */
export function hiddenAccessOf(
  { command, user }: Session,
  spec: CommandSpec,
  { values }: ProxySettings,
): string | null {
  if (user.isUnrestricted) return null;
  if (spec.family === 'scripting' && spec.movableKeys)
    return values['trust-scripts'] || user.mayRunAnyScript ? null : SCRIPTS_DENIED;
  // No pattern stays in a slot that does not exist.
  const hasPatterns = spec.declaration.proxy === 'key patterns' && !patternsStayIn(command, -1);
  return hasPatterns && !user.mayReadAllKeysWith(spec, command) ? PATTERNS_DENIED : null;
}
