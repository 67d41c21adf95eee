import type { Scenario } from '../kubernetes';
import { ownConsole } from './console';
import { extras, fromLastRelease, install, reinstall, repair } from './installs';
import { lostApiServer, lostDns, lostMemory, lostPods, lostVolumes } from './losses';
import { apply, argo } from './rendered';
import { evict, failover, restart } from './restarts';
import { lifecycle, scale, tooFull } from './scaling';
import { staleNames } from './stale-names';
import { backup, clusterClients, databases, directClients, standalone, tls } from './variants';
import { zones } from './zones';

export const SCENARIOS: Readonly<Record<string, { readonly run: Scenario; readonly does: string }>> = {
  install: { run: install, does: 'the time to the first write; the notes, passwords and alert rules' },
  apply: { run: apply, does: 'helm template and kubectl apply, and scaling in that way' },
  argo: { run: argo, does: 'syncs with hooks and pruning as by Argo CD: 2 groups to 3 and back, and a fixed value' },
  extras: { run: extras, does: 'users from a Secret, a second password, scheduled backups and helm test' },
  'last-release': {
    run: fromLastRelease,
    does: 'an upgrade from SLOTCACHE_LAST_RELEASE, which ends with the new defaults',
  },
  reinstall: { run: reinstall, does: 'changes that are refused; uninstall, and install over the volumes' },
  repair: { run: repair, does: 'an installation and upgrades that fail, and the way back' },
  lifecycle: { run: lifecycle, does: '2 groups to 3 and back, and a new image' },
  scale: { run: scale, does: 'Jobs that are killed halfway, rollbacks, and fewer and more replicas' },
  'too-full': { run: tooFull, does: 'a scale-in that does not fit' },
  tls: { run: tls, does: 'scaling, the console, a renewed certificate and a restart under TLS' },
  standalone: { run: standalone, does: 'a single node, its restart and a new password' },
  databases: { run: databases, does: 'modes of databases at the installation, at an upgrade and in a scale-in' },
  'cluster-clients': { run: clusterClients, does: 'a client of Redis Cluster, while groups are added and removed' },
  'direct-clients': {
    run: directClients,
    does: 'a client of Sentinel with the direct name, while a group comes and goes',
  },
  backup: { run: backup, does: 'a dump of a cluster is restored into a single node, and back' },
  console: { run: ownConsole, does: 'cachectl console, through kubectl exec and port-forward' },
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
  'lost-dns': { run: lostDns, does: 'a master and the config leader are lost while DNS is silent' },
  'stale-names': { run: staleNames, does: 'the name of a member leads to another group, and to another cluster' },
  zones: { run: zones, does: 'the pods are spread over three zones' },
};
