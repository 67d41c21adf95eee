/**
 * The actions for hosts, and for the addresses that move between them.
 */
import { api } from '../../src/platform/api';
import { action, argument, CLUSTER, option } from './action';

const HOST = argument('host', 'Host', { choices: 'hosts' });

export const addHost = action({
  verb: 'hosts add',
  title: 'Add host',
  text: 'Makes the token with which cache-agent joins. It is valid once, for a day, and shown only now.',
  role: 'admin',
  fields: [
    argument('name', 'Name'),
    argument('zone', 'Zone'),
    option('business', 'Business', { placeholder: 'shared' }),
  ],
  request: ({ business, name, zone }) => api('POST /hosts', { name, zone, business: business || undefined }),
  result: ({ token }) => `cache-agent --admin ADMIN_URL --bind HOST_ADDRESS --join-token ${token}`,
});

export const labelHost = action({
  verb: 'hosts label',
  title: 'Change business of host',
  text: 'Only clusters of that business may then use it. It must be empty.',
  role: 'admin',
  fields: [HOST, argument('business', 'Business')],
  request: ({ business, host }) => api('PATCH /hosts/{host}', { host, business }),
});

export const cordonHost = action({
  verb: 'hosts cordon',
  title: 'Cordon host',
  text: 'It gets no new nodes. Those that it has go on.',
  role: 'admin',
  fields: [HOST],
  request: ({ host }) => api('PATCH /hosts/{host}', { host, isCordoned: true }),
});

export const uncordonHost = action({
  verb: 'hosts uncordon',
  title: 'Uncordon host',
  text: 'It may get new nodes again, and a drain starts no more tasks.',
  role: 'admin',
  fields: [HOST],
  request: ({ host }) => api('PATCH /hosts/{host}', { host, isCordoned: false }),
});

export const drainHost = action({
  verb: 'hosts drain',
  flags: ['--background'],
  title: 'Drain host',
  text: 'Cordons it and moves its nodes away, and others too if that makes room. A load balancer stays until its clients have left.',
  role: 'admin',
  fields: [HOST],
  confirm: 'host',
  request: ({ host }) => api('POST /hosts/{host}/drain', { host }),
});

export const releaseBalancer = action({
  verb: 'clusters release',
  title: 'Release load balancer',
  text: 'Removes a retiring load balancer now. Clients that know only its address lose the cluster.',
  fields: [CLUSTER, argument('node', 'Node')],
  confirm: 'cluster',
  request: ({ cluster, node }) => api('POST /clusters/{cluster}/nodes/{node}/release', { cluster, node }),
});

export const announceAddresses = action({
  verb: 'clusters announce',
  title: 'Call hook again',
  text: 'Gives the addresses of the cluster to the hook now.',
  fields: [CLUSTER],
  request: ({ cluster }) => api('POST /clusters/{cluster}/address/announce', { cluster }),
});

export const removeHost = action({
  verb: 'hosts remove',
  title: 'Remove host',
  text: 'Forgets an empty host, and refuses its agent.',
  role: 'admin',
  fields: [HOST],
  confirm: 'host',
  request: ({ host }) => api('DELETE /hosts/{host}', { host }),
  next: () => '#/hosts',
});
