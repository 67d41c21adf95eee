import type { Scenario } from '../kubernetes';
import { lostApiServer, lostMemory, lostPods, lostVolumes } from './losses';
import { evict, failover, restart } from './restarts';
import { staleNames } from './stale-names';
import { zones } from './zones';

export const SCENARIOS: Readonly<Record<string, { readonly run: Scenario; readonly does: string }>> = {
  restart: { run: restart, does: 'a rollout restart of everything, and a new image' },
  evict: { run: evict, does: 'each pod is evicted as soon as the budgets allow it, without volumes' },
  failover: { run: failover, does: 'a master is deleted by force, twice within a minute' },
  'lost-pods': { run: lostPods, does: 'all pods are deleted at once, and then all are killed' },
  'lost-memory': { run: lostMemory, does: 'without volumes: a master is killed, then a zone is lost, then all pods' },
  'lost-volumes': {
    run: lostVolumes,
    does: 'config servers and data nodes lose their volumes, singly and all at once',
  },
  'lost-api-server': { run: lostApiServer, does: 'a master is lost while the API server is stopped' },
  'stale-names': { run: staleNames, does: 'the name of a member leads to another group, and to another cluster' },
  zones: { run: zones, does: 'the pods are spread over three zones' },
};
