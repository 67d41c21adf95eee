import type { Scenario } from '../kubernetes';
import { evict, failover, restart } from './restarts';

export const SCENARIOS: Readonly<Record<string, { readonly run: Scenario; readonly does: string }>> = {
  restart: { run: restart, does: 'a rollout restart of everything, and a new image' },
  evict: { run: evict, does: 'each pod is evicted as soon as the budgets allow it, without volumes' },
  failover: { run: failover, does: 'a master is deleted by force, twice within a minute' },
};
