/**
 * Runs a rule that a user has written in Lua. The rule sees only what it is given, and has limits on time and memory.
 */
import { Sandbox } from 'slotcache/lua';

export async function run(log: (line: string) => void): Promise<void> {
  const sandbox = new Sandbox({ timeoutMs: 500, globals: { rate: (country) => (country === 'DE' ? 19 : 0) } });
  const rule = sandbox.compile('local order = ... return {tax = order.net * rate(order.country) / 100}');
  log(JSON.stringify(rule.run({ net: 200, country: 'DE' })));

  const endless = sandbox.compile('while true do end', 'endless');
  await endless.runAsync().catch((error: Error) => log(error.message));
}

// prints:
// {"tax":38}
// endless:1: not finished after 500 ms
