/**
 * The actions for hosts.
 */
import { api } from '../../src/api';
import { action, argument, option } from './action';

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
  text: 'It may get new nodes again.',
  role: 'admin',
  fields: [HOST],
  request: ({ host }) => api('PATCH /hosts/{host}', { host, isCordoned: false }),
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
